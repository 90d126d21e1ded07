/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The commands of a transaction, and the tables, chains and counters that they name. */
#include "dataplane/nftables/compile_int.h"

#include <errno.h>
#include <net/if.h>
#include <stdatomic.h>
#include <linux/netfilter/nfnetlink_cttimeout.h>
#include <linux/netfilter_ipv4.h>

#include <libnftnl/chain.h>
#include <libnftnl/object.h>
#include <libnftnl/rule.h>
#include <libnftnl/table.h>

#define QUOTED_MAX 200 /* of a line in an error */

static atomic_uint commits;

void compiler_fini(struct compiler *c)
{
	MAP_FOREACH(&c->sets, e)
		free(e->value);
	map_fini(&c->sets);
}

void compiled_fini(struct compiled *c)
{
	batch_fini(&c->batch);
	vec_fini(&c->lines);
}

/* ---- objects ------------------------------------------------------------------------------------- */

struct keyword {
	const char *word;
	int number;
};

/* all ends with NULL. False: none of them comes next. */
static bool scan_keyword(struct parser *p, const struct keyword *all, int *out)
{
	for (; all->word; all++)
		if (scan_take(p, all->word)) {
			*out = all->number;
			return true;
		}
	return false;
}

/* "FAMILY NAME" */
static void scan_table(struct parser *p)
{
	static const struct keyword families[] = {
		{ "ip", NFPROTO_IPV4 }, { "ip6", NFPROTO_IPV6 }, { "netdev", NFPROTO_NETDEV }, { NULL }
	};
	if (!scan_keyword(p, families, &p->family))
		scan_fail(p, "a family");
	p->table = scan_name(p);
}

static void put_table(struct parser *p, int type, int flags)
{
	struct nftnl_table *t = compile_allocated(nftnl_table_alloc());
	nftnl_table_set_str(t, NFTNL_TABLE_NAME, p->table.s);
	if (scan_take(p, "{ flags owner ; }"))
		nftnl_table_set_u32(t, NFTNL_TABLE_FLAGS, NFT_TABLE_F_OWNER);
	nftnl_table_nlmsg_build_payload(compile_message(p, type, flags), t);
	nftnl_table_free(t);
}

static int scan_priority(struct parser *p)
{
	static const struct keyword names[] = { { "raw", NF_IP_PRI_RAW },
		                                { "mangle", NF_IP_PRI_MANGLE },
		                                { "dstnat", NF_IP_PRI_NAT_DST },
		                                { "srcnat", NF_IP_PRI_NAT_SRC },
		                                { NULL } };
	int priority;
	char *end;
	if (scan_keyword(p, names, &priority))
		return priority;
	struct word w = scan_word(p);
	priority = (int)strtol(w.s, &end, 10);
	if (*end || end == w.s)
		scan_fail(p, "a priority");
	return priority;
}

/* "TYPE hook HOOK [device NAME] priority PRIORITY; policy accept;" */
static void scan_hook(struct parser *p, struct nftnl_chain *c)
{
	static const struct keyword hooks[] = { { "prerouting", NF_INET_PRE_ROUTING },
		                                { "input", NF_INET_LOCAL_IN },
		                                { "forward", NF_INET_FORWARD },
		                                { "output", NF_INET_LOCAL_OUT },
		                                { "postrouting", NF_INET_POST_ROUTING },
		                                { "ingress", NF_NETDEV_INGRESS },
		                                { NULL } };
	int hook = 0;
	nftnl_chain_set_str(c, NFTNL_CHAIN_TYPE, scan_name(p).s);
	scan_need(p, "hook");
	if (!scan_keyword(p, hooks, &hook))
		scan_fail(p, "a hook");
	nftnl_chain_set_u32(c, NFTNL_CHAIN_HOOKNUM, (uint32_t)hook);
	if (scan_take(p, "device"))
		nftnl_chain_set_str(c, NFTNL_CHAIN_DEV, scan_name(p).s);
	scan_need(p, "priority");
	nftnl_chain_set_s32(c, NFTNL_CHAIN_PRIO, scan_priority(p));
	scan_need(p, "; policy accept ;");
	nftnl_chain_set_u32(c, NFTNL_CHAIN_POLICY, NF_ACCEPT);
}

static void put_chain(struct parser *p, int type)
{
	struct nftnl_chain *c = compile_allocated(nftnl_chain_alloc());
	nftnl_chain_set_str(c, NFTNL_CHAIN_TABLE, p->table.s);
	nftnl_chain_set_str(c, NFTNL_CHAIN_NAME, scan_name(p).s);
	if (scan_take(p, "{ \n type"))
		scan_hook(p, c);
	nftnl_chain_nlmsg_build_payload(compile_message(p, type, type == NFT_MSG_NEWCHAIN ? NLM_F_CREATE : 0), c);
	nftnl_chain_free(c);
}

static uint64_t scan_count(struct parser *p, const char *name)
{
	char *end;
	scan_need(p, name);
	uint64_t n = strtoull(p->word.s, &end, 10);
	if (end == p->word.s || *end)
		scan_fail(p, "a number");
	(void)scan_word(p);
	return n;
}

