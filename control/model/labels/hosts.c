/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/hosts.h"

#include <ctype.h>
#include <strings.h>

#include "base/core/mem.h"
#include "base/net/ip_addr.h"
#include "base/text/url.h"
#include "control/model/labels/labels.h"
#include "dataplane/state/policy.h"

#define SEPARATORS ", "

static bool is_host_rule_in_any_case(const char *part)
{
	if (strncasecmp(part, MD_HOST_PREFIX, strlen(MD_HOST_PREFIX)) != 0)
		return false;
	const char *rest = part + strlen(MD_HOST_PREFIX);
	size_t digits = strspn(rest, "0123456789");
	return !digits || digits < strcspn(rest, SEPARATORS);
}

bool md_is_host_rule(const char *part)
{
	return starts_with(part, MD_HOST_PREFIX) && is_host_rule_in_any_case(part);
}

int md_host_check_form(const char *part, struct mesh_err *err)
{
	if (url_rest(part))
		return mesh_fail(err, MESH_E_INVALID, "write " MD_HOST_PREFIX "NAME:PORT, not a URL");
	if (is_host_rule_in_any_case(part) && !starts_with(part, MD_HOST_PREFIX))
		return mesh_fail(err, MESH_E_INVALID, "write '" MD_HOST_PREFIX "' in lower case");
	return 0;
}

bool md_has_host_rules(const struct str_map *labels)
{
	const char *p = smap_get(labels, MD_LABEL_ALLOW_TO);
	while (p && *p) {
		if (md_is_host_rule(p))
			return true;
		p += strcspn(p, SEPARATORS);
		p += strspn(p, SEPARATORS);
	}
	return false;
}

int md_host_parse(const char *text, char name[MD_HOST_SIZE], struct mesh_err *err)
{
	struct ip_addr ip;
	size_t n = strlen(text);

	*name = '\0';
	if (n && text[n - 1] == '.')
		n--;
	if (n > DOOR_HOST_MAX)
		return mesh_fail(err, MESH_E_INVALID, "a host name has at most %d characters", DOOR_HOST_MAX);
	for (size_t i = 0; i < n; i++)
		name[i] = (char)tolower((unsigned char)text[i]);
	name[n] = '\0';

	if (ip_addr_parse(name, &ip, NULL) == 0)
		return mesh_fail(err, MESH_E_INVALID, "an address is no host name: write it without " MD_HOST_PREFIX);
	if (streq(name, "*"))
		return mesh_fail(err, MESH_E_INVALID, "write 'outside' for all hosts");
	if (strchr(starts_with(name, "*.") ? name + 1 : name, '*'))
		return mesh_fail(err, MESH_E_INVALID, "a star must be the whole first part, as in *.s3.example");
	if (!door_host_is_valid(name))
		return mesh_fail(err, MESH_E_INVALID,
		                 "a host name has letters, digits, '-' and '_' between dots, as in api.pay.example");
	return 0;
}

bool md_host_matches(const char *rule, const char *name)
{
	CLEAN_FREE char *copy = xstrdup(rule);
	return dp_name_rule_has(&(struct dp_name_rule){ .name = copy }, name);
}
