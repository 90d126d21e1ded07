/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/store/store_impl.h"

#include <assert.h>

#include "base/core/mem.h"
#include "control/model/network/address.h"
#include "control/model/network/dns.h"
#include "control/model/network/vpn.h"
#include "control/model/objects/notices.h"
#include "control/model/stacks/follow.h"
#include "control/model/labels/labels.h"
#include "control/model/nodes/pool.h"
#include "control/model/stacks/release.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/bans.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/member.h"
#include "control/model/objects/network.h"
#include "control/model/objects/secret.h"
#include "control/model/volumes/backup.h"
#include "control/model/volumes/move.h"
#include "control/model/volumes/restore.h"
#include "control/model/volumes/volumes.h"

#define NAMING "naming"

static const struct {
	const char *name;
	const struct schema *schema;
} kinds[STORE_KIND_MAX] = {
	[STORE_CLUSTER] = { "cluster", &md_cluster_schema },
	[STORE_NODE] = { "node", &md_node_schema },
	[STORE_SERVICE] = { "service", &md_service_schema },
	[STORE_TASK] = { "task", &md_task_schema },
	[STORE_NETWORK] = { "network", &md_network_schema },
	[STORE_SECRET] = { "secret", &md_secret_schema },
	[STORE_CONFIG] = { "config", &md_config_schema },
	[STORE_BANS] = { "ban_list", &md_bans_schema },
	[STORE_VOLUME] = { "volume", &md_volume_schema },
	[STORE_MOVE] = { "move", &md_move_schema },
	[STORE_FORMER] = { "former_addresses", &md_former_schema },
	[STORE_ADDRESS] = { "address", &md_address_schema },
	[STORE_FOLLOW] = { "follow", &md_follow_schema },
	[STORE_RELEASE] = { "release", &md_release_schema },
	[STORE_PLAN] = { "release_plan", &md_release_plan_schema },
	[STORE_POOL] = { "pool", &md_pool_schema },
	[STORE_BACKUP] = { "backup", &md_backup_schema },
	[STORE_MEMBER] = { "member", &md_member_schema },
	[STORE_NOTICES] = { "notices", &md_notices_schema },
	[STORE_RESTORE] = { "restore", &md_restore_schema },
	[STORE_VPN] = { "vpn", &md_vpn_schema },
	[STORE_PEER] = { "peer", &md_peer_schema },
	[STORE_DNS] = { "dns", &md_dns_schema },
};

const char *store_kind_name(enum store_kind k)
{
	return kinds[k].name;
}

const struct schema *store_kind_schema(enum store_kind k)
{
	return kinds[k].schema;
}

/* ---- ordered lists ---- */

static void olist_fini(struct store_olist *l)
{
	free(l->v);
	free(l->seq);
	*l = (struct store_olist){ 0 };
}

static void olist_compact(struct store_olist *l)
{
	if (l->live == l->n)
		return;
	size_t out = 0;
	for (size_t i = 0; i < l->n; i++) {
		if (!l->v[i])
			continue;
		l->v[out] = l->v[i];
		l->seq[out++] = l->seq[i];
	}
	l->n = out;
}

static void olist_grow(struct store_olist *l)
{
	if (l->n < l->cap)
		return;
	if (l->live * 2 < l->n) {
		olist_compact(l);
		return;
	}
	l->cap = l->cap ? l->cap * 2 : 4;
	l->v = xrealloc(l->v, l->cap * sizeof(*l->v));
	l->seq = xrealloc(l->seq, l->cap * sizeof(*l->seq));
}

