/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_acl.h"

#include <string.h>

#define GROUPS "http://acs.amazonaws.com/groups/global/"

enum grant { ALL_READ = 1, ALL_WRITE = 2, USERS_READ = 4, OWNER_CONTROL = 8, OTHER_GRANT = 16 };

static const struct {
	enum grant  grant;
	const char *group, *permission;
} group_grants[] = {
	{ALL_READ, GROUPS "AllUsers", "READ"},
	{ALL_WRITE, GROUPS "AllUsers", "WRITE"},
	{USERS_READ, GROUPS "AuthenticatedUsers", "READ"},
};

static const struct {
	const char *name;
	unsigned    grants; /**< beside the owner's */
} canned_acls[] = {
	{"private", 0},
	{"public-read", ALL_READ},
	{"public-read-write", ALL_READ | ALL_WRITE},
	{"authenticated-read", USERS_READ},
};

static unsigned
grants_of(const char *acl)
{
	for (size_t i = 0; acl != NULL && i < ARRAY_NR(canned_acls); i++)
		if (strcmp(canned_acls[i].name, acl) == 0)
			return canned_acls[i].grants;
	return 0;
}

bool
s3_acl_is_public(const char *acl)
{
	return grants_of(acl) != 0;
}

bool
s3_acl_object_allows(const char *acl, bool is_signed)
{
	return (grants_of(acl) & (is_signed ? ALL_READ | USERS_READ : ALL_READ)) != 0;
}

bool
s3_acl_bucket_allows(const char *acl, const char *action, bool is_signed)
{
	if (s3_words_have("s3:ListBucket s3:ListBucketVersions s3:ListBucketMultipartUploads", action))
		return s3_acl_object_allows(acl, is_signed);
	return (grants_of(acl) & ALL_WRITE) != 0 &&
	       s3_words_have("s3:PutObject s3:DeleteObject s3:AbortMultipartUpload s3:ListMultipartUploadParts", action);
}

bool
s3_acl_covers_object(const char *action)
{
	return s3_words_have("s3:GetObject s3:GetObjectVersion s3:GetObjectAttributes s3:GetObjectVersionAttributes", action);
}

bool
s3_acl_blocks(const json_t *config, const char *setting)
{
	return json_is_true(json_object_get(json_object_get(config, "public_access_block"), setting));
}

bool
s3_acl_is_disabled(const json_t *config)
{
	const char *ownership = json_string_value(json_object_get(config, "ownership"));

	return ownership != NULL && strcmp(ownership, "BucketOwnerEnforced") == 0;
}

/* ---- as a document ---- */

static void
write_user(struct s3_text *out, const char *name)
{
	s3_text_tag(out, "ID", name);
	s3_text_tag(out, "DisplayName", name);
}

void
s3_acl_write(struct s3_text *out, const char *acl, const char *owner)
{
	static const char grantee[] = "<Grant><Grantee xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=";

	s3_text_str(out, "<AccessControlPolicy xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Owner>");
	write_user(out, owner);
	s3_text_fmt(out, "</Owner><AccessControlList>%s\"CanonicalUser\">", grantee);
	write_user(out, owner);
	s3_text_str(out, "</Grantee><Permission>FULL_CONTROL</Permission></Grant>");
	for (size_t i = 0; i < ARRAY_NR(group_grants); i++)
		if ((grants_of(acl) & group_grants[i].grant) != 0)
			s3_text_fmt(out, "%s\"Group\"><URI>%s</URI></Grantee><Permission>%s</Permission></Grant>", grantee,
				    group_grants[i].group, group_grants[i].permission);
	s3_text_str(out, "</AccessControlList></AccessControlPolicy>\n");
}

const struct s3_xml_shape s3_acl_shapes[] = {
	{"AccessControlPolicy", "Owner AccessControlList"},
	{"Owner", "ID DisplayName"},
	{"AccessControlList", NULL, "Grant"},
	{"Grant", "Grantee Permission"},
	{"Grantee", "ID DisplayName URI"},
	{0},
};

static enum grant
read_grant(const struct s3_xml *x, const char *owner)
{
	const struct s3_xml *grantee = s3_xml_child(x, "Grantee");
	const char          *permission = s3_xml_text(x, "Permission");

	if (s3_xml_child(grantee, "URI") == NULL) {
		bool is_owner = strcmp(s3_xml_text(grantee, "ID"), owner) == 0;

		return is_owner && strcmp(permission, "FULL_CONTROL") == 0 ? OWNER_CONTROL : OTHER_GRANT;
	}
	for (size_t i = 0; s3_xml_child(grantee, "ID") == NULL && i < ARRAY_NR(group_grants); i++)
		if (strcmp(s3_xml_text(grantee, "URI"), group_grants[i].group) == 0 &&
		    strcmp(permission, group_grants[i].permission) == 0)
			return group_grants[i].grant;
	return OTHER_GRANT;
}

const char *
s3_acl_read(const struct s3_xml *doc, const char *owner)
{
	const struct s3_xml *named = s3_xml_child(s3_xml_child(doc, "Owner"), "ID");
	unsigned             grants = 0;

	if (named != NULL && strcmp(named->text, owner) != 0)
		return NULL;
	for (const struct s3_xml *x = s3_xml_child(s3_xml_child(doc, "AccessControlList"), "Grant"); x != NULL; x = s3_xml_next(x))
		grants |= read_grant(x, owner);
	for (size_t i = 0; i < ARRAY_NR(canned_acls); i++)
		if (grants == (canned_acls[i].grants | OWNER_CONTROL))
			return canned_acls[i].name;
	return NULL;
}
