/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/srv.h"

#include "base/core/mem.h"

#define SEPARATORS ", "
constexpr size_t PORTS_MAX = 16;
constexpr size_t NAME_MAX_LEN = 62; /* A label of DNS has room for the underscore and so many characters. */

static int add_port(const char *part, struct str_map *out, struct mesh_err *err)
{
	size_t n = strspn(part, "abcdefghijklmnopqrstuvwxyz0123456789-");
	const char *number = part + n + (part[n] == ':');
	const char *rest = number + strspn(number, "0123456789");
	unsigned long port = strtoul(number, NULL, 10);
	bool has_protocol = !*rest || streq(rest, "/tcp") || streq(rest, "/udp");
	if (!n || n > NAME_MAX_LEN || part[n] != ':' || !has_protocol || !port || port > UINT16_MAX)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_SRV
		                 ": '%.100s' is not NAME:PORT or NAME:PORT/udp, such as metrics:9100. "
		                 "A name has lower case letters, digits and '-'",
		                 part);

	CLEAN_FREE char *key = xasprintf("_%.*s._%s", (int)n, part, *rest ? rest + 1 : "tcp");
	CLEAN_FREE char *text = xasprintf("%lu", port);
	if (smap_get(out, key))
		return mesh_fail(err, MESH_E_INVALID, "label " MD_LABEL_SRV ": '%.*s' is named twice", (int)n, part);
	if (out->n == PORTS_MAX)
		return mesh_fail(err, MESH_E_INVALID, "label " MD_LABEL_SRV ": more than %zu ports", PORTS_MAX);
	smap_set(out, key, text);
	return 0;
}

int md_srv_parse(const char *value, struct str_map *out, struct mesh_err *err)
{
	if (!value)
		return 0;

	for (const char *p = value + strspn(value, SEPARATORS); *p; p += strspn(p, SEPARATORS)) {
		CLEAN_FREE char *part = xstrndup(p, strcspn(p, SEPARATORS));
		int rc = add_port(part, out, err);
		if (rc)
			return rc;
		p += strlen(part);
	}
	return out->n ? 0 : mesh_fail(err, MESH_E_INVALID, "label " MD_LABEL_SRV ": empty: remove it instead");
}
