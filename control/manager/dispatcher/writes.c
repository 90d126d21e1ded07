/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes what nodes have reported and acknowledged to the store. */

#include "control/manager/allocator/former.h"
#include "control/manager/dispatcher/dispatcher_int.h"
#include "control/manager/dispatcher/readiness.h"
#include "control/manager/feature/feature.h"
#include "control/manager/store/availability.h"
#include "control/manager/store/size.h"
#include "control/model/objects/service.h"
#include "control/model/wire/too_old.h"

/* A step writes this much of nodes, of statuses, and of acknowledgements, and one object more. The rest waits for the next. */
constexpr size_t WRITE_BYTES = 1 << 20;

/* Counts the nodes that the leader misses, and decides whether it suspects itself. */
static struct presence_now survey(struct disp *d, int64_t now)
{
	size_t nodes = 0, missed = 0, late = 0;
	MAP_FOREACH(&d->sessions, e) {
		const struct presence *p = &((const struct session *)e->value)->is;
		if (p->heard_at == PRESENCE_NEVER || p->stage == PRESENCE_DOWN || p->left || p->refused)
			continue;
		nodes++;
		missed += presence_missed(p, &d->config, now);
		late += presence_missed(p, &d->config, now + d->config.suspect_ns / 2);
	}
	enum doubt_state doubt = doubt_step(&d->doubt, &d->config, nodes, missed, now);
	d->doubts = doubt == DOUBT_LASTS;
	if (doubt == DOUBT_RELIEVED)
		MAP_FOREACH(&d->sessions, e) {
			struct presence *p = &((struct session *)e->value)->is;
			if (presence_missed(p, &d->config, now))
				presence_excuse(p, &d->config, now);
		}
	/* A leader that is cut off misses the nodes one by one, because their heartbeats are not in step. */
	bool doubts = d->doubts || (!d->doubt.until && late * 2 > nodes);
	return (struct presence_now){ .now = now, .heard = nodes - missed, .doubts = doubts, .patience = INT64_MAX };
}

/* Has the node a wanted task of a service? Lowers patience (nullable) to the shortest mesh.replace.after of them. */
static bool has_tasks(const struct disp *d, const struct session *s, int64_t *patience)
{
	struct store_list l = store_tasks_of_node(d->store, s->node.s);
	bool any = false;
	for (size_t i = 0; i < l.n && (patience || !any); i++) {
		const struct md_task *t = l.v[i];
		const struct md_service *svc =
			md_task_wanted(t) ? store_get(d->store, STORE_SERVICE, t->service.s) : NULL;
		int64_t after = svc && patience ? md_replace_after(&svc->spec.labels) : 0;
		any |= svc != NULL;
		if (after && after < *patience)
			*patience = after;
	}
	return any;
}

static bool has_unfinished_task(const struct disp *d, const struct session *s)
{
	struct store_list l = store_tasks_of_node(d->store, s->node.s);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (!ID_EMPTY(t->service) && !md_task_ended(t))
			return true;
	}
	return false;
}

/* A node that has never described itself has no level. */
static bool was_too_old(const struct md_node *n)
{
	return n->description.level && store_level_too_old(n->description.level);
}

/* Derives a node's state from its silence. Returns when to check again. */
static int64_t liveness(struct disp *d, struct session *s, struct presence_now in)
{
	const struct md_node *n = store_get(d->store, STORE_NODE, s->node.s);
	/* While the machine answers, its replaced tasks still serve its own clients, and need their replies. */
	bool probed = presence_missed(&s->is, &d->config, in.now) &&
	              (has_tasks(d, s, s->is.stage < PRESENCE_AWAY ? &in.patience : NULL) || n->fence.volumes.n ||
	               s->is.answers || (s->is.stage < PRESENCE_DOWN && has_unfinished_task(d, s)));
	if (probed != s->probed)
		disp_mark(d, 'N', s->node.s, NULL);
	s->probed = probed;
	in.too_old = was_too_old(n);
	in.drains = n->spec.availability == MD_AVAIL_DRAIN;
	int64_t next = presence_step(&s->is, &d->config, &in);
	s->missed_before = s->missed;
	s->missed = s->is.heard_at != PRESENCE_NEVER && (!s->is.connected || s->is.stage != PRESENCE_HEARD);
	int64_t judged_at = probed ? presence_judge(&s->is, &d->config, &n->fence, in.now) : PRESENCE_NEVER;
	disp_set_state(d, s, presence_traffic(&s->is));
	readiness_follow_node(d, s);
	int64_t lasted_at = breaks_step(&s->breaks, in.now);
	next = lasted_at < next ? lasted_at : next;
	return judged_at < next ? judged_at : next;
}

