/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/copies/reports.h"

#include <limits.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "control/features/volumes/copies/generations.h"
#include "control/manager/store/size.h"
#include "control/model/objects/node.h"
#include "control/model/volumes/plugins.h"
#include "control/model/volumes/stamp.h"
#include "control/model/volumes/standby.h"

/* A transaction takes no further report after this many changed copies. A report is never split. */
#define CHANGES_MAX 1000
#define QUESTIONS_MAX 1024
#define NAME_LEN_MAX 255
#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"
#define SERVICES_MAX 256
#define GENERATION_MAX (1ull << 53)
#define SIZE_STEP (1 << 20)
#define REPORT_BYTES (4 << 20) /* A step keeps this much room for the volumes of one report. */
#define REMOVED_SERVICES_MAX 4 /* A copy keeps at most this many names of removed services. */

struct report {
	struct map volumes; /* This maps a name to its struct wire_volume. */
	struct map removed; /* The keys name the copies in use that the node has ceased to list during its session. */
	bool partial;
	uint64_t armed, frozen;
	bool former; /* The report is of an earlier session. */
	bool shrunk; /* The store may have copies on the node that the report does not list. */
	int64_t due; /* The report is compared with the store at this time, or at once if it is 0. */
};

/* A report whose node waits until it is stored. */
struct question {
	node_id node;
	uint64_t number;
};

struct volume_reports {
	struct map nodes; /* This maps a node id to its struct report. */
	int64_t due;      /* The earliest report is due at this time. */
	int64_t now;      /* volume_reports_store last ran at this time. */
	bool sweep;
	struct VEC(struct question) questions;
};

struct volume_reports *volume_reports_new(void)
{
	struct volume_reports *r = XNEW(struct volume_reports);
	r->sweep = true;
	return r;
}

static void report_free(struct report *p)
{
	if (!p)
		return;

	MAP_FOREACH(&p->volumes, e)
		sch_free(&wire_volume_schema, e->value);
	map_fini(&p->volumes);
	map_fini(&p->removed);
	free(p);
}

void volume_reports_free(struct volume_reports *r)
{
	map_fini_with(&r->nodes, report_free);
	vec_fini(&r->questions);
	free(r);
}

static bool is_name(const char *s)
{
	size_t n = s ? strlen(s) : 0;
	return n && n <= NAME_LEN_MAX && strspn(s, NAME_CHARS) == n;
}

static void add_names(struct str_list *to, const struct str_list *names, size_t max)
{
	for (size_t i = 0; i < names->n && i < max; i++)
		if (is_name(names->v[i]))
			strs_add_once(to, names->v[i]);
}

/* Duplicates what a node has reported of a volume, with all values and lists within their limits. */
static struct wire_volume *sanitized_dup(const struct wire_volume *said)
{
	struct wire_volume w = *said;
	w.size = MAX(w.size, -1);
	w.used = MAX(w.used, 0);
	w.every_ns = w.every_ns < NS_PER_SEC ? 0 : MIN(w.every_ns, MD_STANDBY_EVERY_MAX);
	w.taken_at = MAX(w.taken_at, 0);
	w.max_age_ns = MAX(w.max_age_ns, 0);
	if (w.driver && strlen(w.driver) > NAME_LEN_MAX)
		w.driver = NULL;
	if (w.moved_from && strlen(w.moved_from) >= PATH_MAX)
		w.moved_from = NULL;
	w.stamp.generation = MIN(w.stamp.generation, GENERATION_MAX);

	w.containers = w.stamp.services = (struct str_list){ 0 };
	w.passes = (struct md_passes){ 0 };
	struct wire_volume *kept = sch_dup(&wire_volume_schema, &w);
	md_passes_set(&kept->passes, &said->passes);
	add_names(&kept->containers, &said->containers, WIRE_VOLUME_CONTAINERS_MAX);
	add_names(&kept->stamp.services, &said->stamp.services, SERVICES_MAX);
	return kept;
}

/* A node lists a lost copy as missing, so one that leaves the list of a running daemon was removed by a command. */
static void note_removed(struct report *p, const struct report *last)
{
	MAP_FOREACH(&last->volumes, e) {
		const struct wire_volume *v = e->value;
		if (!map_has(&p->volumes, e->key) && v->stamp.role == COPY_CURRENT)
			map_put(&p->removed, e->key, p);
	}

	MAP_FOREACH(&last->removed, e)
		if (!map_has(&p->volumes, e->key) && p->removed.count < WIRE_VOLUMES_MAX)
			map_put(&p->removed, e->key, p);
}

