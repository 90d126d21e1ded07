/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: tests of a volume's status. */
#pragma once

#include "control/features/volumes/moves/status.h"
#include "tests/sim/volume_copies/standbys.h"

static void make_manager(struct moves *x, int k, int reachability)
{
	EDIT_NODE(x, k, {
		n->manager = n->manager ?: XNEW(struct md_manager_status);
		n->manager->reachability = reachability;
	});
}

/* The doctor and the metric agree. From STATUS_BLOCKED on, a deploy warns in the same words. */
static void assert_status(struct moves *x, enum status_state state, const char *text)
{
	CLEAN_BUF struct buf metrics = { 0 };
	CLEAN_STRS struct str_list warnings = { 0 };
	CLEAN_FREE char *line = xasprintf("mesh_volume_status{volume=\"data\",status=\"%s\"} 1", status_names[state]);
	struct store_tx *tx = store_tx_new(x->w.s, x->w.now);
	volumes_feature.prom(x->w.s, x->w.now, &metrics);
	status_warn(tx, world_service(&x->w, "db"), &warnings);
	store_tx_free(tx);
	assert_that(x, doctor_says(x, text) && strstr(buf_str(&metrics), line));
	assert_that(x, state < STATUS_BLOCKED ? !warnings.n : warnings.n && strstr(warnings.v[0], text));
}

static void a_volume_says_whether_it_can_fail_over(void **)
{
	struct moves x;
	with_standby(&x, "manual");
	make_manager(&x, 0, MD_REACH_REACHABLE);
	assert_status(&x, STATUS_MANUAL, "the standby of volume data is");
	moves_close(&x);

	int standby = with_standby(&x, "auto");
	make_manager(&x, 0, MD_REACH_REACHABLE);
	assert_status(&x, STATUS_BLOCKED, "it cannot take over by itself: n0 is the only manager");
	make_manager(&x, 1, MD_REACH_REACHABLE);
	make_manager(&x, 2, MD_REACH_UNREACHABLE);
	assert_status(&x, STATUS_BLOCKED, "the managers lose their majority with n0");
	make_manager(&x, 2, MD_REACH_REACHABLE);
	EDIT_NODE(&x, standby, n->description.disk_free = 5e8);
	assert_status(&x, STATUS_AUTO, "and can take over by itself");
	for (int v = 0; v < 2; v++)
		WORLD_EDIT(&x.w, STORE_VOLUME, stored(&x, v)->meta.id, struct md_volume, e, {
			struct md_volume_copy *c = volume_copy_edit(e, x.nodes[0].id);
			c->size = c->used = 2e9;
		});
	assert_status(&x, STATUS_BLOCKED, "is too small");
	moves_close(&x);
}

static void a_deploy_warns_before_the_volume_exists(void **)
{
	CLEAN_STRS struct str_list warnings = { 0 };
	struct moves x;
	moves_open(&x, 1);
	moves_spread(&x);
	make_manager(&x, 0, MD_REACH_REACHABLE);
	add_service(&x, "anywhere", 0, .volumes = { "data" }, .failover = "auto");
	add_service(&x, "worker", 0, .volumes = { "logs" }, .failover = "auto", .constraint = "node.hostname!=n0");
	struct store_tx *tx = store_tx_new(x.w.s, x.w.now);
	status_warn(tx, world_service(&x.w, "anywhere"), &warnings);
	status_warn(tx, world_service(&x.w, "worker"), &warnings);
	store_tx_free(tx);
	assert_that(&x, warnings.n == 1 && strstr(warnings.v[0], "n0 is the only manager"));
	moves_close(&x);
}

static void a_restore_ends_a_freeze_unless_a_worker_may_have_taken_over(void **)
{
	for (int worker = 0; worker < 2; worker++) {
		CLEAN_BUF struct buf saved = { 0 };
		struct moves x;
		int standby = with_standby(&x, "auto");
		for (int k = 1; k < NODES; k++) {
			if (k != standby || !worker)
				make_manager(&x, k, MD_REACH_REACHABLE);
			power_off(&x, k);
		}
		back_up(&x, &saved);
		x.nodes[0].cut = true;
		run_s(&x, 8);
		assert_that(&x, !writes(&x, &x.nodes[0], 0));
		restore(&x, &saved);
		x.nodes[0].cut = false;
		for (int k = 1; k < NODES; k++)
			set_state(&x, k, MD_NODE_DISCONNECTED);
		run_s(&x, 2);
		assert_that(&x, writes(&x, &x.nodes[0], 0) == !worker);
		if (worker)
			assert_status(&x, STATUS_FROZEN, "has not said whether it has taken over");
		moves_close(&x);
	}
}
