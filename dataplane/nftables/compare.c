/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/nftables/compare.h"

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <net/if.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

#include "base/os/log.h"
#include "dataplane/nftables/compile.h"

#define TRIES 4         /* a dump is torn when the ruleset changes meanwhile */
#define STAMP_TYPE 0x6d /* in a rule's user data; nft and iptables skip types that they do not know */
#define TABLE_ATTR 1    /* names the table in all kinds of messages */

void nft_stamp(struct nlmsghdr *rule, uint64_t hash)
{
	uint8_t data[2 + sizeof(hash)] = { STAMP_TYPE, sizeof(hash) };
	memcpy(data + 2, &hash, sizeof(hash));
	mnl_attr_put(rule, NFTA_RULE_USERDATA, sizeof(data), data);
}

uint64_t nft_stamp_of(const void *p, size_t n)
{
	uint64_t hash = 0;
	uint8_t data[2 + sizeof(hash)];
	if (nfnl_value(nfnl_find(p, n, NFTA_RULE_USERDATA), data, sizeof(data)) && data[0] == STAMP_TYPE)
		memcpy(&hash, data + 2, sizeof(hash));
	return hash;
}

/* ---- content ------------------------------------------------------------------------------------- */

void nft_content_clear(struct nft_content *c)
{
	map_fini(&c->facts);
	map_free_values(&c->rules);
	map_fini(&c->sets);
	c->exists = c->dormant = false;
}

/* The name in an attribute; NULL if it is ignored. */
static const char *counted(const struct nft_content *c, const struct nlattr *a)
{
	const char *name = nfnl_text(a);
	return name && c->ignored && map_has(c->ignored, name) ? NULL : name;
}

static void note(struct nft_content *c, const char *kind, const char *name, size_t place, uint64_t value)
{
	CLEAN_FREE char *fact = xasprintf("%s %s %zu %" PRIx64, kind, name, place, value);
	map_put(&c->facts, fact, c);
}

static uint64_t hash_element(const struct nlattr *e)
{
	const struct nlattr *data = nfnl_in(e, NFTA_SET_ELEM_DATA), *verdict = nfnl_in(data, NFTA_DATA_VERDICT);
	const struct nlattr *parts[] = { nfnl_in(nfnl_in(e, NFTA_SET_ELEM_KEY), NFTA_DATA_VALUE),
		                         nfnl_in(nfnl_in(e, NFTA_SET_ELEM_KEY_END), NFTA_DATA_VALUE),
		                         nfnl_in(data, NFTA_DATA_VALUE), nfnl_in(verdict, NFTA_VERDICT_CODE),
		                         nfnl_in(verdict, NFTA_VERDICT_CHAIN) };
	uint64_t hash = nfnl_number(nfnl_in(e, NFTA_SET_ELEM_FLAGS));
	for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
		uint64_t both[2] = { hash };
		if (parts[i])
			both[1] = hash64(mnl_attr_get_payload(parts[i]), mnl_attr_get_payload_len(parts[i]));
		hash = hash64(both, sizeof(both));
	}
	return hash;
}

static void take_elements(struct nft_content *c, const char *set, const struct nlattr *list)
{
	if (!set || !list || !map_has(&c->sets, set))
		return;
	const struct nlattr *a = mnl_attr_get_payload(list);
	for (int left = mnl_attr_get_payload_len(list); mnl_attr_ok(a, left);
	     left -= (int)MNL_ALIGN(a->nla_len), a = mnl_attr_next(a))
		note(c, "element", set, 0, hash_element(a));
}

void nft_content_take(void *content, int type, const void *p, size_t n)
{
	struct nft_content *c = content;
	const char *name = nfnl_text(nfnl_find(p, n, TABLE_ATTR));
	if (!name || !streq(name, c->name))
		return;
	if (type == NFT_MSG_DELTABLE) {
		nft_content_clear(c);
	} else if (type == NFT_MSG_NEWTABLE) {
		c->exists = true;
		c->dormant = nfnl_number(nfnl_find(p, n, NFTA_TABLE_FLAGS)) & NFT_TABLE_F_DORMANT;
	} else if (type == NFT_MSG_NEWCHAIN && (name = counted(c, nfnl_find(p, n, NFTA_CHAIN_NAME)))) {
		note(c, "chain", name, 0, nfnl_number(nfnl_find(p, n, NFTA_CHAIN_POLICY)));
	} else if (type == NFT_MSG_NEWRULE && (name = counted(c, nfnl_find(p, n, NFTA_RULE_CHAIN)))) {
		note(c, "rule", name, ++*MAP_ENSURE(&c->rules, name, size_t), nft_stamp_of(p, n));
	} else if (type == NFT_MSG_NEWSET && (name = counted(c, nfnl_find(p, n, NFTA_SET_NAME)))) {
		if (!(nfnl_number(nfnl_find(p, n, NFTA_SET_FLAGS)) &
		      (NFT_SET_ANONYMOUS | NFT_SET_EVAL | NFT_SET_TIMEOUT)))
			map_put(&c->sets, name, c);
	} else if (type == NFT_MSG_NEWSETELEM) {
		take_elements(c, nfnl_text(nfnl_find(p, n, NFTA_SET_ELEM_LIST_SET)),
		              nfnl_find(p, n, NFTA_SET_ELEM_LIST_ELEMENTS));
	}
}

