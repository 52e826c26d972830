/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos_embed.h: a folder, its engine, and the default client of the process, attached to that. */
#define D_LOGFAC LOG_FAC_CLIENT
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>
#include "base/log.h"
#include "client/client_init.h"
#include "dc/dc_call.h"
#include "embed/embed_engine.h"
#include "embed/embed_pools.h"

#define SIZE_DEFAULT         (1ULL << 30)
#define META_PERCENT_DEFAULT 25

/* State of the public API, as the default client is. */
static pthread_mutex_t     lock = PTHREAD_MUTEX_INITIALIZER;
static pid_t               opener; /**< 0: none is open */
static struct embed_folder the_folder;
static struct embed_engine the_engine;

static int
complete_attr(const daos_embed_attr_t *given, daos_embed_attr_t *attr)
{
	attr->ea_pool = given->ea_pool;
	attr->ea_size = given->ea_size != 0 ? given->ea_size / BIO_CLUSTER_BYTES * BIO_CLUSTER_BYTES : SIZE_DEFAULT;
	attr->ea_meta_percent = given->ea_meta_percent != 0 ? given->ea_meta_percent : META_PERCENT_DEFAULT;
	attr->ea_targets = MAX_OF(given->ea_targets, 1u);
	if (attr->ea_pool == NULL || !daos_label_is_valid(attr->ea_pool))
		D_ERROR("ea_pool is not a valid label: use 1 to 127 letters, digits and ._:- , but not a UUID");
	else if (attr->ea_size < DAOS_EMBED_SIZE_MIN)
		D_ERROR("ea_size is %lu bytes: give at least %llu MiB", (unsigned long)given->ea_size, DAOS_EMBED_SIZE_MIN >> 20);
	else if (attr->ea_meta_percent > 99)
		D_ERROR("ea_meta_percent is %u: give 1 to 99", attr->ea_meta_percent);
	else if (attr->ea_targets > DAOS_EMBED_TARGETS_MAX)
		D_ERROR("ea_targets is %u: give 1 to %u", attr->ea_targets, DAOS_EMBED_TARGETS_MAX);
	else
		return 0;
	return -DER_INVAL;
}

/** Both libraries have all functions of the API, and the program's calls go to the one that it names first. */
static bool
libdaos_is_first(void)
{
	void *libdaos = dlopen("libdaos.so.2", RTLD_LAZY | RTLD_NOLOAD);
	bool  first = libdaos != NULL && dlsym(libdaos, "daos_init") == dlsym(RTLD_DEFAULT, "daos_init");

	if (libdaos != NULL)
		dlclose(libdaos);
	return first;
}

static int
check_process(const char *folder)
{
	if (opener != 0) {
		D_ERROR("cannot open %s: this process has %s open; call daos_embed_close() first", folder, the_folder.path);
		return -DER_ALREADY;
	}
	if (client_current() != NULL) {
		D_ERROR("cannot open %s: call daos_embed_open() before daos_init() and dfs_init()", folder);
		return -DER_ALREADY;
	}
	if (libdaos_is_first()) {
		D_ERROR("cannot open %s: the program's calls go to libdaos; link it with -ldaos_embed in place of -ldaos", folder);
		return -DER_NOTSUPPORTED;
	}
	return 0;
}

/** daos_init(), with what an agent would tell. */
static int
attach(void)
{
	d_iov_t            cred = {0};
	struct client_attr attr = {
		.sys_name = the_folder.sys_name,
		.modules = client_modules,
		.module_nr = CLIENT_MODULE_NR,
		.provider = EMBED_PROVIDER,
		.world = the_engine.world,
		.members = &the_engine.member,
		.member_nr = 1,
		.ms_ranks = &the_engine.member.rank,
		.ms_rank_nr = 1,
		.cred = &cred,
	};
	int rc = d_log_init();

	if (rc != 0)
		return rc;
	rc = embed_cred(&cred);
	if (rc == 0)
		rc = client_default_init(&attr);
	free(cred.iov_buf);
	if (rc != 0)
		d_log_fini();
	return rc;
}

MAY_YIELD static int
open_locked(const char *folder, const daos_embed_attr_t *create)
{
	daos_embed_attr_t attr = {0};
	int               rc = check_process(folder);

	if (rc == 0 && create != NULL)
		rc = complete_attr(create, &attr);
	if (rc == 0)
		rc = embed_folder_open(&the_folder, folder, attr.ea_pool, attr.ea_targets);
	if (rc != 0)
		return rc;
	rc = embed_engine_start(&the_engine, &the_folder, &attr);
	if (rc != 0)
		goto out_folder;
	rc = attach();
	if (rc != 0)
		goto out_engine;
	opener = getpid();
	return 0;

out_engine:
	embed_engine_stop(&the_engine);
out_folder:
	embed_folder_close(&the_folder);
	return rc;
}

/** A daemon may have closed its standard streams. If a disk got one of their numbers, a message would overwrite its superblock. */
static void
occupy_standard_streams(void)
{
	int fd;

	do
		fd = open("/dev/null", O_RDWR);
	while (fd >= 0 && fd <= STDERR_FILENO);
	if (fd >= 0)
		close(fd);
}

MAY_YIELD int
daos_embed_open(const char *folder, const daos_embed_attr_t *create)
{
	int rc;

	occupy_standard_streams();
	rc = folder == NULL || folder[0] == '\0' ? -DER_INVAL : d_log_init();
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&lock);
	rc = open_locked(folder, create);
	pthread_mutex_unlock(&lock);
	d_log_fini();
	return rc;
}

MAY_YIELD static int
close_locked(void)
{
	if (opener != getpid())
		return -DER_UNINIT;
	(void)daos_fini(); /* UNINIT: the program has called it in our place */
	if (client_current() != NULL) {
		(void)daos_init(); /* only counts */
		D_ERROR("%s stays open: call daos_fini() for each daos_init(), and dfs_fini() for each dfs_init()",
			the_folder.path);
		return -DER_BUSY;
	}
	embed_engine_stop(&the_engine);
	embed_folder_close(&the_folder);
	opener = 0;
	return 0;
}

MAY_YIELD int
daos_embed_close(void)
{
	int rc;

	pthread_mutex_lock(&lock);
	rc = close_locked();
	pthread_mutex_unlock(&lock);
	return rc;
}