void volume_reports_connected(struct volume_reports *r, const char *node)
{
	struct report *p = map_get(&r->nodes, node);
	if (p)
		p->former = true;
}

static struct report *report_new(const struct wire_volumes *report)
{
	struct report *p = XNEW(struct report);
	p->armed = MIN(report->armed, GENERATION_MAX);
	p->frozen = MIN(report->frozen, GENERATION_MAX);
	p->partial = report->partial || report->volumes.n > WIRE_VOLUMES_MAX;

	for (size_t i = 0; i < report->volumes.n && i < WIRE_VOLUMES_MAX; i++) {
		const struct wire_volume *w = &report->volumes.v[i];
		if (is_name(w->name))
			sch_free(&wire_volume_schema, map_put(&p->volumes, w->name, sanitized_dup(w)));
	}
	return p;
}

static bool may_have_shrunk(const struct report *p, const struct report *last)
{
	if (!last || last->shrunk || last->partial)
		return true;

	MAP_FOREACH(&last->volumes, e)
		if (!map_has(&p->volumes, e->key))
			return true;
	return false;
}

void volume_reports_put(struct volume_reports *r, const char *node, const struct wire_volumes *report)
{
	struct question q = { .number = report->number };
	mesh_id_set(q.node.s, node);
	if (q.number && r->questions.len < QUESTIONS_MAX)
		vec_push(&r->questions, q);

	struct report *p = report_new(report);
	struct report *last = map_put(&r->nodes, node, p);
	p->shrunk = may_have_shrunk(p, last);
	if (last && !last->former)
		note_removed(p, last);

	report_free(last);
	r->due = 0;
}

void volume_reports_confirm(struct volume_reports *r, void (*fn)(void *arg, const char *node, uint64_t number),
                            void *arg)
{
	for (size_t i = r->questions.len; i-- > 0;) {
		const struct question q = r->questions.data[i];
		const struct report *p = map_get(&r->nodes, q.node.s);
		bool pending = p && !p->due && r->due != INT64_MAX;
		if (pending)
			continue;

		vec_remove(&r->questions, i);
		fn(arg, q.node.s, q.number);
	}
}

void volume_reports_sweep(struct volume_reports *r)
{
	r->sweep = true;
	r->due = 0;
}

void volume_reports_again(struct volume_reports *r)
{
	MAP_FOREACH(&r->nodes, e)
		((struct report *)e->value)->due = 0;
	volume_reports_sweep(r);
}

bool volume_reports_pending(const struct volume_reports *r)
{
	return !r->due && (r->nodes.count || r->now);
}

/* ---- what a node lists ---- */

/* A single file binds its service once a task has written it. Until then it counts as shared. */
static bool is_shared(const struct wire_volume *w)
{
	return w->shared && !(w->file && w->written);
}

static bool same_passes(const struct md_volume_copy *c, const struct wire_volume *w)
{
	if (memcmp(&c->pass, &w->pass, sizeof(c->pass)) || c->passes.n != w->passes.n)
		return false;
	return !c->passes.n || !memcmp(c->passes.v, w->passes.v, c->passes.n * sizeof(*c->passes.v));
}

static bool kind_differs(const struct md_volume_copy *c, const struct wire_volume *w)
{
	return c->anonymous != w->anonymous || c->shared != is_shared(w) || !streq(c->driver, w->driver);
}

static bool standby_differs(const struct md_volume_copy *c, const struct wire_volume *w)
{
	if (c->every_ns != w->every_ns || c->max_age_ns != w->max_age_ns || c->failover != w->failover)
		return true;
	return c->taken_at != w->taken_at || !same_passes(c, w);
}

static bool folder_differs(const struct md_volume_copy *c, const struct wire_volume *w)
{
	return c->file != w->file || c->written != w->written || c->linked != w->linked ||
	       !streq(c->moved_from, w->moved_from);
}

/* Has the report a change that is stored at once? */
static bool is_urgent(const struct md_volume_copy *c, const struct wire_volume *w, const struct md_node *n)
{
	if (!c->reported || c->missing || c->created_at != w->created_at || c->on_disk != w->stamp.generation)
		return true;
	if (kind_differs(c, w) || standby_differs(c, w) || folder_differs(c, w))
		return true;

	/* A new container may block the drain of a service's volume. */
	bool new_container = c->services.n && w->containers.n > c->containers.n;
	bool filled = c->empty && !w->empty;
	bool renamed = !streq(c->hostname, n->description.hostname);
	bool first_measured = w->size >= 0 && (c->size < 0 || (!c->used && w->used));
	return new_container || filled || renamed || first_measured;
}

