/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/nftables/walk.h"

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/os/thread.h"
#include "dataplane/nftables/batch.h"

/* A piece ends at either limit. */
#define PIECE_ENTRIES 32768
#define PIECE_NS (500 * NS_PER_MS)

struct nft_walk {
	struct nfnl *nfnl;
	char *table;
	pthread_t thread;
	bool reading; /* the thread has not been joined, and owns the members below */
	atomic_bool stop;
	struct nfnl_answer answer;
	struct nft_entries piece;
	bool more;
};

static int family_of(const struct nft_map *map)
{
	return map->six ? NFPROTO_IPV6 : NFPROTO_IPV4;
}

static void put_names(struct nlmsghdr *h, const struct nft_map *map)
{
	mnl_attr_put_strz(h, NFTA_SET_ELEM_LIST_TABLE, map->table);
	mnl_attr_put_strz(h, NFTA_SET_ELEM_LIST_SET, map->name);
}

static void *read_piece(void *arg)
{
	struct nft_walk *w = arg;
	struct nft_found other = { 0 };
	struct nft_reading reading = { w->table, &other, .entries = &w->piece };
	int64_t until = clock_mono_ns() + PIECE_NS;

	w->answer.arg = &reading;
	do
		w->more = nfnl_receive(w->nfnl, &w->answer) == 1;
	while (w->more && !w->stop && w->piece.len < PIECE_ENTRIES && clock_mono_ns() < until);
	w->answer.arg = NULL;
	nft_found_fini(&other);
	return NULL;
}

void nft_walk_resume(struct nft_walk *w)
{
	w->more = false;
	w->reading = thread_start(&w->thread, read_piece, w) == 0;
}

int nft_walk_open(const struct nft_map *map, struct nft_walk **out)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nfnl *l = NULL;
	int rc = nfnl_open(&l, NULL);
	if (rc)
		return rc;

	struct nlmsghdr *h = nfnl_request(l, buf, NFNL_SUBSYS_NFTABLES, NFT_MSG_GETSETELEM, NLM_F_DUMP);
	nfnl_family(h, family_of(map));
	put_names(h, map);
	rc = nfnl_ask(l, h);
	if (rc) {
		nfnl_close(l);
		return rc;
	}

	struct nft_walk *w = XNEW(struct nft_walk);
	w->nfnl = l;
	w->table = xstrdup(map->table);
	w->answer =
		(struct nfnl_answer){ .subsystem = NFNL_SUBSYS_NFTABLES, .seq = h->nlmsg_seq, .fn = nft_found_take };
	nft_walk_resume(w);
	*out = w;
	return 0;
}

void nft_walk_close(struct nft_walk *w)
{
	if (!w)
		return;
	w->stop = true;
	if (w->reading)
		pthread_join(w->thread, NULL);
	nfnl_close(w->nfnl);
	vec_fini(&w->piece);
	free(w->table);
	free(w);
}

enum nft_piece nft_walk_take(struct nft_walk *w, struct nft_entries *out)
{
	if (w->reading && pthread_tryjoin_np(w->thread, NULL))
		return NFT_PIECE_PENDING;

	w->reading = false;
	*out = w->piece;
	w->piece = (struct nft_entries){ 0 };
	return w->more ? NFT_PIECE_MORE : NFT_PIECE_LAST;
}

int nft_delete_entries(struct nfnl *l, const struct nft_map *map, const struct nft_entry *v, size_t n)
{
	struct batch b = { 0 };
	struct nlmsghdr *h = batch_add(&b, family_of(map), NFT_MSG_DELSETELEM, 0);

	put_names(h, map);
	struct nlattr *list = mnl_attr_nest_start(h, NFTA_SET_ELEM_LIST_ELEMENTS);
	for (size_t i = 0; i < n; i++) {
		struct nlattr *element = mnl_attr_nest_start(h, NFTA_LIST_ELEM);
		struct nlattr *key = mnl_attr_nest_start(h, NFTA_SET_ELEM_KEY);
		mnl_attr_put(h, NFTA_DATA_VALUE, sizeof(v[i].key), v[i].key);
		mnl_attr_nest_end(h, key);
		mnl_attr_nest_end(h, element);
	}
	mnl_attr_nest_end(h, list);

	int rc = batch_commit(&b, l, NULL);
	batch_fini(&b);
	return rc;
}