static enum cause cause_of(const struct session *s, const struct md_node *n, int state)
{
	if (s->is.refused)
		return CAUSE_TOO_OLD;
	if (state == MD_NODE_DISCONNECTED && was_too_old(n) && s->is.reached)
		return CAUSE_TOO_OLD;
	if (state != MD_NODE_READY && s->is.answers && !s->is.left)
		return CAUSE_MACHINE_ANSWERS;
	if (state == MD_NODE_READY && breaks_recur(&s->breaks))
		return CAUSE_SESSION_BREAKS;
	return state == MD_NODE_DISCONNECTED ? CAUSE_NO_HEARTBEAT : CAUSE_OTHER;
}

/* The message of a node's status, for a state. Caller frees. */
static char *message_of(const struct disp *d, const struct session *s, const struct md_node *n, int state)
{
	char time[CLOCK_TEXT_MAX];
	if (cause_of(s, n, state) == CAUSE_TOO_OLD) {
		struct mesh_err why = { 0 };
		(void)too_old_fail(&why, "refused: this node", NULL);
		return xstrdup(why.msg);
	}
	if (cause_of(s, n, state) == CAUSE_SESSION_BREAKS)
		return xstrdup("its session with the leader keeps breaking");
	if (state == MD_NODE_DISCONNECTED && d->doubts)
		return xasprintf(
			"no heartbeat from most nodes; the leader suspects its own network, and waits up to %s",
			duration_format(d->config.doubt_ns, time));
	if (state == MD_NODE_DISCONNECTED)
		return xstrdup("no heartbeat");
	return xstrdup(state == MD_NODE_DOWN ? "heartbeat failure" : "");
}

/* Managers that have just booted cannot tell a crash from a shutdown of the nodes that they have not heard yet. */
static void write_unheard(const struct disp *d, struct store_tx *tx)
{
	MAP_FOREACH(&d->sessions, e) {
		const struct session *s = e->value;
		const struct md_node *n = s->met ? NULL : store_tx_get(tx, STORE_NODE, s->node.s);
		if (n && n->fence.volumes.n && !n->unheard)
			((struct md_node *)store_tx_edit(tx, STORE_NODE, s->node.s))->unheard = true;
	}
}

static void write_node(const struct disp *d, struct session *s, struct store_tx *tx)
{
	const struct md_node *n = store_tx_get(tx, STORE_NODE, s->node.s);
	if (!n)
		return;
	s->news_in_flight = true;
	s->stored_absent = md_node_absent(n);
	int want = s->is.stage == PRESENCE_DOWN   ? MD_NODE_DOWN
	           : s->is.stage == PRESENCE_AWAY ? MD_NODE_DISCONNECTED
	                                          : MD_NODE_READY;
	if (s->is.heard_at == PRESENCE_NEVER || n->joining)
		want = n->status.state; /* It has never connected, or may yet be refused: its state stays as created. */
	/* A message of others, such as why the node was demoted, stays while its state does. */
	enum cause cause = cause_of(s, n, want);
	bool ours = n->status.cause == CAUSE_NO_HEARTBEAT || n->status.cause == CAUSE_TOO_OLD ||
	            n->status.cause == CAUSE_MACHINE_ANSWERS || cause == CAUSE_MACHINE_ANSWERS ||
	            n->status.cause == CAUSE_SESSION_BREAKS || cause == CAUSE_SESSION_BREAKS;
	CLEAN_FREE char *message = want != n->status.state || ours || s->is.refused ? message_of(d, s, n, want) : NULL;
	/* Fields that managers decide stay; the node's address, state and description are replaced. */
	bool news = want != n->status.state ||
	            (message && (cause != n->status.cause || !streq(message, n->status.message))) ||
	            (s->addr && !streq(s->addr, n->status.addr)) ||
	            (s->desc && !sch_equal(&md_node_description_schema, s->desc, &n->description));
	if (!news && !(n->unheard && s->met))
		return;
	if (n->manager && n->description.boot && s->desc && s->desc->boot && !streq(n->description.boot, s->desc->boot))
		write_unheard(d, tx);
	struct md_node *e = store_tx_edit(tx, STORE_NODE, s->node.s);
	e->unheard &= !s->met;
	if (message) {
		str_set(&e->status.message, message);
		e->status.cause = cause;
	}
	e->status.state = want;
	if (s->addr)
		str_set(&e->status.addr, s->addr);
	if (s->desc)
		sch_replace(&md_node_description_schema, &e->description, s->desc);
}