static int64_t size_change(const struct md_volume_copy *c, const struct wire_volume *w)
{
	if (w->size < 0)
		return 0;
	return MAX(llabs(w->size - c->size), llabs(w->used - c->used));
}

/* Returns when the report of a copy is to be stored, or INT64_MAX if it has nothing new. */
static int64_t store_time(const struct store_tx *tx, const struct wire_volume *w, const struct md_node *n)
{
	const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, w->name), n->meta.id);
	int64_t now = store_tx_now(tx);

	if (w->missing) {
		bool known = c && c->missing && n->volumes_known && c->deleted == w->deleted;
		return known ? INT64_MAX : now;
	}
	if (!c || is_urgent(c, w, n))
		return now;

	int64_t change = size_change(c, w);
	bool doubled = change >= SIZE_STEP && w->size / 2 >= c->size;
	if (doubled)
		return now;

	int64_t last = c->stored_at > now ? now - VOLUME_STORE_LATE : c->stored_at;
	bool resized = change >= SIZE_STEP && change >= c->size / 8;
	if (resized || c->empty != w->empty || !strs_same_set(&c->containers, &w->containers))
		return last + VOLUME_STORE_SOON;

	bool written = w->size >= 0 && w->written_at != c->written_at;
	if (change || written)
		return last + VOLUME_STORE_LATE;
	return INT64_MAX;
}

/*
 * A machine that has joined again is a new node with the volumes of the former one. Returns the former node's id, or
 * NULL.
 */
static const char *former_self(const struct store_tx *tx, const struct md_volume *v, const struct wire_volume *w,
                               const struct md_node *n)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		if (!c->reported || c->created_at != w->created_at || !streq(c->hostname, n->description.hostname))
			continue;

		const struct md_node *was = store_tx_get(tx, STORE_NODE, c->node.s);
		if (!was || (was->status.state != MD_NODE_READY && was->meta.created_at < n->meta.created_at))
			return c->node.s;
	}
	return NULL;
}

static void store_identity(struct md_volume *v, struct md_volume_copy *c, const struct wire_volume *w)
{
	v->unwritten &= !w->written;
	c->deleted = w->missing && w->deleted;
	if (w->missing) {
		c->written |= w->written;
		return;
	}

	c->accepts = false;
	c->file = w->file;
	c->written = w->written;
	c->linked = w->linked;
	str_set(&c->moved_from, w->moved_from);
}

static void store_standby(struct md_volume_copy *c, const struct wire_volume *w, int64_t now)
{
	if (c->taken_at != w->taken_at)
		c->seen_at = now;
	/* The event of a failover says how old the files are, so that stays until the switch. */
	if (!c->takeover || w->taken_at)
		c->taken_at = w->taken_at;

	c->every_ns = w->every_ns;
	c->max_age_ns = w->max_age_ns;
	c->failover = w->failover;
	c->pass = w->pass;
	md_passes_set(&c->passes, &w->passes);
}

/* label has the form SERVICE.SLOT:TARGET. Any other is passed over. */
static void store_restored_user(struct md_volume *v, const char *label)
{
	const char *colon = strchr(label, ':');
	if (!colon || colon[1] != '/' || strlen(colon) >= PATH_MAX)
		return;

	CLEAN_FREE char *service = xasprintf("%.*s", (int)MIN(colon - label, NAME_LEN_MAX), label);
	char *dot = strrchr(service, '.');
	if (!dot)
		return;

	*dot = '\0';
	uint64_t slot = strtoull(dot + 1, NULL, 10);
	if (slot && is_name(service))
		*LIST_ADD(&v->users) =
			(struct md_volume_user){ .service = TAKE(service), .target = xstrdup(colon + 1), .slot = slot };
}

