# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What has run, and what was wrong. A run goes on after a finding, so that one fault does not hide the others."""
import collections, threading, time
from cluster import wait_until


class Report:
    def __init__(self):
        self.begun, self.lock = time.monotonic(), threading.Lock()
        self.counts, self.findings = collections.Counter(), []
        self.situation = 'set-up'

    def seconds(self):
        return time.monotonic() - self.begun

    def say(self, text):
        with self.lock:
            print(f'{time.strftime("%T")} {self.seconds():5.0f} s  {text}', flush=True)

    def count(self, what):
        with self.lock:
            self.counts[what] += 1

    def wrong(self, text):
        self.findings.append(f'{self.situation}: {text}')
        self.say(f'WRONG: {text}')

    def expect(self, condition, text):
        if not condition:
            self.wrong(text)
        return bool(condition)

    def expect_within(self, limit, complaint):
        """@complaint returns what is still wrong, or nothing."""
        end, last = time.monotonic() + limit, None

        def is_decided():
            nonlocal last
            last = complaint()
            return not last or time.monotonic() > end
        wait_until('a decision', is_decided, float('inf'))
        return self.expect(not last, f'after {limit} s, {last}')

    def missing(self, names):
        return [name for name in names if not self.counts[name]]
