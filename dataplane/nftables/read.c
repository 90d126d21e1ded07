/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/nftables/read.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <libmnl/libmnl.h>
#include <stdio.h>

#include "base/core/mem.h"
#include "dataplane/nftables/compare.h"

#define TRIES 4           /* of a dump during which the table changed */
#define SET_COUNT_ATTR 20 /* headers before Linux 6.16 lack NFTA_SET_COUNT */

void nft_found_fini(struct nft_found *f)
{
	MAP_FOREACH(&f->counters, e)
		free(e->value);
	MAP_FOREACH(&f->elems, e)
		free(e->value);
	MAP_FOREACH(&f->rules, e)
		free(e->value);
	map_fini(&f->chains);
	map_fini(&f->rules);
	map_fini(&f->counters);
	map_fini(&f->elems);
	map_fini(&f->devices);
}

static uint64_t u64_of(const struct nlattr *a)
{
	uint64_t v;
	return nfnl_value(a, &v, sizeof(v)) ? be64toh(v) : 0;
}

static struct nft_count *count_of(const struct nlattr *a)
{
	struct nft_count c = { .packets = u64_of(nfnl_in(a, NFTA_COUNTER_PACKETS)),
		               .bytes = u64_of(nfnl_in(a, NFTA_COUNTER_BYTES)) };
	return xmemdup(&c, sizeof(c));
}

/* ---- messages ------------------------------------------------------------------------------------ */

static void take_chain(const void *p, size_t n, struct nft_found *out)
{
	const char *name = nfnl_text(nfnl_find(p, n, NFTA_CHAIN_NAME));
	const char *device = nfnl_text(nfnl_in(nfnl_find(p, n, NFTA_CHAIN_HOOK), NFTA_HOOK_DEV));
	if (name)
		map_put(&out->chains, name, out);
	if (device)
		map_put(&out->devices, device, out);
}

static void take_rule(const void *p, size_t n, struct nft_found *out)
{
	const char *chain = nfnl_text(nfnl_find(p, n, NFTA_RULE_CHAIN));
	if (!chain)
		return;
	size_t *count = map_get(&out->rules, chain);
	if (!count)
		map_put(&out->rules, chain, count = XNEW(size_t));
	(*count)++;
	out->stamped |= nft_stamp_of(p, n) != 0;
}

static void take_counter(const void *p, size_t n, struct nft_found *out)
{
	const char *name = nfnl_text(nfnl_find(p, n, NFTA_OBJ_NAME));
	uint32_t type;
	if (name && nfnl_value(nfnl_find(p, n, NFTA_OBJ_TYPE), &type, sizeof(type)) &&
	    ntohl(type) == NFT_OBJECT_COUNTER)
		free(map_put(&out->counters, name, count_of(nfnl_find(p, n, NFTA_OBJ_DATA))));
}

static void take_elem(const char *set, const struct nlattr *e, struct nft_found *out)
{
	const struct nlattr *key = nfnl_in(nfnl_in(e, NFTA_SET_ELEM_KEY), NFTA_DATA_VALUE);
	const struct nlattr *expr = nfnl_in(e, NFTA_SET_ELEM_EXPR);
	const char *kind = nfnl_text(nfnl_in(expr, NFTA_EXPR_NAME));
	char ip[INET6_ADDRSTRLEN], name[NFT_SET_MAXNAMELEN + INET6_ADDRSTRLEN + 1];
	struct in6_addr addr;
	bool four = nfnl_value(key, &addr, sizeof(struct in_addr));
	if (!(four || nfnl_value(key, &addr, sizeof(addr))) || !kind || strcmp(kind, "counter") != 0)
		return;
	inet_ntop(four ? AF_INET : AF_INET6, &addr, ip, sizeof(ip));
	snprintf(name, sizeof(name), "%s\n%s", set, ip);
	free(map_put(&out->elems, name, count_of(nfnl_in(expr, NFTA_EXPR_DATA))));
}

static void take_entry(const struct nlattr *e, struct nft_entries *out)
{
	const struct nlattr *key = nfnl_in(nfnl_in(e, NFTA_SET_ELEM_KEY), NFTA_DATA_VALUE);
	const struct nlattr *data = nfnl_in(nfnl_in(e, NFTA_SET_ELEM_DATA), NFTA_DATA_VALUE);
	struct nft_entry entry;
	if (nfnl_value(key, entry.key, sizeof(entry.key)) && nfnl_value(data, &entry.mark, sizeof(entry.mark)))
		vec_push(out, entry);
}

static void take_elems(const void *p, size_t n, const struct nft_reading *r)
{
	const char *set = nfnl_text(nfnl_find(p, n, NFTA_SET_ELEM_LIST_SET));
	const struct nlattr *list = nfnl_find(p, n, NFTA_SET_ELEM_LIST_ELEMENTS);
	if (!set || !list)
		return;
	const struct nlattr *a = mnl_attr_get_payload(list);
	for (int left = mnl_attr_get_payload_len(list); mnl_attr_ok(a, left);
	     left -= (int)MNL_ALIGN(a->nla_len), a = mnl_attr_next(a))
		if (r->listed)
			listed_take(r->listed, a);
		else if (r->entries)
			take_entry(a, r->entries);
		else
			take_elem(set, a, r->out);
}

static void take_set(const void *p, size_t n, struct nft_found *out)
{
	uint32_t count;
	out->counted = nfnl_value(nfnl_find(p, n, SET_COUNT_ATTR), &count, sizeof(count));
	out->count = out->counted ? ntohl(count) : 0;
}

