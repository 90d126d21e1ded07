/* SPDX-License-Identifier: GPL-2.0-or-later */
/* /_mesh/encryption: what the nodes have reported of the encryption between them. */
#include "control/api/mesh/encryption.h"

#include "base/core/mem.h"
#include "control/api/mesh/handlers.h"
#include "control/doctor/pairs.h"
#include "control/model/network/encryption.h"
#include "control/model/nodes/replace.h"

static const char *const state_keys[DP_PAIR_STATE_MAX] = {
	[DP_PAIR_CHANGING] = "Changing",
	[DP_PAIR_STILL_ENCRYPTED] = "StillEncrypted",
	[DP_PAIR_IN_CLEAR] = "InClear",
	[DP_PAIR_SILENT] = "Silent",
};

static void write_names(struct jw *w, const char *key, struct str_list *names)
{
	strs_sort(names);
	jw_kstrs(w, key, names);
}

static void write_unsettled(struct jw *w, const struct store *s, const struct dp_pairs *report)
{
	for (enum dp_pair_state state = 0; state < DP_PAIR_STATE_MAX; state++) {
		CLEAN_STRS struct str_list names = { 0 };
		LIST_EACH(&report->listed, const struct dp_pair_status, p)
			if (p->state == state && pairs_peer(s, p))
				strs_add(&names, md_node_name(pairs_peer(s, p)));
		write_names(w, state_keys[state], &names);
	}
}

static void write_counts(struct jw *w, const struct dp_pairs *report)
{
	jw_kint(w, "Total", report->nodes);
	jw_kint(w, "TotalEncrypted", report->encrypted);
	jw_kint(w, "Unlisted",
	        report->unsettled > report->listed.n ? (int64_t)(report->unsettled - report->listed.n) : 0);
}

static bool is_listed(const struct dp_pairs *report, const struct md_node *n)
{
	LIST_EACH(&report->listed, const struct dp_pair_status, p)
		if (streq(p->node.s, n->meta.id))
			return true;
	return false;
}

/* A report only counts the settled pairs, so they get names if its counts agree with the store. */
static void write_settled(struct jw *w, const struct store *s, const struct md_node *n, const struct dp_pairs *report)
{
	CLEAN_STRS struct str_list encrypted = { 0 }, plain = { 0 };
	STORE_EACH(s, STORE_NODE, struct md_node, other) {
		if (other == n || streq(md_node_data_path(other), "") || is_listed(report, other))
			continue;
		strs_add(md_pair_needs_encryption(store_cluster(s), n, other) ? &encrypted : &plain,
		         md_node_name(other));
	}

	if (encrypted.n != report->encrypted || report->unsettled != report->listed.n)
		return;
	write_names(w, "Encrypted", &encrypted);
	write_names(w, "Plain", &plain);
}

void encryption_write_pairs(struct jw *w, const struct store *s, const struct md_node *n)
{
	const struct dp_pairs *report = pairs_report(s, n);
	if (!report)
		return;

	jw_kopen(w, "Pairs", '{');
	write_counts(w, report);
	write_settled(w, s, n, report);
	write_unsettled(w, s, report);
	jw_close(w, '}');
}

/* Is the node up, and has yet to say how its pairs have ended? A node of 0.5.0 never does. */
static bool is_awaited(const struct store *s, const struct md_node *n)
{
	const struct dp_pairs *report = pairs_report(s, n);
	if (n->status.state != MD_NODE_READY || n->joining || n->description.leaving)
		return false;
	if (!report)
		return md_encrypt_setting(store_cluster(s)) && n->description.level >= MD_LEVEL_WITH_PAIRS;

	LIST_EACH(&report->listed, const struct dp_pair_status, p)
		if (p->state == DP_PAIR_CHANGING && pairs_peer(s, p))
			return true;
	return false;
}

static void write_nodes(struct jw *w, const struct store *s)
{
	CLEAN_STRS struct str_list awaited = { 0 };
	int64_t ends = 0; /* Each encrypted pair has two. */

	jw_kopen(w, "Nodes", '{');
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		const struct dp_pairs *report = pairs_report(s, n);
		if (is_awaited(s, n))
			strs_add(&awaited, md_node_name(n));
		if (!report)
			continue;

		ends += report->encrypted;
		jw_kopen(w, n->meta.id, '{');
		write_counts(w, report);
		write_unsettled(w, s, report);
		jw_close(w, '}');
	}
	jw_close(w, '}');

	jw_kint(w, "EncryptedPairs", ends / 2);
	write_names(w, "Awaited", &awaited);
}

void api_mesh_encryption(struct req *r)
{
	CLEAN_FINDINGS struct findings found = { 0 };
	struct jw w = jw_begin('{');
	jw_kstr(&w, "Mode", dp_encrypt_names.names[md_encrypt_setting(store_cluster(r->store))]);
	jw_kbool(&w, "Needed", pairs_any_needed(r->store));
	write_nodes(&w, r->store);

	pairs_find(r->store, NULL, 0, &found);
	jw_kopen(&w, "Findings", '[');
	LIST_EACH(&found, const struct finding, f)
		md_json_write(&w, &doctor_finding_schema, f);
	jw_close(&w, ']');
	req_reply_close(r, 200, &w);
}
