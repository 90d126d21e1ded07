/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/addresses/contacts.h"

#define ECHO_MAX_NS (15 * NS_PER_SEC)

static void contact_free(struct contact *p)
{
	vec_fini(&p->entries);
	mesh_wipe(p->c.secret, sizeof(p->c.secret));
	free(p);
}

void contacts_fini(struct contacts *p)
{
	for (size_t i = 0; i < p->all.len; i++)
		contact_free(p->all.data[i]);
	vec_fini(&p->all);
}

static int by_name(const void *a, const void *b)
{
	uint32_t x = (*(struct contact *const *)a)->c.name, y = (*(struct contact *const *)b)->c.name;
	return x < y ? -1 : x > y;
}

struct contact *contacts_find(const struct contacts *p, uint32_t name)
{
	const struct contact like = { .c.name = name }, *key = &like;
	struct contact **found = p->all.len ? bsearch(&key, p->all.data, p->all.len, sizeof(key), by_name) : NULL;
	return found ? *found : NULL;
}

static struct contact *contact_from(const struct contacts *before, const struct contact_config *c)
{
	struct contact *p = XNEW(struct contact), *old = contacts_find(before, c->name);
	if (old && memcmp(old->c.secret, c->secret, sizeof(c->secret)) == 0) {
		*p = *old;
		memset(&old->entries, 0, sizeof(old->entries));
	} else {
		*p = (struct contact){ .c = *c, .due = true, .asks = true };
	}
	return p;
}

void contacts_set(struct contacts *p, const struct contact_config *v, size_t n)
{
	struct contacts before = *p;
	memset(&p->all, 0, sizeof(p->all));
	for (size_t i = 0; i < n; i++)
		if (v[i].name && v[i].name != p->self)
			vec_push(&p->all, contact_from(&before, &v[i]));
	if (p->all.len)
		qsort(p->all.data, p->all.len, sizeof(*p->all.data), by_name);
	contacts_fini(&before);
}

struct contact_entry *contact_entry(const struct contact *p, uint64_t address)
{
	for (size_t i = 0; i < p->entries.len; i++)
		if (p->entries.data[i].is.address == address)
			return &p->entries.data[i];
	return NULL;
}

bool contact_is_fresh(const struct contact *p, int64_t now)
{
	return p->heard_at && !p->silent_at && now - p->heard_at < CONTACTS_FRESH_NS;
}

bool contact_is_suspected(const struct contact *p, int64_t now)
{
	return p->silent_at && now - p->silent_at < LIVENESS_LOST_NS;
}

/* ---- what arrives -------------------------------------------------------------------------------- */

/* True: the node has taken or released an address. */
static bool take_entries(struct contact *p, const struct heartbeat *h)
{
	bool moved = false, watched = false;
	for (size_t i = 0; i < h->n; i++) {
		const struct heartbeat_entry *is = &h->entries[i];
		const struct contact_entry *was = contact_entry(p, is->address);
		moved |= was ? was->is.holds != is->holds || was->is.term != is->term : is->term != 0;
		watched |= is->term || is->holds;
	}
	p->entries.len = 0;
	for (size_t i = 0; i < h->n; i++)
		vec_push(&p->entries, ((struct contact_entry){ .is = h->entries[i] }));
	if (!watched)
		liveness_rest(&p->l);
	p->watched = watched;
	return moved;
}

bool contacts_hear(struct contacts *all, const uint8_t *bytes, size_t n, int64_t now)
{
	struct heartbeat h;
	uint32_t from = heartbeat_sender(bytes, n, all->self);
	struct contact *p = from ? contacts_find(all, from) : NULL;
	if (!p || !heartbeat_is_signed(bytes, n, p->c.secret) || !heartbeat_decode(bytes, n, &h))
		return false;
	uint64_t age = all->offset + (uint64_t)all->stamped_at - h.echo;
	int64_t echo_at = age <= (uint64_t)ECHO_MAX_NS ? all->stamped_at - (int64_t)age : 0;
	/* A silent node is back only when it proves that it hears this one again. */
	if (echo_at <= 0 || now - echo_at > ECHO_MAX_NS || echo_at < p->silent_at) {
		p->stranger = h.stamp;
		p->due = p->asks = true;
		return false;
	}
	if (echo_at < p->echo_at || (echo_at == p->echo_at && (int64_t)(h.stamp - p->stamp) <= 0))
		return false;
	bool back = !contact_is_fresh(p, now);
	if (p->silent_at)
		liveness_rest(&p->l);
	p->silent_at = 0;
	p->heard_at = now;
	p->echo_at = echo_at;
	p->stamp = h.stamp;
	p->stranger = 0;
	p->due |= h.asks || back;
	return take_entries(p, &h) || back;
}

void contacts_answered(struct contacts *all, uint32_t name, int64_t rtt, int64_t now)
{
	struct contact *p = contacts_find(all, name);
	if (!p || !p->watched)
		return;
	liveness_heard(&p->l, now, rtt);
	/* Its machine may have started again, so what it holds is known only from its daemon. */
	if (p->silent_at)
		p->due = p->asks = true;
}

void contacts_paused(struct contacts *all, int64_t gap, int64_t now)
{
	for (size_t i = 0; i < all->all.len; i++) {
		struct contact *p = all->all.data[i];
		if (p->heard_at)
			p->heard_at = p->heard_at + gap < now ? p->heard_at + gap : now;
		p->due = p->asks = true;
	}
}

/* ---- what leaves --------------------------------------------------------------------------------- */

void contacts_tell(struct contacts *p)
{
	p->beat_at = 0;
}

void contacts_probe(struct contacts *all, const struct contacts_io *io, int64_t now)
{
	for (size_t i = 0; i < all->all.len; i++) {
		struct contact *p = all->all.data[i];
		if (!p->watched)
			continue;
		if (liveness_step(&p->l, now))
			liveness_sent(&p->l, now, io->probe(io->arg, &p->c));
		if (p->l.silent && !p->silent_at)
			p->silent_at = now;
	}
}

void contacts_send(struct contacts *all, struct heartbeat *own, const struct contacts_io *io, int64_t now)
{
	struct buf out = { 0 };
	bool round = now >= all->beat_at;
	if (round)
		all->beat_at = now + CONTACTS_BEAT_NS;
	all->stamped_at = now > all->stamped_at ? now : all->stamped_at + 1;
	own->from = all->self;
	own->stamp = all->offset + (uint64_t)all->stamped_at;
	for (size_t i = 0; i < all->all.len; i++) {
		struct contact *p = all->all.data[i];
		if (!round && !p->due)
			continue;
		own->to = p->c.name;
		own->echo = p->stranger ? p->stranger : p->stamp;
		own->asks = p->asks;
		p->due = p->asks = false;
		p->stranger = 0;
		buf_clear(&out);
		heartbeat_encode(own, p->c.secret, &out);
		io->send(io->arg, &p->c, out.data, out.len);
	}
	buf_fini(&out);
}

int64_t contacts_due(const struct contacts *all)
{
	int64_t at = all->beat_at;
	for (size_t i = 0; i < all->all.len; i++) {
		const struct contact *p = all->all.data[i];
		int64_t due = p->due ? 0 : p->watched ? liveness_due(&p->l) : INT64_MAX;
		at = due < at ? due : at;
	}
	return at;
}
