/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What doctor and why conclude from the nodes' reports of their pairs. */
#include "control/doctor/pairs.h"
#include "control/model/network/encryption.h"
#include "tests/support/why_world.h"

#define NODES 4
static struct md_cluster *cluster;
static struct md_node *node[NODES + 1]; /* from 1 on */

/* All nodes are in public subnets of their own, and have reported that all pairs are encrypted. */
static int begin(void **)
{
	setup(NULL);
	commit_tx(store, tx);
	tx = store_tx_new(store, NOW);
	cluster = store_tx_create(tx, STORE_CLUSTER, id('c', 1));
	cluster->level = MD_LEVEL_WITH_PAIRS;
	for (unsigned k = 1; k <= NODES; k++) {
		node[k] = k <= 2 ? store_tx_edit(tx, STORE_NODE, id('n', k))
		                 : store_tx_create(tx, STORE_NODE, id('n', k));
		struct md_node_description *d = &node[k]->description;
		node[k]->status.state = MD_NODE_READY;
		free(d->hostname);
		d->hostname = xasprintf("n%u", k);
		d->data_path_addr = xasprintf("198.51.%u.11", k);
		d->level = MD_LEVEL_WITH_PAIRS;
		d->pairs = (struct dp_pairs){ .turn = 1, .nodes = NODES - 1, .encrypted = NODES - 1 };
	}
	return 0;
}

static void reports(unsigned from, unsigned to, enum dp_pair_state state)
{
	struct dp_pairs *pairs = &node[from]->description.pairs;
	struct dp_pair_status *p = LIST_ADD(&pairs->listed);
	mesh_id_set(p->node.s, id('n', to));
	p->state = state;
	pairs->unsettled++;
	pairs->encrypted--;
}

static void both_report(unsigned a, unsigned b, enum dp_pair_state state)
{
	reports(a, b, state);
	reports(b, a, state);
}

/* Expects the findings as lines "severity node peer", and a part of their texts and remedies. Then it begins again. */
static void finds(const char *heads, const char *part)
{
	static const char *const severities[] = { "ok", "info", "warning", "error" };
	CLEAN_FINDINGS struct findings all = { 0 };
	CLEAN_BUF struct buf got = { 0 }, texts = { 0 };
	commit_tx(store, tx);
	tx = store_tx_new(store, NOW);

	pairs_find(store, NULL, 0, &all);
	LIST_EACH(&all, const struct finding, f) {
		buf_printf(&got, "%s %s %s\n", severities[f->severity], streq(f->name, "") ? "-" : f->name,
		           f->peer ?: "-");
		buf_printf(&texts, "%s | %s\n", f->text, f->mend);
	}
	assert_string_equal(buf_str(&got), heads);
	if (!strstr(buf_str(&texts), part))
		fail_msg("want \"%s\", got: %s", part, buf_str(&texts));
	teardown(NULL);
	begin(NULL);
}

static void a_pair_has_one_finding(void **)
{
	finds("", "");
	both_report(1, 2, DP_PAIR_CHANGING);
	finds("", "");
	both_report(3, 2, DP_PAIR_IN_CLEAR);
	finds("error n2 n3\n",
	      "let 4790/udp pass between the two, both ways, and 4793/udp for new keys; or give up the encryption");

	cluster->data_path_port = 5000;
	reports(2, 3, DP_PAIR_IN_CLEAR);
	reports(3, 2, DP_PAIR_SILENT);
	finds("error n2 n3\n", "none of it passes: no packet to UDP port 5001");

	both_report(1, 2, DP_PAIR_STILL_ENCRYPTED);
	finds("info n1 n2\n", "let 4789/udp pass between the two, both ways\n");
}

static void all_report(unsigned to, enum dp_pair_state state)
{
	for (unsigned k = 1; k <= NODES; k++)
		if (k != to)
			reports(k, to, state);
}

