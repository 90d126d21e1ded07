/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What would be lost with the disks of nodes. */
#include "base/os/clock.h"
#include "control/agent/volume/survey.h"
#include "control/features/volumes/api/handlers.h"
#include "control/features/volumes/moves/loss.h"

#define NODES_MS 5000
#define MEASURE_NS (500 * NS_PER_MS)

static void write_losses(struct jw *w, const struct evidence *e, const struct md_node *n)
{
	CLEAN_LOSSES struct losses lost = { 0 };
	loss_of_node(e, n, &lost);

	jw_kopen(w, "Data", '[');
	VEC_EACH(&lost, const struct loss, l) {
		jw_open(w, '{');
		jw_kstr(w, "Type", loss_kind_names[l->kind]);
		jw_kstr(w, "Name", l->name ?: "");
		jw_kstr(w, "Reason", l->reason);
		jw_kint(w, "Size", l->size);
		jw_kbool(w, "Moves", l->moves);
		jw_close(w, '}');
	}
	jw_close(w, ']');
}

/* ---- by the cluster ---- */

static void answer_for_nodes(struct req *r, const struct store *s, const struct map *records)
{
	struct map disks = { 0 };
	struct evidence e = { .s = s, .disks = &disks };
	struct jw w = jw_begin('{');
	api_disks_init(&disks, records);
	req_query_all(r, "node", &e.going);

	jw_kopen(&w, "Nodes", '[');
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		if (e.going.n && !strs_has(&e.going, n->meta.id))
			continue;
		jw_open(&w, '{');
		jw_kstr(&w, "ID", n->meta.id);
		jw_kstr(&w, "Hostname", n->description.hostname);
		jw_kbool(&w, "Answered", map_has(&disks, n->meta.id));
		write_losses(&w, &e, n);
		jw_close(&w, '}');
	}
	jw_close(&w, ']');

	req_reply_close(r, 200, &w);
	strs_clear(&e.going);
	api_disks_fini(&disks);
}

void api_mesh_data(struct req *r)
{
	api_collect_then(r, NODES_MS, WIRE_VOLUMES_CALL, &(struct str_list){ 0 }, answer_for_nodes);
}

/* ---- by this node alone ---- */

static void on_surveyed(void *arg, const struct wire_volumes *found)
{
	CLEAN_REQ struct req *r = arg;
	if (!req_live(r))
		return;

	struct jw w = jw_begin('{');
	write_losses(&w, &(struct evidence){ .own = found }, NULL);
	req_reply_close(r, 200, &w);
}

void api_mesh_node_data(struct req *r)
{
	if (api_agent(r->api))
		agent_survey_volumes(api_agent(r->api), &(struct survey_spec){ MEASURE_NS }, on_surveyed, req_ref(r));
	else
		req_error(r, 501, "this node has no volumes");
}