/* The API reports host-mode ports in the status of a running task. */
static void fill_host_ports(struct md_task *t)
{
	if (t->status.state != MD_TASK_RUNNING || t->status.ports.ports.n)
		return;
	for (size_t i = 0; i < t->endpoint.ports.n; i++)
		if (t->endpoint.ports.v[i].mode == MD_PUBLISH_HOST)
			sch_copy(&md_port_schema, LIST_ADD(&t->status.ports.ports), &t->endpoint.ports.v[i]);
}

static void write_status(const struct pending_status *p, struct store_tx *tx)
{
	const struct md_task *t = store_tx_get(tx, STORE_TASK, p->task.s);
	/* Statuses of a former node, or older than the current one, are ignored. */
	if (!t || !ID_EQ(t->node, p->node) || p->status.state < t->status.state || md_task_ended(t))
		return;
	struct md_task *e = store_tx_edit(tx, STORE_TASK, p->task.s);
	sch_replace(&md_task_status_schema, &e->status, &p->status);
	free(TAKE(e->status.parts)); /* Only the leader writes them. */
	if (store_level(store_tx_base(tx)) < STORE_LEVEL_DATA)
		strs_clear(&e->status.exposed);
	if (md_task_ended(e))
		former_keep(tx, e);
	fill_host_ports(e);
	e->meta.updated_at = store_tx_now(tx);
}

static bool is_live(const struct session *s)
{
	return s->is.stage < PRESENCE_AWAY && s->is.heard_at != PRESENCE_NEVER;
}

/* Have all live nodes that may route to this endpoint acknowledged its latest state? */
static bool acknowledged(const struct disp *d, const char *key)
{
	MAP_FOREACH(&d->sessions, e) {
		const struct session *s = e->value;
		if (!is_live(s) || !disp_sees(d, s, key))
			continue;
		/* Until it has acknowledged a whole state, it may route to what that state does not name. */
		if (!s->is.connected || s->fresh || s->acked < s->whole || map_has(&s->dirty, key))
			return false;
		const struct sent *t = map_get(&s->sent, key);
		if (t && s->acked < t->version)
			return false;
	}
	return true;
}

bool disp_acknowledged(const struct disp *d, char kind, const char *id)
{
	char key[WORLD_KEY_MAX];
	world_key(key, kind, id, NULL);
	return !map_has(&d->dirty, key) && acknowledged(d, key);
}

bool disp_delivered(const struct disp *d)
{
	MAP_FOREACH(&d->sessions, e) {
		const struct session *s = e->value;
		if (!is_live(s))
			continue;

		bool unsent = s->fresh || s->dirty.count || s->dirty_tasks.count;
		if (!s->is.connected || unsent || s->acked < s->version)
			return false;
	}
	return !d->dirty.count;
}

static bool is_drained(const struct disp *d, const struct md_task *t)
{
	for (size_t i = 0; i < t->attachments.n; i++) {
		char key[WORLD_KEY_MAX];
		world_key(key, 'e', t->meta.id, t->attachments.v[i].network.s);
		const struct item *item = map_get(&d->items, key);
		bool served = item ? item->served : false;
		if ((served || t->status.traffic == MD_TRAFFIC_SERVING) && !acknowledged(d, key))
			return false;
		key[0] = 'f';
		if (map_has(&d->items, key) && !acknowledged(d, key))
			return false;
	}
	return true;
}

static bool has_outdated_task(const struct store *s, const struct md_service *svc)
{
	struct store_list l = store_tasks_of_service(s, svc->meta.id);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (md_task_wanted(t) && !md_task_up_to_date(t, svc))
			return true;
	}
	return false;
}

/* An update stops old tasks for those that are known, so clients must reach these. */
static bool holds_update_up(const struct disp *d, const struct md_task *t)
{
	const struct md_service *svc = store_get(d->store, STORE_SERVICE, t->service.s);
	CLEAN_FREE char *why = svc ? task_unreached(d->store, svc, t) : NULL;
	return why && has_outdated_task(d->store, svc);
}

static bool is_known(const struct disp *d, const struct md_task *t)
{
	for (size_t i = 0; i < t->attachments.n; i++) {
		char key[WORLD_KEY_MAX];
		world_key(key, 'e', t->meta.id, t->attachments.v[i].network.s);
		const struct item *item = map_get(&d->items, key);
		if (!item || !item->serves || !acknowledged(d, key))
			return false;
	}
	return !holds_update_up(d, t) && !member_awaited_port(d->store, t);
}

bool disp_pending(const struct disp *d)
{
	return !d->stepping && (d->wake || d->statuses.len || d->dirty.count);
}

/* May the step write this object too? since: the transaction's bytes when the writes of its kind began. */
static bool has_room(struct store_tx *tx, size_t since, enum store_kind k, const char *id)
{
	return store_tx_bytes(tx) - since < WRITE_BYTES &&
	       store_tx_takes(tx, store_object_bytes(store_tx_base(tx), k, id));
}

