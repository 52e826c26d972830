#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""name_calls.py CALL DIR JOBS FILES: prints how many calls a second all jobs make, each in a directory of its own. The clock starts
when each job has made a tenth as many calls on other files, so that connecting does not count."""
import multiprocessing, os, sys, time, typing

CALLS: dict[str, typing.Callable[[str], object]] = {
    'create': lambda p: os.close(os.open(p, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o644)), 'stat': os.stat, 'unlink': os.unlink}
call, top, job_nr, file_nr = CALLS[sys.argv[1]], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])
barrier = multiprocessing.Barrier(job_nr + 1)


def job(dir: str) -> None:
    try:
        os.makedirs(dir, exist_ok=True)
        for prefix, nr in (('warm', file_nr // 10), ('f', file_nr)):
            for i in range(nr):
                call(f'{dir}/{prefix}{i}')
            barrier.wait()
    except BaseException:
        barrier.abort()
        raise


jobs = [multiprocessing.Process(target=job, args=(f'{top}/job{j}',)) for j in range(job_nr)]
for p in jobs:
    p.start()
barrier.wait()
begin = time.monotonic()
barrier.wait()
print(job_nr * file_nr / (time.monotonic() - begin))
