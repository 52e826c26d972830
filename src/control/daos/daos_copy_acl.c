/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_copy_acl.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "control/daos/daos_attr.h"
#include "control/daos/daos_settings.h"

#define RECEIVER_PERMS \
	(DAOS_ACL_PERM_READ | DAOS_ACL_PERM_WRITE | DAOS_ACL_PERM_GET_PROP | DAOS_ACL_PERM_GET_ACL | DAOS_ACL_PERM_SET_ACL)

static const char *const attr_name = COPY_ACL_ATTR;

static const char *
principal_name(const struct daos_ace *ace)
{
	return ace->dae_principal_len == 0 ? NULL : ace->dae_principal;
}

/** Returns the entry of @acl for the principal of @ace, or NULL. */
static struct daos_ace *
counterpart(struct daos_acl *acl, const struct daos_ace *ace)
{
	struct daos_ace *found;

	return daos_acl_get_ace_for_principal(acl, ace->dae_principal_type, principal_name(ace), &found) == 0 ? found : NULL;
}

static bool
is_same_entry(struct daos_ace *a, struct daos_ace *b)
{
	return b != NULL && daos_ace_get_size(a) == daos_ace_get_size(b) && memcmp(a, b, (size_t)daos_ace_get_size(a)) == 0;
}

/** Changes @own as the source has changed from @before to @now. An entry that the other site has deleted stays deleted. */
static int
apply_changes(struct daos_acl **own, struct daos_acl *before, struct daos_acl *now)
{
	struct daos_ace *ace = NULL;
	int              rc = 0;

	while (rc == 0 && (ace = daos_acl_get_next_ace(before, ace)) != NULL)
		if (ace->dae_principal_type != DAOS_ACL_OWNER && counterpart(now, ace) == NULL && counterpart(*own, ace) != NULL)
			rc = daos_acl_remove_ace(own, ace->dae_principal_type, principal_name(ace));
	while (rc == 0 && (ace = daos_acl_get_next_ace(now, ace)) != NULL) {
		struct daos_ace *earlier = counterpart(before, ace);

		if (ace->dae_principal_type != DAOS_ACL_OWNER && !is_same_entry(ace, earlier) &&
		    (earlier == NULL || counterpart(*own, ace) != NULL))
			rc = daos_acl_add_ace(own, ace);
	}
	return rc == -DER_INVAL ? -DER_OVERFLOW : rc;
}

/** No ACL can name a group without a name, and daos_cont_get_perms() refuses one. The caller frees the result. */
static gid_t *
own_named_groups(size_t *ret_nr)
{
	int    nr = getgroups(0, NULL);
	gid_t *gids = nr < 0 ? NULL : calloc((size_t)nr + 1, sizeof(*gids));

	*ret_nr = 0;
	if (gids == NULL)
		return NULL;
	gids[0] = getegid();
	nr = nr > 0 ? getgroups(nr, gids + 1) : 0;
	for (int i = 0; i <= nr; i++) {
		char *name = NULL;

		if (daos_acl_gid_to_principal(gids[i], &name) == 0)
			gids[(*ret_nr)++] = gids[i];
		free(name);
	}
	return gids;
}

/** What this process may do under @acl. @props are those of daos_cont_get_acl(). */
static int
own_perms(daos_prop_t *props, struct daos_acl *acl, uint64_t *ret_perms)
{
	struct daos_prop_entry entries[] = {{.dpe_type = DAOS_PROP_CO_ACL, .dpe_val_ptr = acl},
					    *daos_prop_entry_get(props, DAOS_PROP_CO_OWNER),
					    *daos_prop_entry_get(props, DAOS_PROP_CO_OWNER_GROUP)};
	daos_prop_t            tried = {.dpp_nr = ARRAY_NR(entries), .dpp_entries = entries};
	size_t                 nr;
	gid_t                 *gids = own_named_groups(&nr);
	int                    rc = gids == NULL ? -DER_NOMEM : daos_cont_get_perms(&tried, geteuid(), gids, nr, ret_perms);

	free(gids);
	return rc;
}

/** Gives the receiver's user an entry if @changed would take away what it needs. */
static int
keep_own_access(daos_prop_t *props, struct daos_acl *own, struct daos_acl **changed)
{
	uint64_t         before = 0, after = 0;
	char            *user = NULL;
	struct daos_ace *ace;
	int              rc = own_perms(props, own, &before) ?: own_perms(props, *changed, &after);

	if (rc != 0 || (before & RECEIVER_PERMS & ~after) == 0)
		return rc;
	rc = daos_acl_uid_to_principal(geteuid(), &user);
	if (rc != 0)
		return rc;
	ace = daos_ace_create(DAOS_ACL_USER, user);
	free(user);
	if (ace == NULL)
		return -DER_NOMEM;
	ace->dae_access_types = DAOS_ACL_ACCESS_ALLOW;
	ace->dae_allow_perms = after | (before & RECEIVER_PERMS);
	rc = daos_acl_add_ace(changed, ace);
	daos_ace_free(ace);
	return rc == -DER_INVAL ? -DER_OVERFLOW : rc;
}

static size_t
acl_bytes(struct daos_acl *acl)
{
	return (size_t)daos_acl_get_size(acl);
}

