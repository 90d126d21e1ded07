/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Follows the store and the sessions of nodes, and keeps the objects that nodes are to have. */

#include "control/manager/allocator/former.h"
#include "control/manager/dispatcher/dispatcher_int.h"
#include "control/manager/dispatcher/readiness.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/network/encryption.h"
#include "control/model/objects/member.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/wire/tasks.h"

/* ---- helpers ---- */

struct disp_config disp_config_of(int64_t p)
{
	return (struct disp_config){ .suspect_ns = p * 3 / 10,
		                     .away_ns = p * 7 / 10,
		                     .closed_ns = p * 2,
		                     .down_ns = p * MD_DOWN_PERIODS,
		                     .doubt_ns = p * 12 };
}

int64_t disp_beat_ns(int64_t p)
{
	return p / 10;
}

static struct session *session_of(const struct disp *d, const char *node)
{
	return map_get(&d->sessions, node);
}

static void item_free(struct item *i)
{
	if (!i)
		return;
	sch_free(i->list->schema, i->change);
	free(i);
}

static void forget_sent(struct session *s)
{
	map_free_values(&s->sent);
	vec_fini(&s->gone);
	map_fini(&s->dirty);
	map_fini(&s->tasks);
	map_fini(&s->dirty_tasks);
}

static void session_free(struct session *s)
{
	if (!s)
		return;
	forget_sent(s);
	map_fini(&s->nets);
	free(s->addr);
	sch_free(&md_node_description_schema, s->desc);
	free(s);
}

/* ---- objects of the store ---- */

static struct map *keys_of_network(struct disp *d, const char *net)
{
	struct map *keys = MAP_ENSURE(&d->net_keys, net, struct map);
	return keys;
}

bool disp_sees(const struct disp *d, const struct session *s, const char *key)
{
	const char *net = world_key_network(key);
	if (s->level < world_kind_of(key)->level)
		return false;
	if (!*net || map_has(&s->nets, net) || streq(net, s->node.s))
		return true;
	const struct md_network *n = store_get(d->store, STORE_NETWORK, net);
	return n && n->spec.ingress;
}

static void touch_session_key(struct session *s, const char *key)
{
	if (s->is.connected && !s->fresh)
		map_put(&s->dirty, key, s);
}

void disp_mark(struct disp *d, char kind, const char *id, const char *net)
{
	char key[WORLD_KEY_MAX];
	world_key(key, kind, id, net);
	map_put(&d->dirty, key, d);
}

void disp_mark_stored(struct disp *d, char kind, enum store_kind stored, const struct store_event *ev)
{
	if (ev && ev->object == stored)
		disp_mark(d, kind, ((const struct md_meta *)(ev->new ? ev->new : ev->old))->id, NULL);
	if (!ev)
		STORE_EACH(d->store, stored, struct md_meta, o)
			disp_mark(d, kind, o->id, NULL);
}

const struct store *disp_store(const struct disp *d)
{
	return d->store;
}

static void mark_task(struct disp *d, const struct md_task *t)
{
	for (size_t i = 0; i < t->attachments.n; i++) {
		disp_mark(d, 'e', t->meta.id, t->attachments.v[i].network.s);
		if (former_is_due(t) && !md_task_ended(t))
			disp_mark(d, 'f', t->meta.id, t->attachments.v[i].network.s);
	}
}

static void mark_former(struct disp *d, const struct md_former *f)
{
	for (size_t i = 0; i < f->attachments.n; i++)
		disp_mark(d, 'f', f->meta.id, f->attachments.v[i].network.s);
}

/* Which task of a slot has endpoints depends on its member. */
static void mark_tasks_of_member(struct disp *d, const struct md_member *m)
{
	struct store_list l = store_tasks_of_service(d->store, m->service.s);

	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (t->slot == m->slot && (t->slot || ID_EQ(t->node, m->node)) && !md_task_ended(t))
			mark_task(d, t);
	}
}

static void mark_tasks_of_node(struct disp *d, const char *node)
{
	struct store_list l = store_tasks_of_node(d->store, node);
	for (size_t i = 0; i < l.n; i++)
		mark_task(d, l.v[i]);
}

