/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfuse/dfuse_args.h"

#include <errno.h>
#include <getopt.h>
#include <stdlib.h>

enum { OPT_POOL = 256, OPT_CONT, OPT_PATH, OPT_CACHE_ON, OPT_CACHE_OFF, OPT_WB_ON, OPT_WB_OFF, OPT_FLOCK,
       OPT_DUMP, OPT_READ, OPT_LOCK_SEC, OPT_EXPORT, OPT_URING_OFF, OPT_SUPERVISE, OPT_UPGRADE };

static const struct option options[] = {
	{"mountpoint", required_argument, NULL, 'm'},
	{"m", required_argument, NULL, 'm'}, /* short for --mountpoint, not for --multi-user */
	{"multi-user", no_argument, NULL, 'M'},
	{"pool", required_argument, NULL, OPT_POOL},
	{"container", required_argument, NULL, OPT_CONT},
	{"path", required_argument, NULL, OPT_PATH},
	{"sys-name", required_argument, NULL, 'G'},
	{"thread-count", required_argument, NULL, 't'},
	{"eq-count", required_argument, NULL, 'e'},
	{"foreground", no_argument, NULL, 'f'},
	{"enable-caching", no_argument, NULL, OPT_CACHE_ON},
	{"disable-caching", no_argument, NULL, OPT_CACHE_OFF},
	{"enable-wb-cache", no_argument, NULL, OPT_WB_ON},
	{"disable-wb-cache", no_argument, NULL, OPT_WB_OFF},
	{"disable-io-uring", no_argument, NULL, OPT_URING_OFF},
	{"enable-local-flock", no_argument, NULL, OPT_FLOCK},
	{"lock-timeout", required_argument, NULL, OPT_LOCK_SEC},
	{"export", no_argument, NULL, OPT_EXPORT},
	{"supervise", no_argument, NULL, OPT_SUPERVISE},
	{"upgrade", no_argument, NULL, OPT_UPGRADE},
	{"dump-handles", required_argument, NULL, OPT_DUMP},
	{"read-handles", required_argument, NULL, OPT_READ},
	{"snap", required_argument, NULL, 's'},
	{"snap-epoch", required_argument, NULL, 'N'},
	{"read-only", no_argument, NULL, 'r'},
	{"options", required_argument, NULL, 'o'},
	{"version", no_argument, NULL, 'v'},
	{"help", no_argument, NULL, 'h'},
	{NULL, 0, NULL, 0},
};

static int
take(char *buf, size_t bytes, const char *what, const char *value, size_t len, char *err,
     size_t err_bytes)
{
	if (len == 0 || len >= bytes) {
		snprintf(err, err_bytes, "%s %.*s: must have 1 to %zu characters", what, (int)len, value,
			 bytes - 1);
		return EINVAL;
	}
	memcpy(buf, value, len);
	buf[len] = '\0';
	return 0;
}

static int
take_number(unsigned *ret_nr, const char *what, const char *value, char *err, size_t err_bytes)
{
	char         *end;
	unsigned long nr = strtoul(value, &end, 10);

	if (*value < '0' || *value > '9' || *end != '\0' || nr == 0 || nr > 1024) {
		snprintf(err, err_bytes, "%s %s: must be a number from 1 to 1024", what, value);
		return EINVAL;
	}
	*ret_nr = (unsigned)nr;
	return 0;
}

static int
take_epoch(uint64_t *ret_epoch, const char *value, char *err, size_t err_bytes)
{
	char *end;

	*ret_epoch = strtoull(value, &end, 0);
	if (*value >= '0' && *value <= '9' && *end == '\0' && *ret_epoch != 0)
		return 0;
	snprintf(err, err_bytes, "--snap-epoch %s: must be an epoch, as `daos container list-snaps` shows it", value);
	return EINVAL;
}

/* ---- -o ---- */

/** Options of mount(8) that are for others, or are the defaults. */
static const char *const mount_opts_ignored[] = {
	"rw",          "defaults",      "auto",           "noauto",
	"user",        "nouser",        "users",          "owner",
	"group",       "_netdev",       "nofail",         "dev",
	"suid",        "exec",          "async",          "atime",
	"relatime",    "norelatime",    "nodiratime",     "diratime",
	"strictatime", "nostrictatime", "lazytime",       "nolazytime",
	"symfollow",   "acl",           "user_xattr",     "default_permissions",
	"leases",      "read_leases",   "no_read_leases",
};
/** Options the kernel's mount takes. */
static const char *const mount_opts_passed[] = {"noexec", "nodev", "nosuid", "sync", "dirsync", "noatime"};

