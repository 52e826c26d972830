/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Methods about the host itself: what it has, its LEDs and drivers, its logs. */
#include <daos_errno.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "control/hardware/ctl_fabric.h"
#include "control/hardware/ctl_hardware.h"
#include "control/common/ctl_support.h"
#include "control/server/server.h"
#include "control/server/sysdb/server_db.h"

int
method_hardware_scan(struct server *srv, json_t *req, struct answer *a)
{
	a->response = json_pack("{s:o, s:o}", "hardware", ctl_hardware_scan(), "interfaces", ctl_fabric_interfaces(NULL));
	return 0;
}

/* ---- devices ---- */

/** Of a device that an engine here uses: its path. @id UUID or path. */
static json_t *
device_find(struct server *srv, const char *id)
{
	struct answer scan = {0};
	json_t       *dev, *found = NULL;
	size_t        i;

	if (method_storage_scan(srv, NULL, &scan) != 0)
		return NULL;
	json_array_foreach(json_object_get(scan.response, "bdevs"), i, dev)
		if (strcmp(db_str(dev, "uuid"), id) == 0 || strcmp(db_str(dev, "path"), id) == 0)
			found = json_incref(json_object_get(dev, "path"));
	json_decref(scan.response);
	return found;
}

/** {"ids": [UUID or path], "set": true | false, or absent to look}: {"leds": [{"id", "device", "state", "error"}]} of those here */
int
method_storage_led(struct server *srv, json_t *req, struct answer *a)
{
	json_t     *leds = json_array(), *set = json_object_get(req, "set"), *id;
	const char *value = set == NULL ? NULL : json_is_true(set) ? "1"
								   : "0";
	size_t      i;

	json_array_foreach(json_object_get(req, "ids"), i, id) {
		json_t *path = json_is_string(id) ? device_find(srv, json_string_value(id)) : NULL;
		char    state[8], error[512] = "";
		int     rc;

		if (path == NULL)
			continue; /* it is another host's */
		rc = ctl_led(json_string_value(path), value, state, error, sizeof(error));
		json_array_append_new(leds, json_pack("{s:O, s:o, s:s, s:i, s:s}", "id", id, "device", path, "state", state,
						      "status", rc, "error", rc != 0 ? error : ""));
	}
	a->response = json_pack("{s:o}", "leds", leds);
	return 0;
}

/** {"pci"}: {"block_devices": [path]} */
int
method_nvme_bind(struct server *srv, json_t *req, struct answer *a)
{
	const char *pci = db_str(req, "pci");
	json_t     *all, *one;
	size_t      i;
	int         rc = ctl_nvme_bind(pci, a->error, sizeof(a->error));

	if (rc != 0)
		return rc;
	all = ctl_nvme_scan();
	json_array_foreach(all, i, one)
		if (strcmp(db_str(one, "pci"), pci) == 0)
			a->response = json_pack("{s:O}", "block_devices", json_object_get(one, "block_devices"));
	json_decref(all);
	return 0;
}

/* ---- logs ---- */

void
server_support_files(const struct server_config *cfg, const char *config_path, bool control, bool engines, json_t *list)
{
	uint32_t i;

	if (config_path != NULL)
		support_add(list, "config", config_path, false);
	if (control)
		support_add(list, "logs", cfg->control_log_file, true);
	for (i = 0; i < cfg->engines_count && engines; i++)
		support_add(list, "logs", cfg->engines[i].log_file, true);
}

/** Administrators may take more files, but only from below /var/log. @dir "": none. Returns false for another directory. */
static bool
add_extra(json_t *list, const char *dir)
{
	bool allowed = strncmp(dir, "/var/log/", 9) == 0 && strstr(dir, "..") == NULL;

	if (allowed)
		support_add_extra(list, dir);
	return allowed || dir[0] == '\0';
}

/** {"control", "engines", "system": bool, "extra": dir}: {"items": [...]} */
int
method_support_list(struct server *srv, json_t *req, struct answer *a)
{
	json_t *list = json_array();

	server_support_files(srv->cfg, NULL, json_is_true(json_object_get(req, "control")),
			     json_is_true(json_object_get(req, "engines")), list);
	if (!add_extra(list, db_str(req, "extra"))) {
		json_decref(list);
		return answer_fail(a, -DER_NO_PERM, "--extra-logs-dir %s: a server sends only directories below /var/log/",
				   db_str(req, "extra"));
	}
	if (json_is_true(json_object_get(req, "system")))
		support_add_system(list);
	a->response = json_pack("{s:o}", "items", list);
	return 0;
}

/** {"name", "offset", "extra"}: {"data": base64}. Only of files that are in the list. */
int
method_support_read(struct server *srv, json_t *req, struct answer *a)
{
	json_t *list = json_array(), *item, *found = NULL;
	char   *buf = NULL, *text;
	size_t  bytes = 0, i;
	int     rc;

	server_support_files(srv->cfg, NULL, true, true, list);
	add_extra(list, db_str(req, "extra"));
	json_array_foreach(list, i, item)
		if (strcmp(db_str(item, "name"), db_str(req, "name")) == 0)
			found = item;
	rc = found == NULL ? -1 : support_read(found, db_int(req, "offset"), &buf, &bytes);
	json_decref(list);
	if (rc != 0)
		return answer_fail(a, -DER_NONEXIST, "%s cannot be read: %s", db_str(req, "name"),
				   found == NULL ? "it is not a log of this server" : strerror(rc));
	text = malloc(bytes / 3 * 4 + 8);
	if (text == NULL) {
		free(buf);
		return -DER_NOMEM;
	}
	EVP_EncodeBlock((unsigned char *)text, (unsigned char *)buf, (int)bytes);
	a->response = json_pack("{s:s}", "data", text);
	free(text);
	free(buf);
	return 0;
}
