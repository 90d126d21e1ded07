/* SPDX-License-Identifier: GPL-2.0-or-later */
/* survey.h for nftables, which also has the rules of iptables-nft. */
#include <arpa/inet.h>
#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nf_tables_compat.h>
#include <linux/netfilter/nfnetlink.h>

#include "dataplane/dp.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/nftables/foreign.h"
#include "dataplane/parts/firewall/survey.h"

static bool is_text(const struct nlattr *a, const char *want)
{
	const char *text = nfnl_text(a);
	return text && streq(text, want);
}

static bool is_number(const struct nlattr *a, uint32_t want)
{
	uint32_t n;
	return nfnl_value(a, &n, sizeof(n)) && ntohl(n) == want;
}

/* ---- rules --------------------------------------------------------------------------------------- */

static void take_verdict(struct fw_rule *r, const struct nlattr *verdict)
{
	const struct nlattr *code = nfnl_in(verdict, NFTA_VERDICT_CODE);
	const char *chain = nfnl_text(nfnl_in(verdict, NFTA_VERDICT_CHAIN));
	if (is_number(code, NF_DROP)) {
		r->action = FW_REFUSE;
	} else if (r->action == FW_NOTHING && chain) {
		r->action = FW_JUMP;
		r->chain = xstrdup(chain);
	} else if (r->action == FW_NOTHING && is_number(code, NF_ACCEPT)) {
		r->action = FW_ACCEPT;
	}
}

/* The comparison after "meta oifname". A name without its zero byte is a prefix. */
static bool take_device(struct fw_rule *r, const struct nlattr *cmp)
{
	const struct nlattr *value = nfnl_in(nfnl_in(cmp, NFTA_CMP_DATA), NFTA_DATA_VALUE);
	size_t n = value ? mnl_attr_get_payload_len(value) : 0;
	if (!n || n > IFNAMSIZ || !is_number(nfnl_in(cmp, NFTA_CMP_OP), NFT_CMP_EQ))
		return false;
	const char *name = mnl_attr_get_payload(value);
	snprintf(r->out, sizeof(r->out), "%.*s%s", (int)n, name, memchr(name, 0, n) ? "" : "+");
	return true;
}

static void act(struct fw_rule *r, enum fw_action action)
{
	if (action != FW_NOTHING && r->action != FW_REFUSE)
		r->action = action;
}

static void take_expression(struct fw_rule *r, const char *name, const struct nlattr *data)
{
	const char *target = streq(name, "target") ? nfnl_text(nfnl_in(data, NFTA_TARGET_NAME)) : NULL;
	if (target) {
		act(r, fw_target_action(target));
	} else if (streq(name, "immediate")) {
		take_verdict(r, nfnl_in(nfnl_in(data, NFTA_IMMEDIATE_DATA), NFTA_DATA_VERDICT));
	} else if (streq(name, "log")) {
		act(r, FW_LOG);
	} else if (streq(name, "reject") || streq(name, "queue") || streq(name, "synproxy")) {
		act(r, FW_REFUSE);
	} else if (streq(name, "lookup") && is_number(nfnl_in(data, NFTA_LOOKUP_DREG), NFT_REG_VERDICT)) {
		act(r, FW_REFUSE); /* the verdicts of a map are not read */
		r->conditional = true;
	} else if (streq(name, "match") && is_text(nfnl_in(data, NFTA_MATCH_NAME), "comment")) {
		r->tagged |= fw_is_tag(nfnl_text(nfnl_in(data, NFTA_MATCH_INFO)));
	} else if (!streq(name, "counter")) {
		r->conditional = true;
	}
}

static void take_expressions(struct fw_rule *r, const struct nlattr *all)
{
	const struct nlattr *a = all ? mnl_attr_get_payload(all) : NULL;
	bool device = false; /* the expression before has loaded its name */
	for (int left = all ? mnl_attr_get_payload_len(all) : 0; a && mnl_attr_ok(a, left);
	     left -= (int)MNL_ALIGN(a->nla_len), a = mnl_attr_next(a)) {
		const char *name = nfnl_text(nfnl_in(a, NFTA_EXPR_NAME));
		const struct nlattr *data = nfnl_in(a, NFTA_EXPR_DATA);
		bool taken = !name || (device && streq(name, "cmp") && take_device(r, data));
		device = name && streq(name, "meta") && is_number(nfnl_in(data, NFTA_META_KEY), NFT_META_OIFNAME);
		if (!taken && !device)
			take_expression(r, name, data);
	}
}

/* nft keeps a comment in a rule's user data: the type 0, a length, and the text. */
static const char *comment_in(const struct nlattr *a)
{
	size_t n = a ? mnl_attr_get_payload_len(a) : 0;
	const char *data = a ? mnl_attr_get_payload(a) : NULL;
	return n > 2 && !data[0] && memchr(data + 2, 0, n - 2) ? data + 2 : NULL;
}

static void take_rule(struct fw_table *t, const void *p, size_t n)
{
	const char *chain = nfnl_text(nfnl_find(p, n, NFTA_RULE_CHAIN));
	struct fw_rule r = { 0 };
	if (!chain || !nfnl_value(nfnl_find(p, n, NFTA_RULE_HANDLE), &r.at, sizeof(r.at)))
		return;
	r.at = be64toh(r.at);
	r.tagged = fw_is_tag(comment_in(nfnl_find(p, n, NFTA_RULE_USERDATA)));
	take_expressions(&r, nfnl_find(p, n, NFTA_RULE_EXPRESSIONS));
	struct fw_chain *c = fw_chain_of(t, chain);
	vec_push(&c->rules, r);
}

