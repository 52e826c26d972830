/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs_mounted.h"

#include <fcntl.h>
#include <string.h>

struct mounted m;

int
mounted_start(void **state)
{
	m.tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 2, .dev_bytes = 512u << 20});
	tc_pool_create(m.tc, "pool", NULL);
	m.client = tc_client_start(m.tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &m.poh, NULL, NULL), 0);
	assert_int_equal(dfs_cont_create_with_label(m.poh, "cont", &(dfs_attr_t){.da_props = tc_env_props()}, NULL, &m.coh, &m.fs),
			 0);
	assert_int_equal(dfs_sys_mount(m.poh, m.coh, O_RDWR, 0, &m.sys), 0);
	return 0;
}

int
mounted_stop(void **state)
{
	assert_int_equal(dfs_sys_umount(m.sys), 0);
	assert_int_equal(dfs_umount(m.fs), 0);
	assert_int_equal(daos_cont_close(m.coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(m.poh, NULL), 0);
	tc_client_stop(m.tc, m.client);
	tc_stop(m.tc);
	return 0;
}

void
mounted_make(const char *path, mode_t mode, const char *text)
{
	dfs_obj_t *obj;

	assert_int_equal(dfs_sys_open(m.sys, path, mode, O_CREAT | O_EXCL | O_RDWR, 0, 0, text, &obj), 0);
	assert_int_equal(dfs_sys_close(obj), 0);
}

dfs_obj_t *
mounted_open(const char *path, int flags)
{
	dfs_obj_t *obj;

	assert_int_equal(dfs_lookup(m.fs, path, flags, &obj, NULL, NULL), 0);
	return obj;
}

void
mounted_write(const char *path, const char *text)
{
	dfs_obj_t  *f = mounted_open(path, O_RDWR);
	daos_size_t bytes = strlen(text);

	assert_int_equal(dfs_sys_write(m.sys, f, text, 0, &bytes, NULL), 0);
	assert_int_equal(dfs_release(f), 0);
}

const char *
mounted_read(const char *path)
{
	static char text[64];
	dfs_obj_t  *f = mounted_open(path, O_RDONLY);
	daos_size_t bytes = sizeof(text) - 1;

	assert_int_equal(dfs_sys_read(m.sys, f, text, 0, &bytes, NULL), 0);
	text[bytes] = '\0';
	assert_int_equal(dfs_release(f), 0);
	return text;
}

void
mounted_remove(const char *path)
{
	assert_int_equal(dfs_sys_remove(m.sys, path, true, NULL), 0);
}