static void mark_service(struct disp *d, const struct md_service *svc)
{
	for (size_t i = 0; i < svc->endpoint.vips.n; i++)
		disp_mark(d, 's', svc->meta.id, svc->endpoint.vips.v[i].network.s);
	for (size_t i = 0; i < svc->spec.task.networks.n; i++)
		if (svc->spec.task.networks.v[i].target)
			disp_mark(d, 's', svc->meta.id, svc->spec.task.networks.v[i].target);
	STORE_EACH(d->store, STORE_NETWORK, struct md_network, n)
		if (n->spec.ingress)
			disp_mark(d, 's', svc->meta.id, n->meta.id);
}

/* Counts the node's uses of a network. With the first and without the last one, all its objects are compared for the node. */
static void use_network(struct disp *d, struct session *s, const char *net, int delta)
{
	uintptr_t n = (uintptr_t)map_get(&s->nets, net), now = n + (uintptr_t)delta;

	if (now)
		map_put(&s->nets, net, (void *)now);
	else
		map_del(&s->nets, net);
	if (n && now)
		return;

	struct map *keys = keys_of_network(d, net);
	MAP_FOREACH(keys, e)
		touch_session_key(s, e->key);
}

static void use_networks(struct disp *d, const struct md_task *t, int delta)
{
	struct session *s = session_of(d, t->node.s);
	for (size_t i = 0; s && i < t->attachments.n; i++)
		use_network(d, s, t->attachments.v[i].network.s, delta);
}

void disp_set_gateway(struct disp *d, const char *node, const struct str_list *networks)
{
	struct session *before = session_of(d, d->gateway.s), *now = session_of(d, node);

	for (size_t i = 0; now && i < networks->n; i++)
		use_network(d, now, networks->v[i], 1);
	for (size_t i = 0; before && i < d->gateway_nets.n; i++)
		use_network(d, before, d->gateway_nets.v[i], -1);
	mesh_id_set(d->gateway.s, now ? node : "");
	strs_clear(&d->gateway_nets);
	strs_add_all(&d->gateway_nets, networks);
}

static bool must_drain(const struct md_task *t)
{
	return t->desired_state > MD_TASK_RUNNING && !t->drained && !ID_EMPTY(t->node) && !md_task_ended(t);
}

static bool must_be_known(const struct md_task *t)
{
	return !t->known && t->desired_state <= MD_TASK_RUNNING && t->status.state == MD_TASK_RUNNING &&
	       t->status.traffic == MD_TRAFFIC_SERVING;
}

/* Whether the others of its pod get connections depends on t. */
static void mark_mates(struct disp *d, const struct md_task *t)
{
	if (!md_pod_name(&t->service_labels) || ID_EMPTY(t->node))
		return;
	struct store_list l = store_tasks_of_node(d->store, t->node.s);
	for (size_t i = 0; i < l.n; i++)
		if (md_pod_mates(t, l.v[i]))
			mark_task(d, l.v[i]);
}

void disp_mark_pod(struct disp *d, const struct md_task *t)
{
	mark_task(d, t);
	mark_mates(d, t);
}

static void task_event(struct disp *d, const struct md_task *old, const struct md_task *new)
{
	if (new && world_task_holds_networks(new))
		use_networks(d, new, 1);
	if (old && world_task_holds_networks(old))
		use_networks(d, old, -1);
	const struct md_task *t = new ? new : old;
	if (old)
		mark_task(d, old);
	if (new)
		mark_task(d, new);
	mark_mates(d, t);
	readiness_task_changed(d, t);
	if (new && must_drain(new))
		map_put(&d->draining, t->meta.id, d);
	else
		map_del(&d->draining, t->meta.id);
	if (new && must_be_known(new))
		map_put(&d->unknown, t->meta.id, d);
	else
		map_del(&d->unknown, t->meta.id);
	struct session *now = new ? session_of(d, new->node.s) : NULL,
		       *before = old ? session_of(d, old->node.s) : NULL;
	if (now)
		map_put(&now->dirty_tasks, t->meta.id, d);
	if (before && before != now)
		map_put(&before->dirty_tasks, t->meta.id, d);
}

