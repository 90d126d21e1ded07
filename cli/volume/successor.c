/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/volume/successor.h"

#include "base/core/mem.h"
#include "cli/volume/on_node.h"

int successor_ask(struct cli *c, const char *saved, const char *query, json_t **out, struct mesh_err *err)
{
	CLEAN_FREE char *name = volume_url_name(saved);
	CLEAN_FREE char *path = url_dup(*saved == '/' ? saved : "");
	struct mesh_err why = { 0 };

	int rc = api_get(c, out, &why, "/_mesh/volumes/%s/successor?path=%s%s", name, path, query);
	if (rc && rc != MESH_E_NOT_FOUND)
		return mesh_fail(err, rc, "%s", why.msg);
	return 0;
}
