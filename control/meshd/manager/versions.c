/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/manager/versions.h"

#include "base/core/mem.h"
#include "base/os/log.h"
#include "control/model/wire/hello.h"
#include "control/model/wire/too_old.h"

static int check_level(unsigned level, const char *version, const char *node, struct mesh_err *err)
{
	if (!store_level_too_old(level))
		return 0;

	CLEAN_FREE char *who = xasprintf("node %s", node);
	return too_old_fail(err, who, version && too_old_version(version) ? version : NULL);
}

int versions_check_node(const struct wire_hello *h, const char *node, struct mesh_err *err)
{
	return check_level(h->description.level, h->meshd_version, h->description.hostname ?: node, err);
}

int versions_check_manager(const struct store *s, const struct peer_hello *h, const char *node, struct mesh_err *err)
{
	const char *name = store_node_name(s, node);
	int rc = check_level(h->level, h->meshd_version, name, err);
	if (rc || h->level >= store_level(s))
		return rc;

	return mesh_fail(err, MESH_E_VERSION,
	                 "node %s runs meshd %s, which is older than the swarm's managers: upgrade it", name,
	                 h->meshd_version ?: "?");
}

void versions_refused(struct manager *mgr, const char *node, const char *addr, const struct mesh_err *why)
{
	if (!versions_is_refused(mgr, node))
		log_warn("refused a node node=%s addr=%s reason=\"%s\"", node, addr, why->msg);
	map_put(&mgr->refused, node, mgr);
}

void versions_accepted(struct manager *mgr, const char *node)
{
	map_del(&mgr->refused, node);
}

bool versions_is_refused(const struct manager *mgr, const char *node)
{
	return map_has(&mgr->refused, node);
}