static bool
is_word(const char *opt, size_t len, const char *word)
{
	return strlen(word) == len && memcmp(opt, word, len) == 0;
}

static bool
is_among(const char *opt, size_t len, const char *const *words, size_t nr)
{
	for (size_t i = 0; i < nr; i++)
		if (is_word(opt, len, words[i]))
			return true;
	return false;
}

static bool
has_prefix(const char *opt, size_t len, const char *prefix)
{
	return len >= strlen(prefix) && memcmp(opt, prefix, strlen(prefix)) == 0;
}

/** To libfuse a backslash would make the next option a part of the name. */
static bool
is_fs_name(const char *opt, size_t len)
{
	return has_prefix(opt, len, "fsname=") && len > strlen("fsname=") && memchr(opt, '\\', len) == NULL;
}

static bool
has_option(const char *opts, const char *word)
{
	for (size_t len; *opts != '\0'; opts += len + (opts[len] == ',')) {
		len = strcspn(opts, ",");
		if (is_word(opts, len, word))
			return true;
	}
	return false;
}

static void
atime_opt(struct dfuse_args *a, const char *opt, size_t len)
{
	static const char *const words[] = {"atime", "relatime", "strictatime", "noatime"};

	if (is_among(opt, len, words, ARRAY_NR(words))) {
		a->atime = !is_word(opt, len, "noatime");
		a->strict_atime = is_word(opt, len, "strictatime");
	}
	a->no_dir_atime |= is_word(opt, len, "nodiratime");
}

static int
take_subdir(struct dfuse_args *a, const char *path, size_t len, char *err, size_t err_bytes)
{
	int rc = take(a->subdir, sizeof(a->subdir), "subdir", path, len, err, err_bytes);

	for (const char *name = a->subdir; rc == 0 && *name != '\0'; name += len + (name[len] == '/')) {
		len = strcspn(name, "/");
		if (is_word(name, len, ".") || is_word(name, len, "..")) {
			snprintf(err, err_bytes, "subdir %.100s: give a path from the container's root, without \".\" and \"..\"",
				 a->subdir);
			rc = EINVAL;
		}
	}
	return rc;
}

static int
take_inode_nr(struct dfuse_args *a, const char *value, size_t len, char *err, size_t err_bytes)
{
	unsigned long nr = len > 0 && strspn(value, "0123456789") == len ? strtoul(value, NULL, 10) : 0;

	if (nr < 100 || nr > UINT32_MAX) {
		snprintf(err, err_bytes, "max_inodes=%.*s: must be a number from 100 to %u", (int)len, value, UINT32_MAX);
		return EINVAL;
	}
	a->inode_nr_max = (uint32_t)nr;
	return 0;
}

static int
pass_to_kernel(struct dfuse_args *a, const char *opt, size_t len, char *err, size_t err_bytes)
{
	const size_t used = strlen(a->fuse_opts);

	if (used + len + 2 > sizeof(a->fuse_opts)) {
		snprintf(err, err_bytes, "too many mount options");
		return EINVAL;
	}
	snprintf(a->fuse_opts + used, sizeof(a->fuse_opts) - used, ",%.*s", (int)len, opt);
	if (is_fs_name(opt, len))
		snprintf(a->fs_name, sizeof(a->fs_name), "%.*s", (int)(len - strlen("fsname=")), opt + strlen("fsname="));
	return 0;
}