static void store_copy(struct store_tx *tx, const struct wire_volume *w, const struct md_node *n)
{
	struct md_volume *v = volume_edit(tx, w->name);
	bool is_forgotten = !v->copies.n && !v->users.n;
	if (is_forgotten && w->written_by && store_level(store_tx_base(tx)) >= STORE_LEVEL_DATA)
		store_restored_user(v, w->written_by);

	const char *former = md_volume_copy_on(v, n->meta.id) ? NULL : former_self(tx, v, w, n);
	if (former)
		mesh_id_set(volume_copy_edit(v, former)->node.s, n->meta.id);

	struct md_volume_copy *c = volume_copy_add(v, n);
	c->reported = true;
	c->empty = w->empty;
	c->missing = w->missing;
	c->unseen = w->missing && (c->unseen || !n->volumes_known);
	store_identity(v, c, w);
	if (w->missing) {
		volume_give_up_deleted(tx, w->name);
		return;
	}

	generations_merge(tx, v, c, w);
	store_standby(c, w, store_tx_now(tx));

	c->anonymous = w->anonymous;
	str_set(&c->driver, w->driver);
	c->shared = is_shared(w);
	c->stored_at = store_tx_now(tx);
	/* A daemon that has just started has measured nothing. */
	if (w->size >= 0) {
		c->size = w->size;
		c->used = w->used;
		c->written_at = w->written_at;
	}
	strs_clear(&c->containers);
	strs_add_all(&c->containers, &w->containers);
}

/* Returns how many copies it has changed. */
static size_t store_report(struct store_tx *tx, struct report *p, const char *node)
{
	int64_t now = store_tx_now(tx);
	size_t changed = 0;
	const struct md_node *n = store_tx_get(tx, STORE_NODE, node);

	p->due = INT64_MAX;
	MAP_FOREACH(&p->volumes, e) {
		const struct wire_volume *w = e->value;
		bool ends_with_task = w->anonymous && !w->written && !volume_get(tx, w->name);
		if (ends_with_task && !volume_kept_by_slot(store_tx_base(tx), w->name))
			continue;

		int64_t at = store_time(tx, w, n);
		if (at > now) {
			p->due = MIN(p->due, at);
			continue;
		}
		store_copy(tx, w, n);
		changed++;
	}

	if (!n->volumes_known) {
		struct md_node *e = store_tx_edit(tx, STORE_NODE, node);
		e->volumes_known = true;
		e->lost_manager = false;
	}

	if (n->fence.armed != p->armed || n->fence.frozen != p->frozen) {
		struct md_node *e = store_tx_edit(tx, STORE_NODE, node);
		e->fence.armed = p->armed;
		e->fence.frozen = p->frozen;
	}
	return changed;
}

/* ---- what a node does not list ---- */

/* Without the last record of a plugin's volume, a service that names no driver would get an empty local one. */
static bool keeps_driver(const struct store *s, const struct md_volume *v, const struct md_volume_copy *c)
{
	const struct md_node node = { .description.hostname = c->hostname };
	CLEAN_VEC struct volume_services users = { 0 };
	if (md_driver_is_plugin(c->driver) && v->copies.n == 1)
		volume_services(s, v->name, &node, &users);
	return users.len > 0;
}

/* p is the node's report, or NULL if that is not to be compared now. */
static bool is_gone(const struct store_tx *tx, const struct md_volume *v, const struct md_volume_copy *c,
                    const struct report *p)
{
	const struct store *s = store_tx_base(tx);
	if (!store_tx_get(tx, STORE_NODE, c->node.s))
		return !volume_is_bound(s, c) && !keeps_driver(s, v, c);

	if (!p || map_has(&p->volumes, v->name))
		return false;
	if (p->partial && (md_volume_copy_in_use(c) || c->role != COPY_CURRENT))
		return false;
	if (!c->on_disk && !c->missing && volume_user(s, v->name, c->node.s))
		return false;
	/* A task may end before its node has listed its new anonymous volume. */
	if (c->anonymous && !c->reported && v->users.n && store_get(s, STORE_SERVICE, v->users.v->id.s))
		return false;

	const struct md_node *n = store_tx_get(tx, STORE_NODE, c->node.s);
	bool lists_folders = n->volumes_known && v->path;
	if (folder_is_name(v->name) && !c->reported && c->services.n && !lists_folders)
		return false;

	/* A service may be bound to a node before the node has the volume. */
	return c->reported || (!volume_is_bound(s, c) && !c->refresh_ns);
}

/*
 * A binding ends only by a user's word. A disk that was set back does not list a later volume, and a restored store may name a
 * node that the volume has left. Only a node that has stamped a copy can tell its removal from its loss.
 */
static bool is_awaited(const struct store_tx *tx, const struct md_volume *v, const struct md_volume_copy *c,
                       const struct report *p)
{
	const struct store *s = store_tx_base(tx);
	if (!c->created_at || c->shared || c->accepts)
		return false;
	if (!c->on_disk)
		return volume_is_bound(s, c);

	bool removed_by_user = p && map_has(&p->removed, v->name);
	return volume_tied_service(s, v, c) && !removed_by_user;
}