void nft_found_take(void *arg, int type, const void *p, size_t n)
{
	const struct nft_reading *r = arg;
	const char *table = nfnl_text(nfnl_find(p, n, 1)); /* attribute 1 is the table, in all kinds */
	if (!table || strcmp(table, r->table) != 0)
		return;
	if (type == NFT_MSG_NEWCHAIN)
		take_chain(p, n, r->out);
	else if (type == NFT_MSG_NEWRULE)
		take_rule(p, n, r->out);
	else if (type == NFT_MSG_NEWOBJ)
		take_counter(p, n, r->out);
	else if (type == NFT_MSG_NEWSETELEM)
		take_elems(p, n, r);
	else if (type == NFT_MSG_NEWSET)
		take_set(p, n, r->out);
}

/* ---- dumps --------------------------------------------------------------------------------------- */

static int dump_family(struct nfnl *l, int family, int type, const char *set, struct nft_reading *r)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	int rc = -EINTR;
	for (int i = 0; i < TRIES && rc == -EINTR; i++) {
		struct nlmsghdr *h = nfnl_request(l, buf, NFNL_SUBSYS_NFTABLES, type, NLM_F_DUMP);
		nfnl_family(h, family);
		mnl_attr_put_strz(h, 1, r->table);
		if (set)
			mnl_attr_put_strz(h, NFTA_SET_ELEM_LIST_SET, set);
		if (r->listed)
			listed_fini(r->listed);
		rc = nfnl_talk(l, h, nft_found_take, r);
	}
	return rc == -ENOENT ? 0 : rc;
}

static int dump(struct nfnl *l, bool six, int type, const char *table, const char *set, struct nft_found *out)
{
	return dump_family(l, six ? NFPROTO_IPV6 : NFPROTO_IPV4, type, set, &(struct nft_reading){ table, out });
}

int nft_read_chains(struct nfnl *l, bool six, const char *table, struct nft_found *out)
{
	return dump(l, six, NFT_MSG_GETCHAIN, table, NULL, out);
}

int nft_read_rules(struct nfnl *l, bool six, const char *table, struct nft_found *out)
{
	return dump(l, six, NFT_MSG_GETRULE, table, NULL, out);
}

int nft_read_counters(struct nfnl *l, bool six, const char *table, struct nft_found *out)
{
	return dump(l, six, NFT_MSG_GETOBJ, table, NULL, out);
}

int nft_read_elems(struct nfnl *l, bool six, const char *table, const char *set, struct nft_found *out)
{
	return dump(l, six, NFT_MSG_GETSETELEM, table, set, out);
}

int nft_read_netdev(struct nfnl *l, const char *table, struct nft_found *out)
{
	struct nft_reading r = { table, out };
	int rc = dump_family(l, NFPROTO_NETDEV, NFT_MSG_GETCHAIN, NULL, &r);
	return rc ? rc : dump_family(l, NFPROTO_NETDEV, NFT_MSG_GETRULE, NULL, &r);
}

int nft_read_netdev_counters(struct nfnl *l, const char *table, struct nft_found *out)
{
	return dump_family(l, NFPROTO_NETDEV, NFT_MSG_GETOBJ, NULL, &(struct nft_reading){ table, out });
}

int nft_read_listed(struct nfnl *l, bool six, const char *table, const char *set, const struct set_type *type,
                    struct map *elems)
{
	struct nft_found other = { 0 };
	struct listed listed = { .type = type };
	int rc = dump_family(l, six ? NFPROTO_IPV6 : NFPROTO_IPV4, NFT_MSG_GETSETELEM, set,
	                     &(struct nft_reading){ table, &other, &listed });
	if (!rc && !listed_format(&listed, set, elems))
		rc = MESH_E_PROTOCOL;
	listed_fini(&listed);
	nft_found_fini(&other);
	return rc;
}

static struct nlmsghdr *request_in(struct nfnl *l, void *buf, int type, int flags, bool six, const char *table)
{
	struct nlmsghdr *h = nfnl_request(l, buf, NFNL_SUBSYS_NFTABLES, type, flags);
	nfnl_family(h, six ? NFPROTO_IPV6 : NFPROTO_IPV4);
	mnl_attr_put_strz(h, 1, table);
	return h;
}

int nft_read_counter(struct nfnl *l, bool six, const char *table, const char *name, struct nft_found *out)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nlmsghdr *h = request_in(l, buf, NFT_MSG_GETOBJ, NLM_F_ACK, six, table);
	mnl_attr_put_strz(h, NFTA_OBJ_NAME, name);
	mnl_attr_put_u32(h, NFTA_OBJ_TYPE, htonl(NFT_OBJECT_COUNTER));
	int rc = nfnl_talk(l, h, nft_found_take, &(struct nft_reading){ table, out });
	return rc == -ENOENT ? 0 : rc;
}

int nft_count_elems(struct nfnl *l, bool six, const char *table, const char *set, uint32_t *out)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nft_found found = { 0 };
	struct nlmsghdr *h = request_in(l, buf, NFT_MSG_GETSET, NLM_F_ACK, six, table);
	mnl_attr_put_strz(h, NFTA_SET_NAME, set);
	int rc = nfnl_talk(l, h, nft_found_take, &(struct nft_reading){ table, &found });
	if (!rc && !found.counted)
		rc = -EOPNOTSUPP;
	*out = found.count;
	nft_found_fini(&found);
	return rc;
}

int nft_sample_entries(struct nfnl *l, bool six, const char *table, const char *map, struct nft_entries *out)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nft_found other = { 0 };
	struct nlmsghdr *h = request_in(l, buf, NFT_MSG_GETSETELEM, NLM_F_DUMP, six, table);
	mnl_attr_put_strz(h, NFTA_SET_ELEM_LIST_SET, map);
	int rc = nfnl_sample(h, nft_found_take, &(struct nft_reading){ table, &other, .entries = out });
	nft_found_fini(&other);
	return rc;
}