static struct session *session_add(struct disp *d, const struct md_node *n, int64_t now)
{
	struct session *s = XNEW(struct session);
	mesh_id_set(s->node.s, n->meta.id);
	s->is = (struct presence){ .closed = !md_node_absent(n), .heard_at = now };
	if (md_node_absent(n))
		s->is.stage = n->status.state == MD_NODE_DOWN ? PRESENCE_DOWN : PRESENCE_AWAY;
	/* What the last leader knew of the machine holds until the probes say otherwise. */
	s->is.answers = md_node_answers(n);
	s->is.answered_at = s->is.answers ? now : 0;
	s->state = presence_traffic(&s->is);
	map_put(&d->sessions, n->meta.id, s);
	return s;
}

static void node_event(struct disp *d, const struct md_node *old, const struct md_node *new)
{
	const struct md_node *n = new ? new : old;
	if (!new && streq(d->gateway.s, n->meta.id))
		d->gateway = (node_id){ 0 }; /* Its counts go with its session. */
	if (!new)
		session_free(map_del(&d->sessions, n->meta.id));
	else if (!session_of(d, n->meta.id))
		session_add(d, n, PRESENCE_NEVER);
	disp_mark(d, 'N', n->meta.id, NULL);
}

static bool same_group(const struct md_service *a, const struct md_service *b)
{
	return a && b && streq(smap_get(&a->spec.labels, MD_LABEL_STACK), smap_get(&b->spec.labels, MD_LABEL_STACK)) &&
	       streq(md_pod_name(&a->spec.labels), md_pod_name(&b->spec.labels));
}

void disp_mark_naming(struct disp *d)
{
	struct store_list naming = store_services_naming(d->store);
	for (size_t i = 0; i < naming.n; i++)
		mark_service(d, naming.v[i]);
}

/* Names in labels are looked up again when any service is created or deleted, or moves to another stack or pod. */
static void names_event(struct disp *d, const struct md_service *old, const struct md_service *new)
{
	if (!same_group(old, new))
		disp_mark_naming(d);
}

static void on_store(void *arg, const struct store_event *ev)
{
	struct disp *d = arg;
	const void *o = ev->new ? ev->new : ev->old;
	FEATURE_CALL(mark, d, ev);
	switch (ev->object) {
	case STORE_NODE:
		node_event(d, ev->old, ev->new);
		break;
	case STORE_CLUSTER:
		if (md_encrypt_turn(ev->old) != md_encrypt_turn(ev->new))
			disp_mark_stored(d, 'N', STORE_NODE, NULL);
		break;
	case STORE_TASK:
		if (d->knows || ev->nth <= d->learnt)
			task_event(d, ev->old, ev->new);
		break;
	case STORE_SERVICE:
		if (ev->old)
			mark_service(d, ev->old);
		mark_service(d, o);
		names_event(d, ev->old, ev->new);
		break;
	case STORE_MEMBER:
		mark_tasks_of_member(d, o);
		break;
	case STORE_FORMER:
		mark_former(d, o);
		break;
	case STORE_NETWORK:
		disp_mark(d, 'n', ((const struct md_meta *)o)->id, NULL);
		break;
	default:
		break;
	}
}

void disp_configure(struct disp *d, const struct disp_config *c, int64_t now)
{
	d->config = *c;
	MAP_FOREACH(&d->sessions, e) {
		struct session *s = e->value;
		if (s->is.connected && s->is.heard_at != PRESENCE_NEVER)
			s->is.heard_at = now;
	}
	d->wake = true;
}

struct disp *disp_new(struct store *store, const struct disp_config *c, int64_t now)
{
	struct disp *d = XNEW(struct disp);
	d->store = store;
	d->config = *c;
	STORE_EACH(store, STORE_NODE, struct md_node, n) {
		readiness_follow_node(d, session_add(d, n, now));
		disp_mark(d, 'N', n->meta.id, NULL);
	}
	STORE_EACH(store, STORE_NETWORK, struct md_network, n)
		disp_mark(d, 'n', n->meta.id, NULL);
	STORE_EACH(store, STORE_FORMER, struct md_former, f)
		mark_former(d, f);
	STORE_EACH(store, STORE_SERVICE, struct md_service, s)
		mark_service(d, s);
	FEATURE_CALL(mark, d, NULL);
	store_watch(store, on_store, d);
	return d;
}