static int
mount_opt(struct dfuse_args *a, const char *opt, size_t len, char *err, size_t err_bytes)
{
	if (has_prefix(opt, len, "pool="))
		return take(a->pool, sizeof(a->pool), "pool", opt + 5, len - 5, err, err_bytes);
	if (has_prefix(opt, len, "container="))
		return take(a->cont, sizeof(a->cont), "container", opt + 10, len - 10, err, err_bytes);
	if (has_prefix(opt, len, "cont="))
		return take(a->cont, sizeof(a->cont), "container", opt + 5, len - 5, err, err_bytes);
	if (has_prefix(opt, len, "subdir="))
		return take_subdir(a, opt + 7, len - 7, err, err_bytes);
	if (has_prefix(opt, len, "max_inodes="))
		return take_inode_nr(a, opt + 11, len - 11, err, err_bytes);
	atime_opt(a, opt, len);
	a->asks_for_leases |= is_word(opt, len, "leases");
	if (has_prefix(opt, len, "x-") || has_prefix(opt, len, "comment=") ||
	    is_among(opt, len, mount_opts_ignored, ARRAY_NR(mount_opts_ignored)))
		return 0;
	if (is_word(opt, len, "ro")) {
		a->read_only = true;
	} else if (is_word(opt, len, "soft") || is_word(opt, len, "hard")) {
		a->soft_choice = *opt == 's' ? DFUSE_CHOICE_ON : DFUSE_CHOICE_OFF;
	} else if (is_word(opt, len, "salvage")) {
		a->salvages = a->read_only = true;
	} else if (is_word(opt, len, "bg")) {
		a->early = true;
	} else if (is_word(opt, len, "multi_user")) {
		a->multi_user = true;
	} else if (is_word(opt, len, "devices")) { /* not "dev": mount.fuse3 passes that unasked */
		a->devices = true;
	} else if (is_word(opt, len, "supervise")) {
		a->supervised = true;
	} else if (is_word(opt, len, "allow_suid")) {
		a->suid = true;
	} else if (is_word(opt, len, "private_snapshots")) {
		a->private_snaps = true;
	} else if (is_word(opt, len, "root_squash")) {
		a->squashes_root = true;
	} else if (is_word(opt, len, "nosymfollow")) {
		a->no_symfollow = true;
	} else if (is_word(opt, len, "local_locks")) {
		a->local_locks = true;
	} else if (is_word(opt, len, "no_io_uring")) {
		a->no_io_uring = true;
	} else if (is_word(opt, len, "export")) {
		a->exported = true;
	} else if (is_word(opt, len, "allow_other")) {
		a->allow_other = true;
	} else if (is_among(opt, len, mount_opts_passed, ARRAY_NR(mount_opts_passed)) || is_fs_name(opt, len)) {
		return pass_to_kernel(a, opt, len, err, err_bytes);
	} else if (is_word(opt, len, "remount")) {
		snprintf(err, err_bytes, "a remount does not involve dfuse; add -i, as in `mount -i -o remount,ro DIR`");
		return EINVAL;
	} else {
		snprintf(err, err_bytes, "unknown mount option %.*s; see dfuse --help", (int)len, opt);
		return EINVAL;
	}
	return 0;
}

static int
mount_opts(struct dfuse_args *a, const char *opts, char *err, size_t err_bytes)
{
	int rc = 0;

	/* mount.fuse3 adds "suid" unasked, and always passes "dev" or "nodev" with it. */
	a->suid |= has_option(opts, "suid") && !has_option(opts, "dev") && !has_option(opts, "nodev");
	while (rc == 0 && *opts != '\0') {
		size_t len = strcspn(opts, ",");

		if (len > 0)
			rc = mount_opt(a, opts, len, err, err_bytes);
		opts += len;
		opts += *opts == ',';
	}
	return rc;
}

/* ---- all ---- */

#define TAKE(member, what)                                                                         \
	take(a->member, sizeof(a->member), what, optarg, strlen(optarg), err, err_bytes)

/** Options without a value. */
static int
take_switch(struct dfuse_args *a, int c)
{
	switch (c) {
	case OPT_EXPORT:
		a->exported = true;
		return 0;
	case OPT_URING_OFF:
		a->no_io_uring = true;
		return 0;
	case OPT_FLOCK:
		a->local_locks = true;
		return 0;
	case 'f':
		a->foreground = true;
		return 0;
	case 'M':
		a->multi_user = true;
		return 0;
	case 'r':
		a->read_only = true;
		return 0;
	case OPT_CACHE_ON:
		a->caching = a->write_behind = true;
		return 0;
	case OPT_CACHE_OFF:
		a->caching = a->write_behind = false;
		return 0;
	case OPT_WB_ON:
		a->write_behind = true;
		return 0;
	case OPT_WB_OFF:
		a->write_behind = false;
		return 0;
	case 'v':
		a->show_version = true;
		return 0;
	case 'h':
		a->show_help = true;
		return 0;
	}
	return EINVAL;
}

