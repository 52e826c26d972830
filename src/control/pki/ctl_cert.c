/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/pki/ctl_cert.h"

#include <daos_errno.h>
#include <errno.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/key_file.h"
#include "platform/platform_time.h"

#define DAY_S   86400
#define PEM_MAX (1 << 20)

/** Closes @f, which may be NULL. */
static int
read_end(FILE *f, time_t *ret_end)
{
	X509     *cert = f != NULL ? PEM_read_X509(f, NULL, NULL, NULL) : NULL;
	struct tm tm = {0};
	int       ok = cert != NULL && ASN1_TIME_to_tm(X509_get0_notAfter(cert), &tm);

	if (ok)
		*ret_end = timegm(&tm);
	X509_free(cert);
	if (f != NULL)
		fclose(f);
	return ok ? 0 : -DER_NO_CERT;
}

int
ctl_cert_end(const char *path, time_t *ret_end)
{
	return read_end(fopen(path, "re"), ret_end);
}

int
ctl_cert_text_end(const char *pem, time_t *ret_end)
{
	return read_end(fmemopen((char *)pem, strlen(pem), "r"), ret_end);
}

char *
ctl_date_text(time_t at, char *buf, size_t bytes)
{
	struct tm tm;

	if (gmtime_r(&at, &tm) == NULL || strftime(buf, bytes, "%Y-%m-%d", &tm) == 0)
		buf[0] = '\0';
	return buf;
}

enum ctl_cert_state
ctl_cert_state(const char *path, char *text, size_t bytes)
{
	time_t now = (time_t)(plat_system_ns() / NSEC_PER_SEC), end;
	char   date[32];
	bool   expired;

	if (ctl_cert_end(path, &end) != 0 || end - now > CTL_CERT_WARN_DAYS * DAY_S)
		return CTL_CERT_GOOD;
	expired = end <= now;
	snprintf(text, bytes,
		 "certificate %s %s on %s; run `daos_server cert renew` on the host that has daosCA.key. A client that joined by "
		 "token needs `daos_agent join` with a new token instead",
		 path, expired ? "expired" : "expires", ctl_date_text(end, date, sizeof(date)));
	return expired ? CTL_CERT_EXPIRED : CTL_CERT_ENDS_SOON;
}

int
ctl_pem_read(const char *path, bool secret, char **ret_text, char *why, size_t why_bytes)
{
	struct stat st;
	FILE       *f = fopen(path, "re");
	char       *text;
	size_t      n;

	if (f == NULL || fstat(fileno(f), &st) != 0 || st.st_size > PEM_MAX) {
		snprintf(why, why_bytes, "cannot read %s: %s; " CTL_CERT_MISSING_ADVICE, path,
			 f != NULL ? "it is too large" : strerror(errno));
		if (f != NULL)
			(void)fclose(f);
		return -DER_NO_CERT;
	}
	if (secret && !d_key_file_is_private(&st)) {
		snprintf(why, why_bytes, "key %s is accessible to other users (mode %03o); run chmod 0400 on it", path,
			 st.st_mode & 0777);
		(void)fclose(f);
		return -DER_BAD_CERT;
	}
	text = calloc(1, (size_t)st.st_size + 1);
	n = text != NULL ? fread(text, 1, (size_t)st.st_size, f) : 0;
	(void)fclose(f);
	if (text == NULL || n != (size_t)st.st_size) {
		snprintf(why, why_bytes, "cannot read %s", path);
		free(text);
		return -DER_NOMEM;
	}
	*ret_text = text;
	return 0;
}