void disp_free(struct disp *d)
{
	if (!d)
		return;
	store_unwatch(d->store, on_store, d);
	map_fini_with(&d->sessions, session_free);
	map_fini_with(&d->items, item_free);
	MAP_FOREACH(&d->net_keys, e) {
		map_fini(e->value);
		free(e->value);
	}
	map_fini(&d->net_keys);
	map_fini(&d->dirty);
	map_fini(&d->first);
	map_fini(&d->draining);
	map_fini(&d->unknown);
	map_fini(&d->old_verdicts);
	strs_clear(&d->gateway_nets);
	for (size_t i = 0; i < d->statuses.len; i++)
		sch_clear(&md_task_status_schema, &d->statuses.data[i].status);
	vec_fini(&d->statuses);
	free(d);
}

static enum world_node node_state_for(const struct disp *d, const char *key)
{
	if (key[0] != 'e' && key[0] != 'f')
		return WORLD_NODE_UP;
	char id[MESH_ID_LEN + 1] = { 0 };
	memcpy(id, key + 2, strcspn(key + 2, "/"));
	const struct md_task *t = store_get(d->store, STORE_TASK, id);
	const struct session *s = t ? session_of(d, t->node.s) : NULL;
	return s ? s->state : WORLD_NODE_DOWN;
}

/* NULL: the key has no object. */
static struct item *item_new(const struct disp *d, const char *key)
{
	struct item *i = XNEW(struct item);
	i->list = world_kind_of(key)->list;
	i->change = sch_new(i->list->schema);
	if (!world_object(d->store, key, node_state_for(d, key), i->change)) {
		item_free(i);
		return NULL;
	}
	const struct dp_change *c = i->change;
	const struct session *s = key[0] == 'N' ? session_of(d, c->node->id.s) : NULL;
	if (s)
		c->node->missed = s->probed;
	i->serves = key[0] == 'e' && c->endpoint->state == DP_SERVING;
	if (key[0] == 'e')
		readiness_apply(d, c->endpoint);
	CLEAN_BUF struct buf b = { 0 };
	sch_encode(i->list->schema, i->change, &b);
	i->sig = hash64(b.data, b.len);
	i->bytes = b.len;
	return i;
}

/* Rebuilds an item. If it changed, sessions that may see it compare it. */
static void refresh_item(struct disp *d, const char *key)
{
	struct item *old = map_get(&d->items, key), *new = item_new(d, key);
	if (new)
		new->served = new->serves || (old && old->served);
	bool same = old && new && old->sig == new->sig;
	if (new)
		map_put(&d->items, key, new);
	else
		map_del(&d->items, key);
	item_free(old);
	struct map *keys = keys_of_network(d, world_key_network(key));
	if (new)
		map_put(keys, key, d);
	if (!same && (old || new))
		MAP_FOREACH(&d->sessions, e)
			touch_session_key(e->value, key);
	if (!new)
		map_del(keys, key);
}

void disp_refresh(struct disp *d)
{
	while (d->dirty.count) {
		struct map todo = d->dirty;
		d->dirty = (struct map){ 0 };
		MAP_FOREACH(&todo, e)
			refresh_item(d, e->key);
		map_fini(&todo);
	}
}

static void learn_tasks(struct disp *d, size_t n)
{
	const struct md_task *t = NULL;
	for (size_t i = 0; i < n && (t = store_next(d->store, STORE_TASK, &d->learnt)); i++)
		task_event(d, NULL, t);
	if (t)
		return;
	d->knows = true;
	d->first = d->dirty;
	d->dirty = (struct map){ 0 };
}

bool disp_learn(struct disp *d, size_t n)
{
	if (!d->knows) {
		learn_tasks(d, n);
		return false;
	}
	for (; n && d->built < d->first.len; n--)
		refresh_item(d, d->first.entries[d->built++].key);
	if (d->built < d->first.len)
		return false;
	map_fini(&d->first);
	d->built = 0;
	return true;
}

/* ---- sessions ---- */

void disp_set_state(struct disp *d, struct session *s, enum world_node state)
{
	if (s->state == state)
		return;
	s->state = state;
	mark_tasks_of_node(d, s->node.s);
	d->wake = true;
}

static void heard(struct disp *d, struct session *s, int64_t now)
{
	d->wake |= s->is.stage != PRESENCE_HEARD;
	presence_heard(&s->is, now);
	disp_set_state(d, s, presence_traffic(&s->is));
}

