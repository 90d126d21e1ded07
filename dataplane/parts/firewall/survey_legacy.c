/* SPDX-License-Identifier: GPL-2.0-or-later */
/* survey.h for iptables-legacy. */
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <linux/netfilter.h>

#include "dataplane/dp.h"
#include "dataplane/nftables/foreign.h"
#include "dataplane/parts/firewall/survey.h"

static const char *const built_in[LEGACY_HOOKS] = { "PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING" };

struct offset_text {
	char s[24];
};
static struct offset_text offset_text(size_t at)
{
	struct offset_text t;
	snprintf(t.s, sizeof(t.s), "%zu", at);
	return t;
}

static bool begins_chain(const struct legacy_entry *e)
{
	return streq(e->target, "ERROR");
}

/* names: the offset of a chain's first rule -> its name. */
static struct fw_rule rule_of(const struct legacy_entry *e, size_t at, const struct map *names)
{
	struct fw_rule r = { .conditional = e->conditional, .tagged = fw_is_tag(e->comment), .at = at };
	memcpy(r.out, e->out, sizeof(r.out));
	if (*e->target)
		r.action = fw_target_action(e->target);
	else if (e->verdict == LEGACY_VERDICT(NF_ACCEPT))
		r.action = FW_ACCEPT;
	else if (e->verdict == LEGACY_VERDICT(NF_DROP) || e->verdict == LEGACY_VERDICT(NF_QUEUE))
		r.action = FW_REFUSE;
	else if (e->verdict >= 0 && (r.chain = xstrdup(map_get(names, offset_text((size_t)e->verdict).s))))
		r.action = FW_JUMP;
	return r;
}

/* The hook that has this offset; -1: none. */
static int hook_at(const struct legacy_table *t, const uint32_t offsets[LEGACY_HOOKS], size_t at)
{
	for (int h = 0; h < LEGACY_HOOKS; h++)
		if ((t->hooks >> h & 1) && offsets[h] == at)
			return h;
	return -1;
}

void fw_legacy_decode(const struct legacy_table *in, struct fw_tables *out)
{
	struct fw_table *t = fw_table_add(out, in->name, in->six ? FW_IPV6 : FW_IPV4);
	struct fw_chain *c = NULL;
	struct map names = { 0 };
	struct legacy_entry e;
	t->legacy = true;
	for (size_t at = 0; legacy_entry_get(in, at, &e); at = e.next)
		if (begins_chain(&e))
			map_put(&names, offset_text(e.next).s, xstrdup(e.chain));
	for (size_t at = 0; legacy_entry_get(in, at, &e); at = e.next) {
		int hook = hook_at(in, in->first, at);
		if (hook >= 0) {
			c = fw_chain_of(t, built_in[hook]);
			c->base = true;
			c->hooked = (hook == NF_INET_PRE_ROUTING || hook == NF_INET_FORWARD) && !streq(t->name, "nat");
		}
		if (begins_chain(&e))
			c = fw_chain_of(t, e.chain);
		else if (c && hook_at(in, in->last, at) >= 0)
			c->drops = e.verdict == LEGACY_VERDICT(NF_DROP);
		else if (c)
			vec_push(&c->rules, rule_of(&e, at, &names));
	}
	MAP_FOREACH(&names, n)
		free(n->value);
	map_fini(&names);
}

int fw_survey_legacy(bool all, struct fw_tables *out)
{
	static const char *const names[] = { "raw", "mangle", SHARED_TABLE, "security", "nat" };
	for (size_t i = 0; i < 2 * (ARRAY_SIZE(names) - !all); i++) {
		struct legacy_table t = { 0 };
		int rc = legacy_read(i % 2, names[i / 2], &t);
		if (rc && rc != -ENOENT)
			return rc;
		if (!rc)
			fw_legacy_decode(&t, out);
		legacy_table_fini(&t);
	}
	return 0;
}

static int apply(const struct legacy_table *in, const struct fw_table *t, const struct fw_step *s, const char *mark)
{
	if (s->kind != FW_ADD)
		return s->kind == FW_DELETE ? legacy_delete(in, s->rule.at) : 0;
	/* A chain has a rule at least: the one that returns. */
	const struct fw_chain *to = s->rule.chain ? map_get(&t->chains, s->rule.chain) : NULL;
	CLEAN_FREE char *tag = s->rule.tagged ? xasprintf("%s" FW_TAG, mark) : NULL;
	const struct legacy_rule rule = { s->rule.out, tag, DP_FORWARD_MARK, DP_FORWARD_MASK,
		                          to ? (int)to->rules.data[0].at : LEGACY_VERDICT(NF_ACCEPT) };
	return legacy_insert(in, s->last ? in->last[NF_INET_FORWARD] : s->rule.at, &rule);
}

int fw_step_apply_legacy(bool six, const struct fw_wanted *w, struct mesh_err *err)
{
	struct legacy_table in = { 0 };
	struct fw_tables all = { 0 };
	CLEAN_CLOSE int lock = legacy_lock();
	int rc = lock < 0 ? lock : legacy_read(six, SHARED_TABLE, &in);
	if (!rc) {
		fw_legacy_decode(&in, &all);
		struct fw_step step = fw_step_plan(all.data[0], w);
		rc = apply(&in, all.data[0], &step, w->mark);
	}
	fw_tables_fini(&all);
	legacy_table_fini(&in);
	return rc ? mesh_fail(err, rc, "chain " SHARED_CHAIN " of %s-legacy", six ? "ip6tables" : "iptables") : 0;
}