/* The node has no description of the chosen folder. The services stay bound, and the node describes it anew. */
static void await_description(struct store_tx *tx, const char *volume, const char *node)
{
	struct md_volume *v = volume_edit(tx, volume);
	struct md_volume_copy *c = volume_copy_edit(v, node);

	c->reported = c->missing = c->unseen = c->deleted = c->accepts = false;
	c->created_at = 0;
	c->on_disk = 0;
	volume_restamp(tx, v, c);
}

static void drop_or_mark_missing(struct store_tx *tx, const struct md_volume *v, const struct md_volume_copy *c,
                                 const struct report *p)
{
	node_id node = c->node;
	if (c->accepts && volume_is_bound(store_tx_base(tx), c)) {
		await_description(tx, v->name, node.s);
	} else if (!is_awaited(tx, v, c, p)) {
		volume_copy_drop(tx, volume_edit(tx, v->name), node.s);
	} else if (!c->missing) {
		struct md_volume_copy *e = volume_copy_edit(volume_edit(tx, v->name), node.s);
		e->missing = true;
		e->empty = false;
	}
}

/* Services that are created under ever new names must not fill the list. The oldest names go first. */
static void trim_services(struct store_tx *tx, const char *volume, size_t copy)
{
	const struct store *s = store_tx_base(tx);
	const struct md_volume_copy *c = &volume_get(tx, volume)->copies.v[copy];
	size_t removed = c->services.n - volume_bound_services(s, c);
	if (removed <= REMOVED_SERVICES_MAX)
		return;

	struct str_list *names = &volume_edit(tx, volume)->copies.v[copy].services;
	size_t kept = 0;
	for (size_t i = 0; i < names->n; i++)
		if (removed > REMOVED_SERVICES_MAX && !store_by_name(s, STORE_SERVICE, names->v[i])) {
			free(names->v[i]);
			removed--;
		} else {
			names->v[kept++] = names->v[i];
		}
	names->n = kept;
}

/* compared maps the ids of nodes to their struct report. A sweep also looks at the copies on all other nodes. */
static void drop_gone(struct store_tx *tx, const struct map *compared, bool sweep)
{
	STORE_EACH(store_tx_base(tx), STORE_VOLUME, struct md_volume, stored) {
		const struct md_volume *v = store_tx_get(tx, STORE_VOLUME, stored->meta.id);
		if (!v)
			continue;
		/* Nodes were asked for this folder, and its task has gone since. */
		if (sweep && !v->copies.n && !v->forgotten && !volume_awaited(store_tx_base(tx), v->name)) {
			store_tx_delete(tx, STORE_VOLUME, stored->meta.id);
			continue;
		}

		if (sweep && v->path)
			volume_give_up_deleted(tx, stored->name);
		for (size_t i = v->copies.n; i-- > 0;) {
			/* An edit in the last round has replaced the volume in the transaction. */
			v = store_tx_get(tx, STORE_VOLUME, stored->meta.id);
			node_id node = v->copies.v[i].node;
			const struct report *p = map_get(compared, node.s);
			if ((p || sweep) && is_gone(tx, v, &v->copies.v[i], p))
				drop_or_mark_missing(tx, v, &v->copies.v[i], p);
			else if (sweep)
				trim_services(tx, stored->name, i);
		}
	}
}

int64_t volume_reports_store(struct volume_reports *r, struct store_tx *tx)
{
	int64_t now = store_tx_now(tx);
	if (now < r->now)
		volume_reports_again(r); /* The clock was set back. */
	r->now = now;

	if (r->due > now)
		return r->due;

	CLEAN_MAP struct map compared = { 0 };
	size_t changed = 0;
	r->due = INT64_MAX;
	MAP_FOREACH(&r->nodes, e) {
		struct report *p = e->value;
		if (!store_tx_get(tx, STORE_NODE, e->key)) {
			report_free(map_del(&r->nodes, e->key));
			continue;
		}

		if (p->due <= now && changed < CHANGES_MAX && store_tx_takes(tx, REPORT_BYTES))
			changed += store_report(tx, p, e->key);
		if (p->shrunk || r->sweep)
			map_put(&compared, e->key, p);
		p->shrunk = false;
		r->due = MIN(r->due, p->due);
	}

	if (compared.count || r->sweep)
		drop_gone(tx, &compared, r->sweep);
	r->sweep = false;
	return r->due ? r->due : now;
}
