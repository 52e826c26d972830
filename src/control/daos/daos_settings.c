/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_settings.h"

#include <daos/object.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "base/prop_table.h"
#include "container/cont_copy.h"
#include "control/daos/daos_attr.h"
#include "control/daos/daos_copy_acl.h"
#include "control/daos/daos_like.h"
#include "placement/pl_shape.h"

static json_t *
to_base64(const void *data, size_t bytes)
{
	char   *text = malloc(bytes / 3 * 4 + 8);
	json_t *made;

	if (text == NULL)
		return NULL;
	EVP_EncodeBlock((unsigned char *)text, data, (int)bytes);
	made = json_string(text);
	free(text);
	return made;
}

static int
props_read(daos_handle_t coh, json_t **ret_text, uint64_t *ret_layout)
{
	daos_prop_t *props;
	d_iov_t      iov = {0};
	int          rc = like_props(coh, &props);

	if (rc != 0)
		return rc;
	rc = prop_list_encode(props, &iov);
	if (rc == 0) {
		*ret_layout = prop_list_num(props, DAOS_PROP_CO_LAYOUT_TYPE, 0);
		*ret_text = to_base64(iov.iov_buf, iov.iov_len);
		rc = *ret_text == NULL ? -DER_NOMEM : 0;
	}
	free(iov.iov_buf);
	daos_prop_free(props);
	return rc;
}

static int
attr_append(json_t *attrs, const char *name, const void *value, size_t bytes)
{
	json_t *attr = json_pack("[o, o]", to_base64(name, strlen(name)), to_base64(value, bytes));

	return json_array_append_new(attrs, attr) == 0 ? 0 : -DER_NOMEM;
}

static int
attr_read(daos_handle_t coh, const char *name, json_t *attrs)
{
	size_t bytes;
	char  *value;
	int    rc = attr_get_value(&attr_ops_of_cont, coh, name, &value, &bytes);

	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc; /* deleted meanwhile */
	rc = attr_append(attrs, name, value, bytes);
	free(value);
	return rc;
}

/** A follower of an earlier release does not know the second name, and sends such an attribute of its source. */
static bool
is_state_of_copy(const char *name)
{
	return strcmp(name, CONT_ATTR_COPY) == 0 || strcmp(name, COPY_ACL_ATTR) == 0;
}

static int
attrs_read(daos_handle_t coh, json_t *attrs)
{
	size_t bytes = 0;
	char  *names = NULL;
	int    rc = attr_list_names(&attr_ops_of_cont, coh, &names, &bytes);

	for (size_t at = 0; rc == 0 && at < bytes; at += strlen(names + at) + 1)
		if (!is_state_of_copy(names + at) && strcmp(names + at, DAOS_POOL_SHAPE_ATTR) != 0)
			rc = attr_read(coh, names + at, attrs);
	free(names);
	return rc;
}

/** Returns -DER_NONEXIST if the attribute is missing or invalid. */
static int
stored_shape(daos_handle_t coh, struct pl_shape *ret_shape)
{
	size_t bytes;
	char  *value;
	int    rc = attr_get_value(&attr_ops_of_cont, coh, DAOS_POOL_SHAPE_ATTR, &value, &bytes);

	if (rc != 0)
		return rc;
	rc = pl_shape_parse(value, bytes, ret_shape) ? 0 : -DER_NONEXIST;
	free(value);
	return rc;
}

/** The shape that a new handle would have. A follower keeps its handle, and somebody may have set the attribute since. */
static int
present_shape(daos_handle_t coh, struct pl_shape *ret_shape)
{
	char            text[DAOS_POOL_SHAPE_BYTES];
	struct pl_shape opened = {0};
	int             rc = daos_cont_pool_shape(coh, text);

	if (rc == 0 && !pl_shape_parse(text, strlen(text), &opened))
		rc = -DER_INVAL;
	*ret_shape = opened;
	if (rc == 0)
		rc = stored_shape(coh, ret_shape);
	ret_shape->grown_tgt_nr = MAX_OF(ret_shape->grown_tgt_nr, opened.grown_tgt_nr);
	return rc == -DER_NONEXIST ? 0 : rc;
}

/** The attribute is made for a container that lacks it too, unless its type stores all IDs. */
static int
shape_read(daos_handle_t coh, uint64_t layout, json_t *attrs)
{
	char            text[DAOS_POOL_SHAPE_BYTES];
	struct pl_shape shape;
	int             rc;

	if (layout == DAOS_PROP_CO_LAYOUT_POSIX || layout == DAOS_PROP_CO_LAYOUT_PYTHON)
		return attr_read(coh, DAOS_POOL_SHAPE_ATTR, attrs);
	rc = present_shape(coh, &shape);
	if (rc != 0)
		return rc;
	pl_shape_text(&shape, text);
	return attr_append(attrs, DAOS_POOL_SHAPE_ATTR, text, strlen(text));
}

int
settings_read(daos_handle_t coh, json_t *settings, uint64_t *ret_layout)
{
	json_t *attrs = json_array(), *props = NULL;
	int     rc = props_read(coh, &props, ret_layout);

	if (rc == 0)
		rc = attrs_read(coh, attrs) ?: shape_read(coh, *ret_layout, attrs);
	json_object_set_new(settings, "properties", props);
	json_object_set_new(settings, "attributes", attrs);
	return rc;
}

