/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/policy/bans.h"

#include <stdio.h>

#include "base/os/clock.h"
#include "control/model/objects/bans.h"
#include "dataplane/state/bans.h"

struct place {
	char text[BAN_TEXT_MAX];
	char list[MESH_ID_LEN + 1];
	size_t at; /* where the ban is in that list, or belongs */
	bool found;
};

static void list_id(unsigned i, char out[MESH_ID_LEN + 1])
{
	snprintf(out, MESH_ID_LEN + 1, "bans%021u", i % BAN_LISTS);
}

static void find(const struct store_tx *tx, const struct ban *b, struct place *p)
{
	ban_format(b, p->text);
	list_id(hash32(p->text, strlen(p->text)) >> 16, p->list);
	const struct md_bans *l = store_tx_get(tx, STORE_BANS, p->list);
	size_t n = l ? l->bans.n : 0;
	p->at = 0;
	for (size_t end = n; p->at < end;) {
		size_t middle = (p->at + end) / 2;
		if (strcmp(l->bans.v[middle].address, p->text) < 0)
			p->at = middle + 1;
		else
			end = middle;
	}
	p->found = p->at < n && streq(l->bans.v[p->at].address, p->text);
}

static size_t count(const struct store_tx *tx)
{
	size_t n = 0;
	for (unsigned i = 0; i < BAN_LISTS; i++) {
		char id[MESH_ID_LEN + 1];
		list_id(i, id);
		const struct md_bans *l = store_tx_get(tx, STORE_BANS, id);
		n += l ? l->bans.n : 0;
	}
	return n;
}

/* A list stays when it is empty: a change of an object that is there cannot collide with its creation. */
static void put(struct store_tx *tx, const struct place *p, int64_t until)
{
	struct md_bans *l = store_tx_edit(tx, STORE_BANS, p->list);
	if (!l)
		l = store_tx_create(tx, STORE_BANS, p->list);
	if (!p->found) {
		(void)LIST_ADD(&l->bans);
		memmove(&l->bans.v[p->at + 1], &l->bans.v[p->at], (l->bans.n - 1 - p->at) * sizeof(*l->bans.v));
		l->bans.v[p->at].address = xstrdup(p->text);
	}
	l->bans.v[p->at].until = until;
}

int bans_add(struct store_tx *tx, const struct str_list *addresses, int64_t until, struct mesh_err *err)
{
	size_t n = count(tx);
	/* Bans of one second end together, in one change. */
	until = (until + NS_PER_SEC - 1) / NS_PER_SEC * NS_PER_SEC;
	for (size_t i = 0; i < addresses->n; i++) {
		struct ban b;
		struct place p;
		int rc = ban_parse(addresses->v[i], &b, err);
		if (rc)
			return rc;
		find(tx, &b, &p);
		if (!p.found && ++n > BANS_MAX)
			return mesh_fail(err, MESH_E_EXHAUSTED, "a cluster holds %u bans: ban ranges, or remove some",
			                 BANS_MAX);
		put(tx, &p, until);
	}
	return 0;
}

int bans_remove(struct store_tx *tx, const struct str_list *addresses, struct str_list *missing, struct mesh_err *err)
{
	for (size_t i = 0; i < addresses->n; i++) {
		struct ban b;
		struct place p;
		int rc = ban_parse(addresses->v[i], &b, err);
		if (rc)
			return rc;
		find(tx, &b, &p);
		if (!p.found) {
			strs_add(missing, addresses->v[i]);
			continue;
		}
		struct md_bans *l = store_tx_edit(tx, STORE_BANS, p.list);
		free(l->bans.v[p.at].address);
		memmove(&l->bans.v[p.at], &l->bans.v[p.at + 1], (--l->bans.n - p.at) * sizeof(*l->bans.v));
	}
	return 0;
}

static bool is_over(const struct md_ban *b, int64_t now)
{
	return b->until && b->until <= now;
}

static void remove_ended(struct md_bans *l, int64_t now)
{
	size_t n = 0;
	for (size_t i = 0; i < l->bans.n; i++)
		if (is_over(&l->bans.v[i], now))
			free(l->bans.v[i].address);
		else
			l->bans.v[n++] = l->bans.v[i];
	l->bans.n = n;
}

int64_t bans_expire(struct store_tx *tx)
{
	int64_t now = store_tx_now(tx), next = INT64_MAX;
	STORE_EACH(store_tx_base(tx), STORE_BANS, struct md_bans, l) {
		bool any = false;
		LIST_EACH(&l->bans, const struct md_ban, b) {
			any |= is_over(b, now);
			if (b->until > now && b->until < next)
				next = b->until;
		}
		if (any)
			remove_ended(store_tx_edit(tx, STORE_BANS, l->meta.id), now);
	}
	return next;
}