static void write_statuses(struct disp *d, struct store_tx *tx)
{
	size_t since = store_tx_bytes(tx);
	size_t reported = 0;

	for (d->in_flight = 0; d->in_flight < d->statuses.len && reported < WRITE_BYTES; d->in_flight++) {
		const struct pending_status *p = &d->statuses.data[d->in_flight];
		if (!has_room(tx, since, STORE_TASK, p->task.s))
			return;
		write_status(p, tx);
		reported += encoded_bytes(&md_task_status_schema, &p->status);
	}
}

/* Returns NULL if the task is gone, or has to wait for the next step. */
static struct md_task *edit_if_room(struct disp *d, struct store_tx *tx, size_t since, const char *id)
{
	if (has_room(tx, since, STORE_TASK, id))
		return store_tx_edit(tx, STORE_TASK, id);

	d->wake = true;
	return NULL;
}

/* A node's edit counts as it is stored, so its new description is added. Returns the bytes of that. */
static size_t write_node_if_room(struct disp *d, struct session *s, struct store_tx *tx, size_t described)
{
	if (described >= WRITE_BYTES || !has_room(tx, 0, STORE_NODE, s->node.s)) {
		s->news_in_flight = false;
		d->wake = true;
		return 0;
	}

	write_node(d, s, tx);
	return s->desc ? encoded_bytes(&md_node_description_schema, s->desc) : 0;
}

int64_t disp_step(struct disp *d, struct store_tx *tx, int64_t now)
{
	d->wake = false;
	d->stepping = true;
	struct presence_now in = survey(d, now);
	int64_t next = d->doubts ? d->doubt.until : INT64_MAX;
	size_t described = 0;
	MAP_FOREACH(&d->sessions, e) {
		int64_t at = liveness(d, e->value, in);
		next = at < next ? at : next;
		described += write_node_if_room(d, e->value, tx, described);
	}
	write_statuses(d, tx);
	disp_refresh(d);

	size_t since = store_tx_bytes(tx);
	MAP_FOREACH(&d->draining, e) {
		const struct md_task *t = store_get(d->store, STORE_TASK, e->key);
		if (!t || !is_drained(d, t))
			continue;
		struct md_task *edit = edit_if_room(d, tx, since, e->key);
		if (edit)
			edit->drained = true;
	}
	MAP_FOREACH(&d->unknown, e) {
		const struct md_task *t = store_get(d->store, STORE_TASK, e->key);
		struct md_task *edit = t && is_known(d, t) ? edit_if_room(d, tx, since, e->key) : NULL;
		if (edit)
			edit->known = true;
	}
	return next;
}

void disp_each_absent(const struct disp *d, int64_t now,
                      void (*fn)(void *arg, const char *node, const struct md_absence *a), void *arg)
{
	MAP_FOREACH(&d->sessions, e) {
		const struct session *s = e->value;
		const struct presence *p = &s->is;
		if (p->stage >= PRESENCE_AWAY && p->heard_at != PRESENCE_NEVER)
			fn(arg, s->node.s,
			   &(struct md_absence){ .silent_ns = now - p->heard_at,
			                         .unreached = p->unreached && p->lasting,
			                         .excused = p->excused,
			                         .left = p->left,
			                         .gone_ns = s->probed ? p->gone_ns : 0,
			                         .missed = true,
			                         .answers = p->answers,
			                         .unprobed = p->unprobed });
		else if (s->stored_absent || s->missed ||
		         s->missed_before) /* It is not absent yet, or has just come back. */
			fn(arg, s->node.s,
			   &(struct md_absence){ .excused = true, .missed = s->missed, .answers = !s->missed });
	}
}

bool disp_doubts(const struct disp *d)
{
	return d->doubts;
}

void disp_settled(struct disp *d, bool applied)
{
	d->stepping = false;
	if (!applied) {
		d->wake = true;
		return;
	}
	MAP_FOREACH(&d->sessions, e) {
		struct session *s = e->value;
		if (!s->news_in_flight)
			continue;
		str_set(&s->addr, NULL);
		sch_free(&md_node_description_schema, TAKE(s->desc));
	}
	for (size_t i = 0; i < d->in_flight; i++) {
		readiness_status_stored(d, &d->statuses.data[i]);
		sch_clear(&md_task_status_schema, &d->statuses.data[i].status);
	}
	if (d->in_flight)
		memmove(d->statuses.data, d->statuses.data + d->in_flight,
		        (d->statuses.len - d->in_flight) * sizeof(*d->statuses.data));
	d->statuses.len -= d->in_flight;
	d->in_flight = 0;
}