/** The caller frees the result. NULL: @value is not base64. */
static void *
from_base64(const json_t *value, size_t *ret_bytes)
{
	const char *text = json_string_value(value);
	size_t      len = text == NULL ? 0 : strlen(text), pad = 0;
	char       *data = text == NULL || len % 4 != 0 ? NULL : malloc(len + 1);
	int         bytes = data == NULL ? -1 : EVP_DecodeBlock((unsigned char *)data, (const unsigned char *)text, (int)len);

	while (pad < len && text[len - 1 - pad] == '=')
		pad++;
	if (bytes < 0 || pad > 2) {
		free(data);
		return NULL;
	}
	*ret_bytes = (size_t)bytes - pad;
	return data;
}

int
settings_props(const json_t *settings, daos_prop_t **ret_props)
{
	size_t bytes = 0;
	void  *data = from_base64(json_object_get(settings, "properties"), &bytes);
	int    rc;

	*ret_props = NULL;
	rc = data == NULL ? -DER_IO : prop_list_decode(data, bytes, ret_props);
	free(data);
	return rc != 0 || *ret_props == NULL ? -DER_IO : 0;
}

/** An attribute that cannot be read counts as existing, so that it is not replaced. */
static bool
attr_exists(daos_handle_t coh, const char *name)
{
	size_t bytes = 0;

	return daos_cont_get_attr(coh, 1, &name, NULL, &bytes, NULL) != -DER_NONEXIST;
}

/** A copy in a pool of the same shape gets no attribute that its source lacks. An invalid shape had no effect on the source. */
static bool
needs_shape(daos_handle_t coh, const void *value, size_t bytes)
{
	struct pl_shape own, wanted;

	return pl_shape_parse(value, bytes, &wanted) && (present_shape(coh, &own) != 0 || !pl_shape_covers(&own, &wanted));
}

static bool
is_needed(daos_handle_t coh, const char *name, const void *value, size_t bytes, enum settings_attrs which)
{
	if (is_state_of_copy(name) || (strcmp(name, DAOS_POOL_SHAPE_ATTR) == 0 && !needs_shape(coh, value, bytes)))
		return false;
	return which == SETTINGS_ALL_ATTRS || !attr_exists(coh, name);
}

int
settings_set_attrs(daos_handle_t coh, const json_t *settings, enum settings_attrs which)
{
	json_t *one;
	size_t  i;
	int     rc = 0;

	json_array_foreach(json_object_get(settings, "attributes"), i, one) {
		size_t name_bytes = 0, bytes = 0;
		char  *name = from_base64(json_array_get(one, 0), &name_bytes);
		void  *value = from_base64(json_array_get(one, 1), &bytes);

		if (name != NULL)
			name[name_bytes] = '\0';
		if (name == NULL || value == NULL)
			rc = -DER_IO;
		else if (is_needed(coh, name, value, bytes, which))
			rc = daos_cont_set_attr(coh, 1, (char const *const *)&name, (void const *const *)&value, &bytes, NULL);
		free(name);
		free(value);
		if (rc != 0)
			break;
	}
	return rc;
}

/** Deletes the attribute @attr of a container, unless @wanted has one of that name. */
static int
attr_delete_surplus(daos_handle_t coh, const json_t *attr, const json_t *wanted)
{
	size_t bytes = 0;
	char  *name;
	int    rc = 0;

	for (size_t i = 0; i < json_array_size(wanted); i++)
		if (json_equal(json_array_get(json_array_get(wanted, i), 0), json_array_get(attr, 0)))
			return 0;
	name = from_base64(json_array_get(attr, 0), &bytes);
	if (name == NULL)
		return -DER_NOMEM;
	name[bytes] = '\0';
	if (strcmp(name, DAOS_POOL_SHAPE_ATTR) != 0) /* a follower of an earlier release sends none */
		rc = daos_cont_del_attr(coh, 1, (char const *const *)&name, NULL);
	free(name);
	return rc;
}

static int
next_oid_of(const json_t *settings, uint64_t *ret_next)
{
	daos_prop_t *props;
	int          rc = settings_props(settings, &props);

	if (rc != 0)
		return rc;
	*ret_next = prop_list_num(props, DAOS_PROP_CO_ALLOCED_OID, 0);
	daos_prop_free(props);
	return 0;
}

int
settings_update(daos_handle_t coh, const json_t *settings)
{
	json_t       *own = json_object();
	uint64_t      layout, own_next = 0, next = 0, first;
	int           rc = settings_read(coh, own, &layout);
	const json_t *own_attrs = json_object_get(own, "attributes"), *attrs = json_object_get(settings, "attributes");

	if (rc == 0)
		rc = next_oid_of(own, &own_next) ?: next_oid_of(settings, &next);
	if (rc == 0 && next > own_next)
		rc = daos_cont_alloc_oids(coh, next - own_next, &first, NULL);
	if (rc == 0 && !json_equal(own_attrs, attrs)) {
		rc = settings_set_attrs(coh, settings, SETTINGS_ALL_ATTRS);
		for (size_t i = 0; rc == 0 && i < json_array_size(own_attrs); i++)
			rc = attr_delete_surplus(coh, json_array_get(own_attrs, i), attrs);
	}
	json_decref(own);
	return rc;
}