/* "NAME", "NAME { }" or "NAME { packets NUMBER bytes NUMBER }" */
static void put_counter(struct parser *p, int type)
{
	struct nftnl_obj *o = compile_allocated(nftnl_obj_alloc());
	nftnl_obj_set_str(o, NFTNL_OBJ_TABLE, p->table.s);
	nftnl_obj_set_str(o, NFTNL_OBJ_NAME, scan_name(p).s);
	nftnl_obj_set_u32(o, NFTNL_OBJ_TYPE, NFT_OBJECT_COUNTER);
	if (scan_take(p, "{") && !scan_take(p, "}")) {
		nftnl_obj_set_u64(o, NFTNL_OBJ_CTR_PKTS, scan_count(p, "packets"));
		nftnl_obj_set_u64(o, NFTNL_OBJ_CTR_BYTES, scan_count(p, "bytes"));
		scan_need(p, "}");
	}
	nftnl_obj_nlmsg_build_payload(compile_message(p, type, type == NFT_MSG_NEWOBJ ? NLM_F_CREATE : 0), o);
	nftnl_obj_free(o);
}

/* "NAME { protocol tcp; policy = { syn_sent : SECONDS }; }", or the same with udp and unreplied */
static void put_timeout(struct parser *p)
{
	struct word name = scan_name(p);
	bool udp = scan_take(p, "{ protocol udp ; policy = { unreplied :");
	if (!udp)
		scan_need(p, "{ protocol tcp ; policy = { syn_sent :");
	uint32_t seconds = scan_number(p);
	scan_need(p, "} ; }");
	struct nlmsghdr *h = compile_message(p, NFT_MSG_NEWOBJ, NLM_F_CREATE);
	mnl_attr_put_strz(h, NFTA_OBJ_TABLE, p->table.s);
	mnl_attr_put_strz(h, NFTA_OBJ_NAME, name.s);
	mnl_attr_put_u32(h, NFTA_OBJ_TYPE, htonl(NFT_OBJECT_CT_TIMEOUT));
	struct nlattr *data = mnl_attr_nest_start(h, NFTA_OBJ_DATA);
	mnl_attr_put_u16(h, NFTA_CT_TIMEOUT_L3PROTO, htons((uint16_t)p->family));
	mnl_attr_put_u8(h, NFTA_CT_TIMEOUT_L4PROTO, udp ? IPPROTO_UDP : IPPROTO_TCP);
	struct nlattr *policy = mnl_attr_nest_start(h, NFTA_CT_TIMEOUT_DATA);
	mnl_attr_put_u32(h, udp ? CTA_TIMEOUT_UDP_UNREPLIED : CTA_TIMEOUT_TCP_SYN_SENT, htonl(seconds));
	mnl_attr_nest_end(h, policy);
	mnl_attr_nest_end(h, data);
}

/* Deletes the rule with this handle; 0: all rules of the chain, or without a chain those of the table. */
static void delete_rules(struct parser *p, const char *chain, uint64_t handle)
{
	struct nftnl_rule *r = compile_allocated(nftnl_rule_alloc());
	nftnl_rule_set_str(r, NFTNL_RULE_TABLE, p->table.s);
	if (chain)
		nftnl_rule_set_str(r, NFTNL_RULE_CHAIN, chain);
	if (handle)
		nftnl_rule_set_u64(r, NFTNL_RULE_HANDLE, handle);
	nftnl_rule_nlmsg_build_payload(compile_message(p, NFT_MSG_DELRULE, 0), r);
	nftnl_rule_free(r);
}

/* ---- a table in braces --------------------------------------------------------------------------- */

/* Goes past the line, or past the next one that has only a closing brace. */
static void skip(struct parser *p, const char *until)
{
	while (!p->code && !scan_take(p, until))
		if (!*scan_word(p).s)
			scan_fail(p, "more text");
}

static void declare(struct parser *p)
{
	if (scan_take(p, "set") || scan_take(p, "map")) {
		compile_set(p);
	} else if (scan_take(p, "counter")) {
		put_counter(p, NFT_MSG_NEWOBJ);
	} else if (scan_take(p, "ct timeout")) {
		put_timeout(p);
	} else {
		scan_need(p, "chain");
		put_chain(p, NFT_MSG_NEWCHAIN);
		skip(p, "\n }");
	}
	scan_need(p, "\n");
}

static void fill_chain(struct parser *p)
{
	struct word chain = scan_name(p);
	scan_need(p, "{ \n");
	if (scan_take(p, "type"))
		skip(p, "\n");
	while (!p->code && !scan_take(p, "}")) {
		compile_rule(p, chain.s, 0);
		scan_need(p, "\n");
	}
}

/* The text is read twice, because a rule may jump to a chain that comes after it. */
static void table_block(struct parser *p)
{
	scan_table(p);
	put_table(p, NFT_MSG_NEWTABLE, NLM_F_CREATE);
	scan_need(p, "{ \n");
	struct parser first = *p;
	while (!first.code && !scan_at(&first, "}"))
		declare(&first);
	p->set_id = first.set_id;
	p->code = first.code;
	while (!p->code && !scan_take(p, "}")) {
		if (scan_take(p, "chain"))
			fill_chain(p);
		skip(p, "\n");
	}
}

