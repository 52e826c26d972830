/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * libioil: large calls of fread(3) and fwrite(3). Streams stay the C library's, whose own reads and writes go to the kernel.
 * After fflush() POSIX lets a program use the stream's descriptor and then the stream again, and that is done here.
 */
#include "intercept/il_wrap.h"

#include <errno.h>
#include <pthread.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdio_ext.h>
#include <wchar.h>
#include "intercept/il_file.h"
#include "intercept/il_io.h"

#undef fread_unlocked
#undef fwrite_unlocked

#define GLIBC_IN_BACKUP   0x100 /* it reads what ungetc() pushed back */
#define GLIBC_FLAGS2_MMAP 1     /* fopen() with "m" */

static bool stream_io(FILE *stream, bool write, const void *buf, size_t size, size_t nr, size_t *ret_nr);

/** The function @name, with the parameters that follow, tries the descriptor if @fits, and else passes @args on. */
#define TRANSFER(name, args, write, fits, ...)                                                     \
	IL_WRAP(size_t, name, __VA_ARGS__)                                                         \
	{                                                                                          \
		size_t done;                                                                       \
		return (fits) && stream_io(stream, write, buf, size, nr, &done) ? done : IL_NEXT(name) args; \
	}

TRANSFER(fread, (buf, size, nr, stream), false, true, void *buf, size_t size, size_t nr, FILE *stream)
TRANSFER(fread_unlocked, (buf, size, nr, stream), false, true, void *buf, size_t size, size_t nr, FILE *stream)
TRANSFER(fwrite, (buf, size, nr, stream), true, true, const void *buf, size_t size, size_t nr, FILE *stream)
TRANSFER(fwrite_unlocked, (buf, size, nr, stream), true, true, const void *buf, size_t size, size_t nr, FILE *stream)
TRANSFER(__fread_chk, (buf, room, size, nr, stream), false, room >= size * nr,
	 void *buf, size_t room, size_t size, size_t nr, FILE *stream)
TRANSFER(__fread_unlocked_chk, (buf, room, size, nr, stream), false, room >= size * nr,
	 void *buf, size_t room, size_t size, size_t nr, FILE *stream)

/** Does its descriptor stand for it after fflush()? */
static bool
is_plain(FILE *stream, bool write)
{
	return (write ? __fwritable(stream) : __freadable(stream) && !feof(stream)) && !(stream->_flags & GLIBC_IN_BACKUP) &&
	       !(stream->_flags2 & GLIBC_FLAGS2_MMAP) && fwide(stream, -1) < 0;
}

/** With the stream locked; returns bytes. The C library does what is left, and so notes the end of the file. */
static size_t
stream_move(FILE *stream, bool write, char *buf, size_t bytes)
{
	ssize_t done = 0;

	if (is_plain(stream, write)) {
		if (fflush(stream) != 0)
			done = -1;
		else if (!il_io(fileno(stream), write, &(struct iovec){buf, bytes}, 1, IL_AT_POSITION, &done))
			done = 0;
	}
	if (done < 0) {
		stream->_flags |= _IO_ERR_SEEN;
		return 0;
	}
	if (write)
		return (size_t)done + IL_NEXT(fwrite_unlocked)(buf + done, 1, bytes - (size_t)done, stream);
	return (size_t)done + IL_NEXT(fread_unlocked)(buf + done, 1, bytes - (size_t)done, stream);
}

static bool
stream_io(FILE *stream, bool write, const void *buf, size_t size, size_t nr, size_t *ret_nr)
{
	size_t bytes;
	int    fd, saved_errno, cancel_state;

	if (ckd_mul(&bytes, size, nr) || bytes < IL_LARGE_BYTES)
		return false;
	saved_errno = errno;
	fd = fileno(stream);
	errno = saved_errno;
	if (!il_io_is_for(fd, write, bytes))
		return false;
	pthread_testcancel();
	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
	flockfile(stream);
	*ret_nr = stream_move(stream, write, (char *)buf, bytes) / size;
	funlockfile(stream);
	pthread_setcancelstate(cancel_state, NULL);
	return true;
}