/* tables: "FAMILY NAME" -> struct nft_content. */
static void take_request(struct map *tables, const struct nlmsghdr *h, const struct map *ignored)
{
	const struct nfgenmsg *head = mnl_nlmsg_get_payload(h);
	size_t n = mnl_nlmsg_get_payload_len(h) - sizeof(*head);
	const char *name = nfnl_text(nfnl_find(head + 1, n, TABLE_ATTR));
	if (!name)
		return;
	CLEAN_FREE char *key = xasprintf("%d %s", head->nfgen_family, name);
	struct nft_content *c = MAP_ENSURE(tables, key, struct nft_content);
	if (!c->name)
		*c = (struct nft_content){ head->nfgen_family, xstrdup(name), ignored };
	nft_content_take(c, NFNL_MSG_TYPE(h->nlmsg_type), head + 1, n);
}

/* ---- the kernel ---------------------------------------------------------------------------------- */

static int dump(struct nfnl *l, int type, const char *set, struct nft_content *out)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nlmsghdr *h = nfnl_request(l, buf, NFNL_SUBSYS_NFTABLES, type, NLM_F_DUMP);
	nfnl_family(h, out->family);
	mnl_attr_put_strz(h, TABLE_ATTR, out->name);
	if (set) {
		mnl_attr_put_strz(h, NFTA_SET_ELEM_LIST_SET, set);
		map_put(&out->sets, set, out);
	}
	int rc = nfnl_talk(l, h, nft_content_take, out);
	return rc == -ENOENT ? 0 : rc;
}

static int read_table(struct nfnl *l, const struct nft_content *want, struct nft_content *out)
{
	nft_content_clear(out);
	int rc = dump(l, NFT_MSG_GETTABLE, NULL, out);
	if (rc || !out->exists || !want->exists)
		return rc;
	MAP_FOREACH(&want->sets, e)
		if ((rc = dump(l, NFT_MSG_GETSETELEM, e->key, out)))
			return rc;
	rc = dump(l, NFT_MSG_GETCHAIN, NULL, out);
	return rc ? rc : dump(l, NFT_MSG_GETRULE, NULL, out);
}

static bool lacks(const struct nft_content *c, const struct nft_content *other)
{
	MAP_FOREACH(&other->facts, e)
		if (!map_has(&c->facts, e->key)) {
			log_debug("a table of ours differs table=%s at=\"%s\"", c->name, e->key);
			return true;
		}
	return other->exists && !c->exists;
}

/* A dump of a hash table that the kernel resizes may miss elements, so a difference has to show twice. */
static enum nft_likeness compare_table(struct nfnl *l, const struct nft_content *want)
{
	struct nft_content have = { want->family, want->name, want->ignored };
	int differed = 0;
	for (int i = 0; i < TRIES && differed < 2; i++) {
		if (read_table(l, want, &have))
			continue;
		if (!have.dormant && !lacks(&have, want) && !lacks(want, &have))
			break;
		differed++;
	}
	enum nft_likeness result = differed < 2 ? NFT_SAME : have.dormant ? NFT_DORMANT : NFT_DIFFERENT;
	nft_content_clear(&have);
	return result;
}

enum nft_likeness nft_compare(struct nfnl *l, const struct batch *wanted, const struct map *ignored)
{
	struct map tables = { 0 };
	enum nft_likeness worst = NFT_SAME;
	for (size_t at = 0; wanted->n && at <= wanted->last;) {
		const struct nlmsghdr *h = (const void *)(wanted->bytes.data + at);
		take_request(&tables, h, ignored);
		at += NLMSG_ALIGN(h->nlmsg_len);
	}
	MAP_FOREACH(&tables, e) {
		struct nft_content *want = e->value;
		enum nft_likeness one = compare_table(l, want);
		worst = one > worst ? one : worst;
		nft_content_clear(want);
		free(want->name);
	}
	map_free_values(&tables);
	return worst;
}

enum nft_likeness nft_compare_text(struct nfnl *l, const char *text, const struct map *ignored)
{
	struct compiler compiler = { .ifindex = if_nametoindex };
	struct compiled wanted = { 0 };
	enum nft_likeness result = NFT_DIFFERENT; /* the text may name a device that is gone */
	if (compile(&compiler, text, &wanted, NULL) == 0)
		result = nft_compare(l, &wanted.batch, ignored);
	compiled_fini(&wanted);
	compiler_fini(&compiler);
	return result;
}

bool nft_discard(struct nfnl *l, const char *family, const char *name)
{
	CLEAN_FREE char *text = xasprintf("delete table %s %s\n", family, name);
	return !nft_text_stands(l, text) && compile_once(l, text, NULL) == 0;
}