static bool
is_same_acl(struct daos_acl *a, struct daos_acl *b)
{
	return acl_bytes(a) == acl_bytes(b) && memcmp(a, b, acl_bytes(a)) == 0;
}

/** Returns the last ACL of the attribute's value, or NULL if that is invalid. */
static struct daos_acl *
last_followed(char *followed, size_t bytes)
{
	struct daos_acl *acl = NULL;

	for (size_t at = 0; at < bytes; at += acl_bytes(acl)) {
		acl = (struct daos_acl *)(followed + at);
		if (bytes - at < sizeof(*acl) || acl->dal_len > bytes - at - sizeof(*acl) || daos_acl_validate(acl) != 0)
			return NULL;
	}
	return acl;
}

/** Sets the attribute to the ACLs in @earlier and then @now. */
static int
remember(daos_handle_t coh, const char *earlier, size_t earlier_bytes, struct daos_acl *now)
{
	size_t bytes = earlier_bytes + acl_bytes(now);
	void  *value = malloc(bytes);
	int    rc;

	if (value == NULL)
		return -DER_NOMEM;
	memcpy(mempcpy(value, earlier, earlier_bytes), now, acl_bytes(now));
	rc = daos_cont_set_attr(coh, 1, &attr_name, (const void *const *)&value, &bytes, NULL);
	free(value);
	return rc;
}

/** The requests name only the entries that differ, so they do not undo a change that an administrator makes meanwhile. */
static int
send_differences(daos_handle_t coh, struct daos_acl *own, struct daos_acl *changed)
{
	struct daos_acl *updates = daos_acl_create(NULL, 0);
	struct daos_ace *ace = NULL;
	int              rc = updates == NULL ? -DER_NOMEM : 0;

	while (rc == 0 && (ace = daos_acl_get_next_ace(changed, ace)) != NULL)
		if (!is_same_entry(ace, counterpart(own, ace)))
			rc = daos_acl_add_ace(&updates, ace);
	if (rc == 0 && updates->dal_len > 0)
		rc = daos_cont_update_acl(coh, updates, NULL);
	daos_acl_free(updates);
	while (rc == 0 && (ace = daos_acl_get_next_ace(own, ace)) != NULL) {
		if (counterpart(changed, ace) == NULL)
			rc = daos_cont_delete_acl(coh, ace->dae_principal_type, (char *)principal_name(ace), NULL);
		rc = rc == -DER_NONEXIST ? 0 : rc;
	}
	return rc == -DER_INVAL ? -DER_OVERFLOW : rc;
}

/** The attribute names @now before any entry changes, in case the source changes again before this has finished. */
static int
change_acl(daos_handle_t coh, char *followed, size_t bytes, struct daos_acl *now)
{
	daos_prop_t     *props = NULL;
	struct daos_acl *own, *changed, *before;
	uint64_t         perms = 0;
	int              rc = daos_cont_get_acl(coh, &props, NULL);

	if (rc != 0)
		return rc;
	own = daos_prop_entry_get(props, DAOS_PROP_CO_ACL)->dpe_val_ptr;
	changed = daos_acl_dup(own);
	rc = changed == NULL ? -DER_NOMEM : 0;
	for (size_t at = 0; rc == 0 && at < bytes; at += acl_bytes(before)) {
		before = (struct daos_acl *)(followed + at);
		rc = apply_changes(&changed, before, now);
	}
	if (rc == 0 && !is_same_acl(own, changed)) {
		rc = own_perms(props, own, &perms) ?: keep_own_access(props, own, &changed);
		if (rc == 0 && !(perms & DAOS_ACL_PERM_SET_ACL))
			rc = -DER_NO_PERM;
		if (rc == 0 && !is_same_acl(last_followed(followed, bytes), now))
			rc = remember(coh, followed, bytes, now);
		if (rc == 0)
			rc = send_differences(coh, own, changed);
	}
	daos_acl_free(changed);
	daos_prop_free(props);
	return rc;
}

static int
follow_acl(daos_handle_t coh, struct daos_acl *now)
{
	struct daos_acl *last;
	char            *followed;
	size_t           bytes;
	int              rc = attr_get_value(&attr_ops_of_cont, coh, attr_name, &followed, &bytes);

	if (rc != 0) /* The copy is new, or an earlier release has made it. */
		return rc == -DER_NONEXIST ? remember(coh, "", 0, now) : rc;
	last = last_followed(followed, bytes);
	if (last == NULL)
		rc = -DER_CSUM;
	else if (!is_same_acl(last, now) || (char *)last != followed)
		rc = change_acl(coh, followed, bytes, now) ?: remember(coh, "", 0, now);
	free(followed);
	return rc;
}

int
copy_acl_follow(daos_handle_t coh, const json_t *settings)
{
	const struct daos_prop_entry *entry;
	daos_prop_t                  *props;
	int                           rc = settings_props(settings, &props);

	if (rc != 0)
		return rc;
	entry = daos_prop_entry_get(props, DAOS_PROP_CO_ACL);
	if (entry == NULL || entry->dpe_val_ptr == NULL || daos_acl_validate(entry->dpe_val_ptr) != 0)
		rc = -DER_PROTO;
	else
		rc = follow_acl(coh, entry->dpe_val_ptr);
	daos_prop_free(props);
	return rc;
}