void disp_connect(struct disp *d, const char *node, const char *addr, const struct md_node_description *desc,
                  int64_t now)
{
	struct session *s = session_of(d, node);
	if (!s)
		return;
	forget_sent(s);
	breaks_session_begins(&s->breaks, now);
	s->is.connected = s->fresh = true;
	s->waits = s->was_silent = false;
	s->acked = 0;
	s->level = desc ? desc->level : 0;
	str_set(&s->addr, addr);
	s->met = true;
	disp_describe(d, node, desc);
	heard(d, s, now);
	d->wake = true;
}

void disp_disconnect(struct disp *d, const char *node, bool closed, int64_t now)
{
	struct session *s = session_of(d, node);
	if (!s || !s->is.connected)
		return;
	s->is.connected = false;
	s->is.closed = closed;
	if (closed)
		s->is.heard_at = now;
	forget_sent(s);
	d->wake = true;
}

void disp_farewell(struct disp *d, const char *node)
{
	struct session *s = session_of(d, node);
	if (s)
		breaks_session_ends_in_order(&s->breaks);
}

void disp_refuse(struct disp *d, const char *node, int64_t now)
{
	struct session *s = session_of(d, node);
	if (!s || s->is.connected)
		return; /* The caller is a clone, or the node's last connection has yet to time out. */

	d->wake |= presence_refused(&s->is, &d->config, now);
}

void disp_leave(struct disp *d, const char *node, int64_t now)
{
	struct session *s = session_of(d, node);
	if (s && s->is.connected)
		s->is.left = true;
	disp_disconnect(d, node, true, now);
}

void disp_beat(struct disp *d, const char *node, int64_t now)
{
	struct session *s = session_of(d, node);
	if (s)
		heard(d, s, now);
}

void disp_describe(struct disp *d, const char *node, const struct md_node_description *desc)
{
	struct session *s = session_of(d, node);
	if (!s)
		return;
	sch_free(&md_node_description_schema, s->desc);
	s->desc = sch_dup(&md_node_description_schema, desc);
	s->news_in_flight = false;
	d->wake = true;
}

/* Removals that the node has acknowledged. */
static void forget_gone(struct session *s)
{
	size_t n = 0;
	for (; n < s->gone.len && s->gone.data[n].version <= s->acked; n++) {
		const struct sent *t = map_get(&s->sent, s->gone.data[n].key);
		if (t && t->gone && t->version <= s->acked)
			free(map_del(&s->sent, s->gone.data[n].key));
	}
	if (n)
		memmove(s->gone.data, s->gone.data + n, (s->gone.len - n) * sizeof(*s->gone.data));
	s->gone.len -= n;
}

void disp_ack(struct disp *d, const char *node, uint64_t version, int64_t now)
{
	struct session *s = session_of(d, node);
	if (!s || !s->is.connected)
		return;
	heard(d, s, now);
	if (version > s->acked && version <= s->version) {
		s->acked = version;
		forget_gone(s);
		d->wake |= d->draining.count || d->unknown.count;
	}
}

void disp_status(struct disp *d, const char *node, const struct wire_status *st)
{
	for (size_t i = 0; i < st->tasks.n; i++) {
		struct pending_status p = { .task = st->tasks.v[i].task };
		mesh_id_set(p.node.s, node);
		sch_copy(&md_task_status_schema, &p.status, &st->tasks.v[i].status);
		vec_push(&d->statuses, p);
	}
}

static void take_probed(struct disp *d, const node_id *by, const struct str_list *nodes, bool answer, int64_t now)
{
	for (size_t i = 0; i < nodes->n; i++) {
		struct session *s = session_of(d, nodes->v[i]);
		if (!s || !s->probed || ID_EQ(s->node, *by))
			continue;
		const struct md_node *n = store_get(d->store, STORE_NODE, s->node.s);
		d->wake |= presence_probed(&s->is, &d->config, by, answer, now);
		d->wake |= presence_testify(&s->is, &d->config, &n->fence, by, answer, now);
	}
}

void disp_probed(struct disp *d, const char *node, const struct wire_status *st, int64_t now)
{
	const struct session *by = session_of(d, node);
	if (!by)
		return;
	take_probed(d, &by->node, &st->reached, true, now);
	take_probed(d, &by->node, &st->unreached, false, now);
}
