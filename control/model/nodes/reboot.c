/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/nodes/reboot.h"

#include <inttypes.h>

#include "base/core/mem.h"
#include "control/model/objects/levels.h"

const char *md_node_shutdown(const struct md_node *n)
{
	if (!n->description.leaving)
		return NULL;
	return n->status.state == MD_NODE_READY ? "is shutting down" : "has shut down";
}

/* Earlier levels have the text "UP READY" under the service's id. */
void md_reboot_add_count(struct md_reboot *r, const struct md_reboot_count *count, unsigned level)
{
	if (level >= MD_GATE_LEVEL) {
		*LIST_ADD(&r->counts) = *count;
		return;
	}

	CLEAN_FREE char *text = xasprintf("%" PRIu64 " %" PRIu64, count->up, count->ready);
	smap_set(&r->old_counts, count->service.s, text);
}

bool md_reboot_count(const struct md_reboot *r, size_t i, struct md_reboot_count *out)
{
	if (i < r->counts.n) {
		*out = r->counts.v[i];
		return true;
	}
	if (i >= r->old_counts.n)
		return false;

	char *rest;
	mesh_id_set(out->service.s, r->old_counts.v[i].key);
	out->up = strtoull(r->old_counts.v[i].value, &rest, 10);
	out->ready = strtoull(rest, NULL, 10);
	return true;
}

void md_reboot_clear_counts(struct md_reboot *r)
{
	sch_list_clear(&md_reboot_count_schema, &r->counts);
	smap_clear(&r->old_counts);
}