static void a_node_that_is_the_cause_has_one_finding(void **)
{
	for (unsigned k = 1; k < NODES; k++)
		both_report(k, 4, DP_PAIR_IN_CLEAR);
	finds("error n4 -\n",
	      "its traffic with n1, n2, n3 should be encrypted, but goes in clear: no packet to UDP port 4790");

	all_report(2, DP_PAIR_IN_CLEAR);
	node[2]->description.clear_why = xstrdup("the nft driver cannot");
	node[2]->description.data_plane = xstrdup("nft: as configured");
	finds("error n2 -\n", "(the nft driver cannot) | run meshd there with the eBPF driver");

	all_report(2, DP_PAIR_IN_CLEAR);
	node[2]->status = (struct md_node_status){ .state = MD_NODE_DISCONNECTED, .cause = CAUSE_MACHINE_ANSWERS };
	finds("error n2 -\n", "its daemon is stopped");

	for (unsigned k = 3; k <= 4; k++) {
		node[k]->description.level--;
		node[k]->description.pairs = (struct dp_pairs){ 0 };
		reports(1, k, DP_PAIR_IN_CLEAR);
	}
	finds("error n3 -\nerror n4 -\n",
	      "its traffic with n1, n3 should be encrypted, but goes in clear: it still runs meshd 0.5.0");
}

static void absent_nodes_and_old_reports_give_none(void **)
{
	all_report(2, DP_PAIR_SILENT);
	reports(2, 1, DP_PAIR_SILENT);
	node[2]->status.state = MD_NODE_DOWN;
	finds("", "");

	both_report(1, 2, DP_PAIR_IN_CLEAR);
	node[2]->joining = true;
	finds("", "");

	both_report(1, 2, DP_PAIR_IN_CLEAR);
	node[3]->description.level--;
	node[4]->description.level--;
	cluster->spec.encryption.mode = DP_ENCRYPT_NEVER;
	cluster->encrypt_changes++;
	finds("", "");
}

static void old_managers_matter_if_a_pair_would_switch(void **)
{
	cluster->level--;
	finds("error - -\n", "while a manager runs meshd 0.5.0");

	cluster->level--;
	cluster->spec.encryption.networks = true;
	finds("", "");

	cluster->level--;
	for (unsigned k = 1; k <= NODES; k++) {
		free(node[k]->description.data_path_addr);
		node[k]->description.data_path_addr = xasprintf("10.1.%u.11", k);
	}
	finds("", "");
}

/* The notices are made from the answer about the cluster. */
static void why_tells_of_a_silent_pair(void **)
{
	web = add_service(1, "web", "");
	add_task(web, MD_TASK_RUNNING, 90);
	both_report(1, 2, DP_PAIR_SILENT);
	struct why_silence *silence = LIST_ADD(&facts.silences);
	mesh_id_set(silence->from.s, id('n', 2));
	mesh_id_set(silence->to.s, id('n', 1));
	expect("web", "warning encrypt: nothing passes between web.1 on n1 and n2", "let 4790/udp pass");
	assert_int_equal(answer.findings.n, 1);
	assert_string_equal(answer.findings.v[0].root, "node n1");

	struct why_subject all;
	why_subject_all(store, &all);
	sch_clear(&why_answer_schema, &answer);
	why_assess(store, &all, &facts, NULL, NOW, &answer);
	why_subject_fini(&all);
	assert_int_equal(answer.findings.n, 2);
	assert_true(answer.findings.v[0].severity == FINDING_ERROR && !answer.findings.v[0].root);
	assert_true(starts_with(answer.findings.v[0].text, "n1 and n2: their traffic is encrypted, and none"));
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, begin, teardown)
	const struct CMUnitTest tests[] = {
		CASE(a_pair_has_one_finding),
		CASE(a_node_that_is_the_cause_has_one_finding),
		CASE(absent_nodes_and_old_reports_give_none),
		CASE(old_managers_matter_if_a_pair_would_switch),
		CASE(why_tells_of_a_silent_pair),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