/* ---- chains and tables --------------------------------------------------------------------------- */

static void take_chain(struct fw_table *t, int family, const void *p, size_t n)
{
	const char *name = nfnl_text(nfnl_find(p, n, NFTA_CHAIN_NAME));
	const struct nlattr *hook = nfnl_in(nfnl_find(p, n, NFTA_CHAIN_HOOK), NFTA_HOOK_HOOKNUM);
	if (!name)
		return;
	struct fw_chain *c = fw_chain_of(t, name);
	bool passed = family == NFPROTO_NETDEV
	                      ? is_number(hook, NF_NETDEV_INGRESS)
	                      : is_number(hook, NF_INET_INGRESS) || is_number(hook, NF_INET_PRE_ROUTING) ||
	                                is_number(hook, NF_INET_FORWARD);
	c->base = hook;
	c->hooked = passed && is_text(nfnl_find(p, n, NFTA_CHAIN_TYPE), "filter");
	c->drops = c->base && is_number(nfnl_find(p, n, NFTA_CHAIN_POLICY), NF_DROP);
}

static struct fw_table *table_of(struct fw_nft_reading *r, const char *name)
{
	for (size_t i = r->first; i < r->out->len; i++)
		if (streq(r->out->data[i]->name, name))
			return r->out->data[i];
	return fw_table_add(r->out, name,
	                    (r->family == NFPROTO_IPV6 ? 0 : FW_IPV4) | (r->family == NFPROTO_IPV4 ? 0 : FW_IPV6));
}

void fw_nft_take(void *arg, int type, const void *p, size_t n)
{
	struct fw_nft_reading *r = arg;
	const char *table = nfnl_text(nfnl_find(p, n, 1)); /* attribute 1 is the table, in both kinds */
	if (!table || fw_is_own_table(table, r->mark))
		return;
	if (type == NFT_MSG_NEWCHAIN)
		take_chain(table_of(r, table), r->family, p, n);
	else if (type == NFT_MSG_NEWRULE)
		take_rule(table_of(r, table), p, n);
}

/* table NULL: the chains; else that table's rules. */
static int dump(struct nfnl *l, struct fw_nft_reading *r, const char *table)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nlmsghdr *h =
		nfnl_request(l, buf, NFNL_SUBSYS_NFTABLES, table ? NFT_MSG_GETRULE : NFT_MSG_GETCHAIN, NLM_F_DUMP);
	nfnl_family(h, r->family);
	if (table && !mnl_attr_put_strz_check(h, sizeof(buf), NFTA_RULE_TABLE, table))
		return MESH_E_PROTOCOL;
	int rc = nfnl_talk(l, h, fw_nft_take, r);
	return rc == -ENOENT ? 0 : rc;
}

static bool matters(const struct fw_table *t)
{
	MAP_FOREACH(&t->chains, e)
		if (((const struct fw_chain *)e->value)->hooked)
			return true;
	return streq(t->name, SHARED_TABLE);
}

int fw_survey_nft(struct nfnl *l, const char *mark, bool all, struct fw_tables *out)
{
	static const int families[] = { NFPROTO_IPV4, NFPROTO_IPV6, NFPROTO_INET, NFPROTO_NETDEV };
	int rc = 0;
	for (size_t f = 0; f < ARRAY_SIZE(families) && !rc; f++) {
		struct fw_nft_reading r = { mark, families[f], out, out->len };
		rc = dump(l, &r, NULL);
		for (size_t i = r.first; i < out->len && !rc; i++)
			if (all || matters(out->data[i]))
				rc = dump(l, &r, out->data[i]->name);
	}
	return rc;
}

/* ---- our rules ----------------------------------------------------------------------------------- */

static void put_statements(struct buf *out, const struct fw_rule *r, const char *mark)
{
	if (r->tagged)
		buf_printf(out, "meta mark & 0x%x == 0x%x counter accept comment \"%s" FW_TAG "\"\n", DP_FORWARD_MASK,
		           DP_FORWARD_MARK, mark);
	else if (r->action == FW_JUMP)
		buf_printf(out, "oifname \"%.*s*\" jump %s\n", (int)strlen(r->out) - 1, r->out, r->chain);
	else
		buf_printf(out, "oifname \"%s\" accept\n", r->out);
}

int fw_step_apply_nft(struct nfnl *l, const struct fw_table *t, const struct fw_step *s, const char *mark,
                      struct mesh_err *err)
{
	const char *table = t->protocols == FW_IPV6 ? "ip6 " SHARED_TABLE : "ip " SHARED_TABLE;
	struct buf text = { 0 };
	/* iptables-nft makes a built-in chain only when that gets a rule. */
	if (!map_has(&t->chains, SHARED_CHAIN))
		buf_printf(&text,
		           "table %s {\nchain " SHARED_CHAIN
		           " {\n type filter hook forward priority 0; policy accept;\n}\n}\n",
		           table);
	if (s->kind == FW_DELETE)
		buf_printf(&text, "delete rule %s " SHARED_CHAIN " handle %" PRIu64 "\n", table, s->rule.at);
	else if (s->last)
		buf_printf(&text, "add rule %s " SHARED_CHAIN " ", table);
	else
		buf_printf(&text, "insert rule %s " SHARED_CHAIN " handle %" PRIu64 " ", table, s->rule.at);
	if (s->kind == FW_ADD)
		put_statements(&text, &s->rule, mark);
	int rc = compile_once(l, buf_str(&text), err);
	buf_fini(&text);
	return rc;
}