static int
take_option(struct dfuse_args *a, int c, char *err, size_t err_bytes)
{
	unsigned eq_nr;

	switch (c) {
	case 'm':
		return TAKE(mountpoint, "mount point");
	case OPT_POOL:
		return TAKE(pool, "pool");
	case OPT_CONT:
		return TAKE(cont, "container");
	case OPT_PATH:
		return TAKE(path, "path");
	case 'G':
		return TAKE(sys, "system name");
	case 't':
		return take_number(&a->thread_nr, "--thread-count", optarg, err, err_bytes);
	case 'e': /* threads wait for their own requests: there is no queue to multiply */
		return take_number(&eq_nr, "--eq-count", optarg, err, err_bytes);
	case 'o':
		return mount_opts(a, optarg, err, err_bytes);
	case 's':
		a->read_only = true;
		return TAKE(snap, "snapshot");
	case 'N':
		a->read_only = true;
		return take_epoch(&a->snap_epoch, optarg, err, err_bytes);
	case OPT_SUPERVISE:
		a->supervised = true;
		return 0;
	case OPT_UPGRADE:
		a->upgrade = true;
		return 0;
	case OPT_DUMP:
		return TAKE(dump_handles, "file");
	case OPT_READ:
		return TAKE(read_handles, "file");
	case OPT_LOCK_SEC:
		return take_number(&a->lock_sec, "--lock-timeout", optarg, err, err_bytes);
	}
	return take_switch(a, c);
}

static int
take_positional(struct dfuse_args *a, unsigned pos, const char *value, char *err, size_t err_bytes)
{
	switch (pos) {
	case 0:
		return take(a->mountpoint, sizeof(a->mountpoint), "mount point", value, strlen(value), err,
			    err_bytes);
	case 1:
		return take(a->pool, sizeof(a->pool), "pool", value, strlen(value), err, err_bytes);
	case 2:
		return take(a->cont, sizeof(a->cont), "container", value, strlen(value), err, err_bytes);
	}
	snprintf(err, err_bytes, "%s: too many arguments", value);
	return EINVAL;
}

static int
check(struct dfuse_args *a, char *err, size_t err_bytes)
{
	if (a->show_help || a->show_version)
		return 0;
	if (a->mountpoint[0] == '\0')
		snprintf(err, err_bytes, "no mount point was given; see dfuse --help");
	else if (a->cont[0] != '\0' && a->pool[0] == '\0')
		snprintf(err, err_bytes, "container %s was given without a pool", a->cont);
	else if (a->snap[0] != '\0' && a->snap_epoch != 0)
		snprintf(err, err_bytes, "--snap and --snap-epoch cannot be used together");
	else if (a->dump_handles[0] != '\0' && a->read_handles[0] != '\0')
		snprintf(err, err_bytes, "--dump-handles and --read-handles cannot be used together");
	else if (a->upgrade && (a->pool[0] != '\0' || a->path[0] != '\0' || a->supervised))
		snprintf(err, err_bytes, "--upgrade takes only a mount point; the new daemon keeps the options of the old one");
	else if (a->supervised && (a->on_descriptor || a->dump_handles[0] != '\0' || a->read_handles[0] != '\0'))
		snprintf(err, err_bytes, "--supervise cannot be used together with /dev/fd/N, --dump-handles or --read-handles");
	else if (a->on_descriptor && (a->suid || a->devices || a->no_symfollow || strstr(a->fuse_opts, ",noexec") != NULL))
		snprintf(err, err_bytes, "%s is mounted already, so its mounter must set suid, devices, noexec and nosymfollow",
			 a->mountpoint);
	else if (a->early && (a->dump_handles[0] != '\0' || a->read_handles[0] != '\0'))
		snprintf(err, err_bytes, "bg cannot be used together with --dump-handles or --read-handles");
	else if (a->subdir[0] != '\0' && a->exported)
		snprintf(err, err_bytes, "subdir cannot be used together with --export, whose file handles reach every file");
	else if (a->path[0] != '\0' && a->pool[0] != '\0')
		snprintf(err, err_bytes, "--path cannot be used together with a pool");
	else
		return 0;
	return EINVAL;
}

static bool
is_descriptor_path(const char *path)
{
	const char *number = path + strlen("/dev/fd/");

	return has_prefix(path, strlen(path), "/dev/fd/") && *number != '\0' && number[strspn(number, "0123456789")] == '\0';
}

/** Turns off what other options rule out. Write leases and io_uring need to reach the mount by a path. */
static void
features_derive(struct dfuse_args *a)
{
	a->read_leases = a->caching && a->snap[0] == '\0' && a->snap_epoch == 0; /* nobody changes a snapshot */
	a->write_behind &= a->read_leases && !a->exported && !has_option(a->fuse_opts, "sync");
	a->leases = a->caching && !a->exported && !a->on_descriptor && strstr(a->fuse_opts, "sync") == NULL; /* also dirsync */
	a->no_io_uring |= a->on_descriptor || a->supervised; /* the kernel does not repeat the requests of a ring */
	a->atime |= a->no_dir_atime && !has_option(a->fuse_opts, "noatime");
	a->suid &= !has_option(a->fuse_opts, "nosuid");
}