/* The first slot whose sequence number is at least seq. */
static size_t olist_at(const struct store_olist *l, uint64_t seq)
{
	size_t lo = 0, hi = l->n;
	while (lo < hi) {
		size_t mid = lo + (hi - lo) / 2;
		if (l->seq[mid] < seq)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

static void olist_put(struct store_olist *l, uint64_t seq, const void *obj)
{
	size_t i = olist_at(l, seq);
	if (i < l->n && l->seq[i] == seq) {
		l->live += !l->v[i];
		l->v[i] = obj;
		return;
	}
	olist_grow(l);
	i = olist_at(l, seq);
	memmove(&l->v[i + 1], &l->v[i], (l->n - i) * sizeof(*l->v));
	memmove(&l->seq[i + 1], &l->seq[i], (l->n - i) * sizeof(*l->seq));
	l->v[i] = obj;
	l->seq[i] = seq;
	l->n++;
	l->live++;
}

static void olist_del(struct store_olist *l, uint64_t seq)
{
	size_t i = olist_at(l, seq);
	if (i == l->n || l->seq[i] != seq || !l->v[i])
		return;
	l->v[i] = NULL;
	l->live--;
	while (l->n && !l->v[l->n - 1])
		l->n--;
}

/* Removing holes changes no result, so it is allowed on a const store. */
static struct store_list olist_view(const struct store_olist *l)
{
	if (!l)
		return (struct store_list){ 0 };
	olist_compact((struct store_olist *)l);
	return (struct store_list){ .v = l->v, .n = l->n };
}

/* ---- indexes: key -> list ---- */

static void index_fini(struct map *m)
{
	MAP_FOREACH(m, e) {
		olist_fini(e->value);
		free(e->value);
	}
	map_fini(m);
}

static void index_del(struct map *m, const char *key, uint64_t seq)
{
	struct store_olist *l = map_get(m, key);
	if (!l)
		return;
	olist_del(l, seq);
	if (l->live)
		return;
	map_del(m, key);
	olist_fini(l);
	free(l);
}

static void index_put(struct map *m, const char *key, uint64_t seq, const void *obj)
{
	struct store_olist *l = MAP_ENSURE(m, key, struct store_olist);
	olist_put(l, seq, obj);
}

/* Moves an object from its old key to its new one; NULL and "" are no keys. */
static void index_move(struct map *m, const char *old_key, const char *new_key, uint64_t seq, const void *obj)
{
	bool had = old_key && *old_key, has = new_key && *new_key;
	if (had && (!has || strcmp(old_key, new_key) != 0))
		index_del(m, old_key, seq);
	if (has)
		index_put(m, new_key, seq, obj);
}

const char *store_name_of(enum store_kind k, const void *obj)
{
	switch (k) {
	case STORE_CLUSTER:
		return ((const struct md_cluster *)obj)->spec.name;
	case STORE_NODE:
		return ((const struct md_node *)obj)->description.hostname;
	case STORE_SERVICE:
		return ((const struct md_service *)obj)->spec.name;
	case STORE_NETWORK:
		return ((const struct md_network *)obj)->spec.name;
	case STORE_SECRET:
		return ((const struct md_secret *)obj)->spec.name;
	case STORE_CONFIG:
		return ((const struct md_config *)obj)->spec.name;
	case STORE_VOLUME:
		return ((const struct md_volume *)obj)->name;
	case STORE_RELEASE:
		return ((const struct md_release *)obj)->name;
	case STORE_FOLLOW:
		return ((const struct md_follow *)obj)->stack;
	case STORE_POOL:
		return ((const struct md_pool *)obj)->spec.name;
	case STORE_ADDRESS:
		return ((const struct md_address *)obj)->addr;
	case STORE_PEER:
		return ((const struct md_peer *)obj)->name;
	default:
		return NULL;
	}
}

bool store_names_unique(enum store_kind k)
{
	return k != STORE_NODE && k != STORE_TASK;
}

static const char *mark_of(const struct md_service *svc)
{
	return svc && md_names_services(&svc->spec.labels) ? NAMING : NULL;
}

static const char *service_of(const struct md_member *m)
{
	return m ? m->service.s : NULL;
}

static void reindex(struct store *s, enum store_kind k, const void *old, const void *new, uint64_t seq)
{
	index_move(&s->tables[k].names, old ? store_name_of(k, old) : NULL, new ? store_name_of(k, new) : NULL, seq,
	           new);
	if (k == STORE_SERVICE)
		index_move(&s->tables[k].marked, mark_of(old), mark_of(new), seq, new);
	if (k == STORE_MEMBER)
		index_move(&s->tables[k].marked, service_of(old), service_of(new), seq, new);
	if (k != STORE_TASK)
		return;
	const struct md_task *a = old, *b = new;
	index_move(&s->tasks_of_service, a ? a->service.s : NULL, b ? b->service.s : NULL, seq, b);
	index_move(&s->tasks_of_node, a ? a->node.s : NULL, b ? b->node.s : NULL, seq, b);
}

/* ---- rows ---- */

struct md_meta *store_meta(void *obj)
{
	return obj;
}

struct store_row *store_row(const struct store *s, enum store_kind k, const char *id)
{
	return map_get(&s->tables[k].rows, id);
}

void *store_put(struct store *s, enum store_kind k, void *obj, size_t bytes)
{
	struct store_table *t = &s->tables[k];
	struct store_row *row = store_row(s, k, store_meta(obj)->id);
	if (!row) {
		row = XNEW(struct store_row);
		row->seq = ++s->next_seq;
		map_put(&t->rows, store_meta(obj)->id, row);
	}
	void *old = row->obj;
	s->bytes += bytes - row->bytes;
	row->bytes = bytes;
	row->obj = obj;
	olist_put(&t->all, row->seq, obj);
	reindex(s, k, old, obj, row->seq);
	return old;
}

void *store_remove(struct store *s, enum store_kind k, const char *id)
{
	struct store_table *t = &s->tables[k];
	struct store_row *row = map_del(&t->rows, id);
	void *old = row->obj;
	olist_del(&t->all, row->seq);
	reindex(s, k, old, NULL, row->seq);
	s->bytes -= row->bytes;
	free(row);
	return old;
}

struct store *store_new(void)
{
	return XNEW(struct store);
}

static void table_fini(struct store_table *t)
{
	map_free_values(&t->rows);
	index_fini(&t->names);
	index_fini(&t->marked);
	olist_fini(&t->all);
}

void store_free(struct store *s)
{
	if (!s)
		return;
	for (int k = 0; k < STORE_KIND_MAX; k++) {
		MAP_FOREACH(&s->tables[k].rows, e)
			sch_free(kinds[k].schema, ((struct store_row *)e->value)->obj);
		table_fini(&s->tables[k]);
	}
	index_fini(&s->tasks_of_service);
	index_fini(&s->tasks_of_node);
	vec_fini(&s->watchers);
	free(s);
}

size_t store_bytes(const struct store *s)
{
	return s->bytes;
}

/* ---- drafts ---- */

struct store *store_draft_new(const struct store *base)
{
	/* A reader of the draft would close the holes of a borrowed list without its owner's knowledge. */
	for (int k = 0; k < STORE_KIND_MAX; k++)
		(void)store_all(base, k);
	struct store *draft = xmemdup(base, sizeof(*base));
	for (int k = 0; k < STORE_KIND_MAX; k++)
		draft->tables[k].borrowed = true;
	return draft;
}

void store_draft_free(struct store *draft)
{
	for (int k = 0; k < STORE_KIND_MAX; k++)
		if (!draft->tables[k].borrowed)
			table_fini(&draft->tables[k]);
	free(draft);
}

static void own_table(struct store *draft, enum store_kind k)
{
	assert(k != STORE_TASK);
	if (!draft->tables[k].borrowed)
		return;
	struct store_list all = store_all(draft, k);
	draft->tables[k] = (struct store_table){ 0 };
	for (size_t i = 0; i < all.n; i++)
		store_put(draft, k, (void *)all.v[i], 0);
}

void store_draft_put(struct store *draft, enum store_kind k, const void *obj)
{
	own_table(draft, k);
	store_put(draft, k, (void *)obj, 0);
}

void store_draft_remove(struct store *draft, enum store_kind k, const char *id)
{
	own_table(draft, k);
	store_remove(draft, k, id);
}

/* ---- reading ---- */

const void *store_get(const struct store *s, enum store_kind k, const char *id)
{
	struct store_row *row = id ? store_row(s, k, id) : NULL;
	return row ? row->obj : NULL;
}

const char *store_node_name(const struct store *s, const char *id)
{
	const struct md_node *n = store_get(s, STORE_NODE, id);
	return n ? md_node_name(n) : id;
}

const struct store_olist *store_name_holders(const struct store *s, enum store_kind k, const char *name)
{
	return map_get(&s->tables[k].names, name);
}

/*
 * The node that a hostname means when several have it: the only one that is not absent. If all are absent and had the same
 * address, they are one machine that joined several times, and the last one is meant. Else NULL: ambiguous.
 */
static const void *node_meant(struct store_list l)
{
	const struct md_node *there = NULL, *last = l.v[l.n - 1];
	bool one_machine = true;
	for (size_t i = 0; i < l.n; i++) {
		const struct md_node *n = l.v[i];
		one_machine = one_machine && streq(n->status.addr, last->status.addr);
		if (md_node_absent(n))
			continue;
		if (there)
			return NULL;
		there = n;
	}
	return there ? there : one_machine ? last : NULL;
}

/* Returns how many objects have the name; *out: the one it means, or NULL. */
static size_t find_named(const struct store *s, enum store_kind k, const char *name, const void **out)
{
	struct store_list l = olist_view(name ? store_name_holders(s, k, name) : NULL);
	*out = l.n == 1 ? l.v[0] : l.n && k == STORE_NODE ? node_meant(l) : NULL;
	return l.n;
}

const void *store_by_name(const struct store *s, enum store_kind k, const char *name)
{
	const void *found;
	(void)find_named(s, k, name, &found);
	return found;
}

const char *store_node_ref(const struct store *s, const char *id, const char *hostname)
{
	const struct md_node *n = store_get(s, STORE_NODE, id);
	const char *name = n ? n->description.hostname : hostname;
	const void *meant;
	size_t namesakes = find_named(s, STORE_NODE, name, &meant);
	return name && (!namesakes || (n && meant == n)) ? name : id;
}

/* Does the stack's newest release have the service? It may not be created yet, or have been removed by hand. */
static bool stack_declares(const struct store *s, const char *stack, const char *service)
{
	const struct md_release *newest = NULL;
	STORE_EACH(s, STORE_RELEASE, struct md_release, r)
		if (streq(r->stack, stack) && (!newest || r->number > newest->number))
			newest = r;

	const struct md_release_step *step = newest ? md_release_step(newest, service) : NULL;
	return step && step->action != MD_ACTION_REMOVE;
}

const struct md_service *store_service_named(const struct store *s, const struct str_map *labels, const char *name)
{
	const struct md_service *other = store_by_name(s, STORE_SERVICE, name) ?: store_get(s, STORE_SERVICE, name);
	const char *stack = smap_get(labels, MD_LABEL_STACK);
	if (!stack)
		return other;

	CLEAN_FREE char *full = xasprintf("%s_%s", stack, name);
	const struct md_service *own = store_by_name(s, STORE_SERVICE, full);
	if (own || !other || stack_declares(s, stack, full))
		return own;
	return other;
}

bool store_splits_to(const struct store *s, const struct str_map *owner, const struct md_service *target)
{
	struct md_labels l;
	bool named = false, valid = !md_labels_parse(owner, &l, NULL);
	for (size_t i = 0; valid && i < l.split.n; i++)
		named |= store_service_named(s, owner, l.split.v[i].service) == target;
	for (size_t i = 0; valid && i < l.split_rules.part.n; i++)
		named |= store_service_named(s, owner, l.split_rules.part.v[i].service) == target;
	md_labels_fini(&l);
	return named;
}

static int ambiguous(enum store_kind k, const char *ref, size_t n, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_INVALID, "%s %s is ambiguous (%zu matches found)", kinds[k].name, ref, n);
}

int store_find(const struct store *s, enum store_kind k, const char *ref, const void **out, struct mesh_err *err)
{
	*out = NULL;
	if (!ref || !*ref)
		return mesh_fail(err, MESH_E_INVALID, "%s: empty name or id", kinds[k].name);
	*out = store_get(s, k, ref);
	if (*out)
		return 0;
	size_t named = find_named(s, k, ref, out);
	if (named)
		return *out ? 0 : ambiguous(k, ref, named, err);
	struct store_list all = store_all(s, k);
	size_t len = strlen(ref), hits = 0;
	const void *hit = NULL;
	for (size_t i = 0; i < all.n; i++) {
		const struct md_meta *m = all.v[i];
		if (strncmp(m->id, ref, len) == 0) {
			hit = m;
			hits++;
		}
	}
	if (hits > 1)
		return ambiguous(k, ref, hits, err);
	if (!hits)
		return mesh_fail(err, MESH_E_NOT_FOUND, "%s %s not found", kinds[k].name, ref);
	*out = hit;
	return 0;
}

size_t store_count(const struct store *s, enum store_kind k)
{
	return s->tables[k].all.live;
}

struct store_list store_all(const struct store *s, enum store_kind k)
{
	return olist_view(&s->tables[k].all);
}

const void *store_next(const struct store *s, enum store_kind k, uint64_t *nth)
{
	const struct store_olist *l = &s->tables[k].all;
	size_t i = olist_at(l, *nth + 1);
	while (i < l->n && !l->v[i])
		i++;
	if (i == l->n)
		return NULL;
	*nth = l->seq[i];
	return l->v[i];
}

struct store_list store_services_naming(const struct store *s)
{
	return olist_view(map_get(&s->tables[STORE_SERVICE].marked, NAMING));
}

struct store_list store_members_of_service(const struct store *s, const char *service)
{
	return olist_view(map_get(&s->tables[STORE_MEMBER].marked, service));
}

struct store_list store_tasks_of_service(const struct store *s, const char *service)
{
	return olist_view(map_get(&s->tasks_of_service, service));
}

struct store_list store_tasks_of_node(const struct store *s, const char *node)
{
	return olist_view(map_get(&s->tasks_of_node, node));
}

const struct md_cluster *store_cluster(const struct store *s)
{
	struct store_list l = store_all(s, STORE_CLUSTER);
	return l.n ? l.v[0] : NULL;
}

uint64_t store_index(const struct store *s)
{
	return s->index;
}