/* ---- commands ------------------------------------------------------------------------------------ */

/* Goes past these words and the table after them, if they come next. */
static bool is_command(struct parser *p, const char *words)
{
	if (!scan_take(p, words))
		return false;
	scan_table(p);
	return true;
}

/* "handle NUMBER" */
static uint64_t scan_handle(struct parser *p)
{
	uint64_t handle = scan_count(p, "handle");
	if (!handle)
		scan_fail(p, "a handle");
	return handle;
}

static void insert_rule(struct parser *p)
{
	struct word chain = scan_name(p);
	compile_rule(p, chain.s, scan_handle(p));
}

static void delete_rule(struct parser *p)
{
	struct word chain = scan_name(p);
	delete_rules(p, chain.s, scan_handle(p));
}

static void command(struct parser *p)
{
	if (scan_take(p, "table"))
		table_block(p);
	else if (is_command(p, "add element"))
		compile_elements(p, NFT_MSG_NEWSETELEM);
	else if (is_command(p, "delete element"))
		compile_elements(p, NFT_MSG_DELSETELEM);
	else if (is_command(p, "add rule"))
		compile_rule(p, scan_name(p).s, 0);
	else if (is_command(p, "insert rule"))
		insert_rule(p);
	else if (is_command(p, "delete rule"))
		delete_rule(p);
	else if (is_command(p, "add chain"))
		put_chain(p, NFT_MSG_NEWCHAIN);
	else if (is_command(p, "flush chain"))
		delete_rules(p, scan_name(p).s, 0);
	else if (is_command(p, "delete chain"))
		put_chain(p, NFT_MSG_DELCHAIN);
	else if (is_command(p, "add counter"))
		put_counter(p, NFT_MSG_NEWOBJ);
	else if (is_command(p, "delete counter"))
		put_counter(p, NFT_MSG_DELOBJ);
	else if (is_command(p, "flush set") || is_command(p, "flush map"))
		compile_flush_set(p);
	else if (is_command(p, "delete set"))
		compile_delete_set(p);
	else if (is_command(p, "add table"))
		put_table(p, NFT_MSG_NEWTABLE, NLM_F_CREATE);
	else if (is_command(p, "create table"))
		put_table(p, NFT_MSG_NEWTABLE, NLM_F_CREATE | NLM_F_EXCL);
	else if (is_command(p, "flush table"))
		delete_rules(p, NULL, 0);
	else if (is_command(p, "delete table"))
		put_table(p, NFT_MSG_DELTABLE, 0);
	else
		scan_fail(p, "a command");
	scan_need(p, "\n");
}

int compile(struct compiler *c, const char *text, struct compiled *out, struct mesh_err *err)
{
	struct parser p = { .compiler = c, .out = out, .line = text, .rest = text, .err = err };
	(void)scan_word(&p); /* there is none before the first */
	while (!p.code && *p.word.s)
		command(&p);
	return p.code;
}

static int run_once(struct compiler *c, struct nfnl *l, const char *text, struct mesh_err *err)
{
	struct compiled out = { 0 };
	uint32_t refused = 0;
	int rc = compile(c, text, &out, err);
	if (!rc && (rc = batch_commit(&out.batch, l, &refused))) {
		const char *line = refused ? out.lines.data[refused - 1] : "the transaction";
		size_t n = strcspn(line, "\n");
		mesh_fail(err, rc, "nftables refuses %.*s", n < QUOTED_MAX ? (int)n : QUOTED_MAX, line);
	}
	commits += !rc;
	compiled_fini(&out);
	return rc;
}

/* The kernel changes the type of no set. One that nft(8) or an earlier release has made keeps its type and its elements. */
int compile_run(struct compiler *c, struct nfnl *l, const char *text, struct mesh_err *err)
{
	struct mesh_err first = { 0 };
	int rc = run_once(c, l, text, &first);
	if (rc == -EEXIST && strstr(text, "typeof")) {
		c->integer_keys = true;
		rc = run_once(c, l, text, err);
		c->integer_keys = false;
	} else if (rc && err) {
		*err = first;
	}
	return rc;
}

int compile_once(struct nfnl *l, const char *text, struct mesh_err *err)
{
	struct compiler c = { .ifindex = if_nametoindex };
	int rc = compile_run(&c, l, text, err);
	compiler_fini(&c);
	return rc;
}

uint32_t compile_commits(void)
{
	return commits;
}

int compile_here(const char *text, struct mesh_err *err)
{
	struct compiler c = { 0 };
	struct compiled out = { 0 };
	struct nfnl *nl;
	int rc = nfnl_open(&nl, err);
	if (rc)
		return rc;

	rc = compile(&c, text, &out, err) ?: batch_commit(&out.batch, nl, NULL);
	compiled_fini(&out);
	nfnl_close(nl);
	return rc;
}