int
dfuse_args_parse(int argc, char **argv, struct dfuse_args *ret_args, char *err, size_t err_bytes)
{
	struct dfuse_args a = {.caching = true, .write_behind = true};
	int               rc = 0, c;

	optind = 0; /* from the start, whoever parsed before */
	opterr = 0;
	while (rc == 0 && (c = getopt_long(argc, argv, "Mm:G:t:e:o:s:N:frvh", options, NULL)) != -1) {
		if (c == '?') {
			snprintf(err, err_bytes, "%s: unknown option, or its argument is missing",
				 argv[optind - 1]);
			return EINVAL;
		}
		rc = take_option(&a, c, err, err_bytes);
	}
	for (unsigned pos = 0; rc == 0 && optind < argc; pos++)
		rc = take_positional(&a, pos, argv[optind++], err, err_bytes);
	a.on_descriptor = is_descriptor_path(a.mountpoint);
	if (rc == 0)
		rc = check(&a, err, err_bytes);
	if (rc == 0) {
		features_derive(&a);
		*ret_args = a;
	}
	return rc;
}

void
dfuse_args_usage(const char *program)
{
	printf("usage: %s [options] <mountpoint> [<pool> <container>]\n"
	       "       %s --upgrade <mountpoint>\n"
	       "\n"
	       "Mount a POSIX container as a file system. Name the container by pool and container, by --path,\n"
	       "by -o pool=...,container=..., or by a mount point that is linked to a container.\n"
	       "If you give only a pool, its containers appear as directories. If you give no pool, all pools do.\n"
	       "These directories can be entered by name, but are not listed. See dfuse(8) for details.\n"
	       "\n"
	       "  -m, --mountpoint=DIR       the directory to mount on\n"
	       "      --pool=NAME            the label or UUID of the pool\n"
	       "      --container=NAME       the label or UUID of the container (--cont for short)\n"
	       "      --path=PATH            mount the container that this path is linked to\n"
	       "  -G, --sys-name=NAME        the name of the DAOS system\n"
	       "  -f, --foreground           stay in the foreground\n"
	       "  -M, --multi-user           allow other users to access the mount\n"
	       "  -r, --read-only            mount read-only\n"
	       "  -s, --snap=NAME            mount the snapshot with this name, or the history at @TIME\n"
	       "  -N, --snap-epoch=EPOCH     mount the snapshot with this epoch\n"
	       "      --dump-handles=FILE    write the pool and container handles to a file, for other mounts\n"
	       "      --read-handles=FILE    use the handles of another mount, which must stay mounted\n"
	       "      --enable-local-flock   enforce file locks only within this mount, which is faster\n"
	       "      --lock-timeout=SEC     how long file locks stay after this mount has crashed (default: 30)\n"
	       "      --export               make file handles persistent, for NFS; disables write-back caching\n"
	       "      --supervise            restart the daemon after a crash, while programs go on\n"
	       "      --upgrade              replace the daemon of a mount with the installed dfuse\n"
	       "      --enable-caching       cache attributes, names and data (default)\n"
	       "      --disable-caching      disable all caching\n"
	       "      --enable-wb-cache      cache writes until fsync or close (default)\n"
	       "      --disable-wb-cache     write data through to the engines\n"
	       "      --disable-io-uring     read requests from /dev/fuse even if the kernel offers io_uring\n"
	       "  -t, --thread-count=N       the number of threads (default: one for two cores, at most 8)\n"
	       "  -e, --eq-count=N           accepted for compatibility; has no effect\n"
	       "  -o, --options=LIST         options as for mount(8): pool=P, container=C, ro, multi_user, ...\n"
	       "                             dirsync makes each change of a name durable without an fsync\n"
	       "                             max_inodes=N limits the cached files (default: 500000, about 1 GB)\n"
	       "                             private_snapshots closes .snapshots to the other users of the mount\n"
	       "                             subdir=PATH shows only that directory of the container\n"
	       "                             root_squash gives root the rights of the user nobody\n"
	       "                             salvage reads the intact files after more failures than rd_fac allows\n"
	       "                             bg mounts at once, and lets programs wait until the engines are up\n"
	       "                             soft fails calls after 180 s without the engines, instead of waiting\n"
	       "  -v, --version              print the version\n"
	       "  -h, --help                 print this help\n",
	       program, program);
}
