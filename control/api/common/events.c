/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * /events: a history in memory, and its listeners. The history holds the newest HISTORY_BYTES of events since the
 * daemon started, some 20 000. A listener is a position in it, so a slow one needs no memory of its own. When a
 * listener asks for events that are dropped already, it gets an event of type daemon, action "forgotten".
 */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/loop/loop_time.h"
#include "control/api/access/mask.h"
#include "control/api/common/filters.h"
#include "control/api/common/handler.h"
#include "control/manager/admission/stack_owner.h"
#include "control/manager/exposure/openings.h"
#include "control/manager/store/user.h"
#include "control/model/nodes/reboot.h"
#include "control/model/nodes/replace.h"
#include "control/model/network/address.h"
#include "control/model/volumes/move.h"
#include "control/model/nodes/pool.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/volumes.h"

#define HISTORY_MAX 65536 /* a power of two */
#define HISTORY_BYTES (8u << 20)
#define TURN_SHARE_NS 5000000 /* a loop turn that has run this long reads no more of the history */

struct event {
	int64_t time_ns;
	size_t bytes;
	char *scope, *type, *action, *id;
	char *stack; /* Its key sees the event. */
	struct str_map attrs;
};
struct listener {
	struct events *events;
	struct listener *next, *prev;
	struct stream *stream; /* NULL once closed */
	struct filters filters;
	uint64_t at; /* number of the next event to look at */
	int64_t since, until;
	bool last, ended; /* last: end when the history is read; ended: the stream has been ended */
	bool tasks;       /* it is told when tasks change; then it has no until, and the timer is for that */
	bool full;        /* it is told nothing of tasks until its stream has drained */
	bool masked;      /* its user is read-only */
	char *stack;      /* It gets only the events of this stack; NULL: all. */
	uv_timer_t timer;
	uv_idle_t more;
	unsigned handles;
};
/* Events are numbered from 0; those from first up to next are kept. */
struct events {
	struct api *api;
	struct event **ring;
	uint64_t first, next;
	size_t bytes;
	int64_t started_ns;
	int64_t forgotten_ns; /* time of the newest event that was dropped */
	struct listener *listeners;
};

size_t events_listeners(const struct events *e)
{
	size_t n = 0;
	for (const struct listener *l = e->listeners; l; l = l->next)
		if (l->stream && !l->ended)
			n++;
	return n;
}

struct events *events_new(struct api *a)
{
	struct events *e = XNEW(struct events);
	e->api = a;
	e->started_ns = clock_wall_ns();
	e->ring = xcalloc(HISTORY_MAX, sizeof(struct event *));
	return e;
}

static struct event **slot_of(const struct events *e, uint64_t number)
{
	return &e->ring[number % HISTORY_MAX];
}

static size_t text_bytes(const char *text)
{
	return (text ? strlen(text) : 0) + 1;
}

static char *put_text(char **at, const char *text)
{
	char *copy = *at;
	*at = stpcpy(copy, text ? text : "") + 1;
	return copy;
}

/* An event is one block of memory. A block for each text would take more than twice the bytes that the history counts. */
static struct event *event_new(const char *scope, const char *type, const char *action, const char *id,
                               const struct str_map *attrs, const char *stack)
{
	size_t n = attrs ? attrs->n : 0;
	size_t bytes = sizeof(struct event) + text_bytes(scope) + text_bytes(type) + text_bytes(action) +
	               text_bytes(id) + text_bytes(stack);
	for (size_t i = 0; i < n; i++)
		bytes += sizeof(struct str_pair) + text_bytes(attrs->v[i].key) + text_bytes(attrs->v[i].value);
	struct event *ev = xcalloc(1, bytes);
	*ev = (struct event){ .time_ns = clock_wall_ns(), .bytes = bytes, .attrs = { (struct str_pair *)(ev + 1), n } };
	char *at = (char *)(ev->attrs.v + n);
	ev->scope = put_text(&at, scope);
	ev->type = put_text(&at, type);
	ev->action = put_text(&at, action);
	ev->id = put_text(&at, id);
	ev->stack = put_text(&at, stack);
	for (size_t i = 0; i < n; i++) {
		ev->attrs.v[i].key = put_text(&at, attrs->v[i].key);
		ev->attrs.v[i].value = put_text(&at, attrs->v[i].value);
	}
	return ev;
}

static void forget_first(struct events *e)
{
	struct event *ev = *slot_of(e, e->first++);
	e->bytes -= ev->bytes;
	e->forgotten_ns = ev->time_ns;
	free(ev);
}

void events_free(struct events *e)
{
	while (e->first < e->next)
		forget_first(e);
	free(e->ring);
	free(e);
}

static void event_write(struct buf *out, const struct event *ev)
{
	struct jw w = { .b = *out };
	const char *image = smap_get(&ev->attrs, "image");
	jw_open(&w, '{');
	/* Some clients still read the old members. */
	if (streq(ev->type, "container") || streq(ev->type, "image")) {
		jw_kstr(&w, "status", ev->action);
		jw_kstr(&w, "id", ev->id);
		if (image)
			jw_kstr(&w, "from", image);
	}
	jw_kstr(&w, "Type", ev->type);
	jw_kstr(&w, "Action", ev->action);
	jw_kopen(&w, "Actor", '{');
	jw_kstr(&w, "ID", ev->id);
	jw_kmap(&w, "Attributes", &ev->attrs);
	jw_close(&w, '}');
	jw_kstr(&w, "scope", ev->scope);
	jw_kint(&w, "time", ev->time_ns / NS_PER_SEC);
	jw_kint(&w, "timeNano", ev->time_ns);
	jw_close(&w, '}');
	buf_put_u8(&w.b, '\n');
	*out = w.b;
}

/* The facts that filters are compared with. of[i] holds the names of the event's object, in the list of its kind. */
struct facts {
	const char *type, *scope, *id;
	struct str_list actions, images;
	struct str_list of[8];
	const struct str_map *labels;
};
#define FACT(f) offsetof(struct facts, f)
static const char *const objects[] = { "config", "container", "network", "node", "secret", "service", "volume", NULL };
static const struct filter_def event_filters[] = {
	{ "config", FILTER_STARTS, FACT(of[0]), NULL },
	{ "container", FILTER_STARTS, FACT(of[1]), NULL },
	{ "network", FILTER_STARTS, FACT(of[2]), NULL },
	{ "node", FILTER_STARTS, FACT(of[3]), NULL },
	{ "secret", FILTER_STARTS, FACT(of[4]), NULL },
	{ "service", FILTER_STARTS, FACT(of[5]), NULL },
	{ "volume", FILTER_STARTS, FACT(of[6]), NULL },
	{ "daemon", FILTER_STARTS, FACT(of[7]), NULL }, /* no events have these two types */
	{ "plugin", FILTER_STARTS, FACT(of[7]), NULL },
	{ "event", FILTER_ANY, FACT(actions), NULL },
	{ "id", FILTER_PREFIX, FACT(id), NULL },
	{ "image", FILTER_GLOB, FACT(images), NULL },
	{ "label", FILTER_LABELS, FACT(labels), NULL },
	{ "scope", FILTER_EXACT, FACT(scope), " local swarm " },
	{ "type", FILTER_EXACT, FACT(type), NULL },
	{ NULL, 0, 0, NULL },
};

static bool matches(const struct filters *f, const struct event *ev)
{
	const char *name = smap_get(&ev->attrs, "name"), *image = smap_get(&ev->attrs, "image");
	struct facts facts = { .type = ev->type, .scope = ev->scope, .id = ev->id, .labels = &ev->attrs };
	/* The filter "health_status" also matches "health_status: healthy". */
	CLEAN_FREE char *action = xstrndup(ev->action, strcspn(ev->action, ":"));
	char *actions[] = { ev->action, action }, *names[] = { ev->id, (char *)(uintptr_t)name };
	char *image_of = image ? (char *)(uintptr_t)image : ev->id;
	facts.actions = (struct str_list){ .v = actions, .n = 2 };
	facts.images = (struct str_list){ .v = &image_of, .n = 1 };
	for (size_t i = 0; objects[i]; i++)
		if (streq(ev->type, objects[i]))
			facts.of[i] = (struct str_list){ .v = names, .n = name ? 2 : 1 };
	return filters_match(f, &facts);
}

/* The action of an exec has its command line, as in "exec_start: psql -c ...". An attribute may repeat an error. */
static void write_masked(struct buf *out, const struct event *ev)
{
	struct event shown = *ev;
	CLEAN_BUF struct buf action = { 0 };
	const char *line = starts_with(ev->action, "exec_") ? strchr(ev->action, ' ') : NULL;
	if (line) {
		buf_put(&action, ev->action, (size_t)(line + 1 - ev->action));
		mask_command(&action, line + 1);
		shown.action = (char *)(uintptr_t)buf_str(&action);
	}

	shown.attrs = (struct str_map){ 0 };
	LIST_EACH(&ev->attrs, const struct str_pair, p) {
		CLEAN_FREE char *value = xstrdup(p->value);
		mask_text(&value);
		smap_set(&shown.attrs, p->key, value);
	}
	event_write(out, &shown);
	smap_clear(&shown.attrs);
}

/* Returns false when the reader must drain first. */
static bool give(struct listener *l, const struct event *ev)
{
	CLEAN_BUF struct buf out = { 0 };
	if (l->masked)
		write_masked(&out, ev);
	else
		event_write(&out, ev);
	return stream_write(l->stream, out.data, out.len);
}

/* Tells a listener that events it asked for are dropped already. */
static void say_forgotten(struct listener *l)
{
	const struct events *e = l->events;
	char time[CLOCK_TEXT_MAX];
	struct event ev = { .time_ns = e->forgotten_ns,
		            .scope = (char[]){ "local" },
		            .type = (char[]){ "daemon" },
		            .action = (char[]){ "forgotten" },
		            .id = (char[]){ "events" } };
	smap_set(&ev.attrs, "reason", "events up to this time are not kept any more");
	smap_set(&ev.attrs, "until", clock_format(e->forgotten_ns, time));
	(void)give(l, &ev);
	smap_clear(&ev.attrs);
}

/* Tells a listener when the history has begun. */
static void say_started(struct listener *l)
{
	struct event ev = { .time_ns = l->events->started_ns,
		            .scope = (char[]){ "local" },
		            .type = (char[]){ "daemon" },
		            .action = (char[]){ "start" },
		            .id = (char[]){ "events" } };
	(void)give(l, &ev);
}

static void on_more(uv_idle_t *h);

/* Sends a listener the events after its position, until the stream is full or the loop turn has run long enough. */
static void advance(struct listener *l)
{
	struct events *e = l->events;
	bool room = true;
	while (l->stream && !l->ended && room && l->at < e->next) {
		if (turns_busy() > TURN_SHARE_NS) {
			(void)uv_idle_start(&l->more, on_more);
			return;
		}
		if (l->at < e->first) {
			say_forgotten(l);
			l->at = e->first;
		}
		const struct event *ev = *slot_of(e, l->at++);
		if (l->stack && !streq(l->stack, ev->stack))
			continue;
		if (ev->time_ns >= l->since && (!l->until || ev->time_ns <= l->until) && matches(&l->filters, ev))
			room = give(l, ev);
	}
	(void)uv_idle_stop(&l->more);
	if (l->stream && l->last && !l->ended && l->at == e->next) {
		l->ended = true;
		stream_end(l->stream);
	}
}

static void on_more(uv_idle_t *h)
{
	struct turn_piece piece;
	turn_begin(&piece, "GET", "/events");
	advance(CONTAINER_OF(h, struct listener, more));
	turn_end(&piece);
}

static void on_tasks_due(uv_timer_t *t)
{
	struct listener *l = CONTAINER_OF(t, struct listener, timer);
	struct event ev = { .time_ns = clock_wall_ns(),
		            .scope = (char[]){ "swarm" },
		            .type = (char[]){ "task" },
		            .action = (char[]){ "change" },
		            .id = (char[]){ "" } };
	l->full = !give(l, &ev);
}

/* Tasks change too often for the history. A listener that asked gets one event for all changes of a quarter second. */
static void tell_tasks_soon(struct listener *l)
{
	if (l->tasks && l->stream && !l->ended && !l->full && !uv_is_active((uv_handle_t *)&l->timer))
		(void)uv_timer_start(&l->timer, on_tasks_due, 250, 0);
}

static void on_drained(void *arg)
{
	struct listener *l = arg;
	if (l->full) {
		l->full = false;
		tell_tasks_soon(l);
	}
	advance(l);
}

static const struct store *store_of(const struct api *a)
{
	return a->closing ? NULL : a->ops->store(a->arg);
}

/* The labels among a container's attributes may come from its image, so the stored service decides. */
static const char *stack_of_event(const struct api *a, const char *type, const char *id, const struct str_map *attrs)
{
	const struct store *s = store_of(a);
	const char *service = streq(type, "service") ? id : NULL;

	if (streq(type, "container") && attrs)
		service = smap_get(attrs, "com.docker.swarm.service.id");
	return s && service ? stack_of_object(STORE_SERVICE, store_get(s, STORE_SERVICE, service)) : NULL;
}

static void add_event(struct api *a, struct event *ev)
{
	struct events *e = a->events;
	while (e->next - e->first == HISTORY_MAX || (e->bytes + ev->bytes > HISTORY_BYTES && e->first < e->next))
		forget_first(e);
	*slot_of(e, e->next++) = ev;
	e->bytes += ev->bytes;
	for (struct listener *l = e->listeners; l; l = l->next)
		advance(l);
}

void api_event(struct api *a, const char *scope, const char *type, const char *action, const char *id,
               const struct str_map *attrs)
{
	add_event(a, event_new(scope, type, action, id, attrs, stack_of_event(a, type, id, attrs)));
}

/* ---- listening -------------------------------------------------------------------------------- */

static void on_handle_closed(uv_handle_t *h)
{
	struct listener *l = h->data;
	struct api *a = l->events->api;
	if (--l->handles == 0) {
		dlist_remove(l->events->listeners, l);
		filters_clear(&l->filters);
		free(l->stack);
		free(l);
	}
	api_handle_closed(a);
}

static void on_stream_closed(void *arg)
{
	struct listener *l = arg;
	l->stream = NULL;
	uv_close((uv_handle_t *)&l->timer, on_handle_closed);
	uv_close((uv_handle_t *)&l->more, on_handle_closed);
}

static void on_until(uv_timer_t *t)
{
	struct listener *l = CONTAINER_OF(t, struct listener, timer);
	l->last = true;
	advance(l);
}

void api_events(struct req *r)
{
	static const struct stream_ops ops = { on_drained, on_stream_closed };
	struct api *a = r->api;
	struct mesh_err err = { 0 };
	struct filters f = { 0 };
	int64_t since, until, now = clock_wall_ns();
	int rc = req_time(r, "since", &since, &err);
	if (!rc)
		rc = req_time(r, "until", &until, &err);
	if (!rc && until && since > until)
		rc = mesh_fail(&err, MESH_E_INVALID, "`since` time (%.40s) cannot be after `until` time (%.40s)",
		               req_query(r, "since"), req_query(r, "until"));
	if (rc) {
		req_fail(r, rc, &err);
		return;
	}
	if (req_filters(r, event_filters, &f))
		return;
	struct events *e = a->events;
	struct listener *l = XNEW(struct listener);
	*l = (struct listener){
		.events = e, .filters = f, .since = since, .until = until, .masked = r->read_only_user != NULL
	};
	l->stack = xstrdup(r->stack);
	dlist_push(e->listeners, l);
	l->handles = 2;
	(void)uv_timer_init(a->loop, &l->timer); /* neither can fail */
	(void)uv_idle_init(a->loop, &l->more);
	l->timer.data = l->more.data = l;
	api_handle_opened(a);
	api_handle_opened(a);
	l->stream = req_stream(r, 200, "application/json", &ops, l);
	l->at = since || until ? e->first : e->next;
	if (req_flag(r, "start") && since <= e->started_ns)
		say_started(l);
	if (l->at == e->first && e->first && since <= e->forgotten_ns)
		say_forgotten(l);
	l->last = until && until <= now;
	l->tasks = !until && !r->stack && req_flag(r, "tasks");
	if (until > now)
		(void)uv_timer_start(&l->timer, on_until, (uint64_t)((until - now) / NS_PER_MS + 1), 0);
	advance(l);
}

/* ---- changes in the store ---------------------------------------------------------------- */

static void note_change(struct str_map *attrs, const char *what, const char *old, const char *new)
{
	char key[64];
	if (streq(old, new))
		return;
	snprintf(key, sizeof(key), "%s.new", what);
	smap_set(attrs, key, new ? new : "");
	if (!old || !*old)
		return;
	snprintf(key, sizeof(key), "%s.old", what);
	smap_set(attrs, key, old);
}

static const char *image_of(const struct md_service *s)
{
	return s->spec.task.container ? s->spec.task.container->image : NULL;
}

static void service_changes(struct str_map *attrs, const struct md_service *old, const struct md_service *new)
{
	char a[24], b[24];
	snprintf(a, sizeof(a), "%llu", (unsigned long long)md_service_wanted(old));
	snprintf(b, sizeof(b), "%llu", (unsigned long long)md_service_wanted(new));
	note_change(attrs, "replicas", a, b);
	if (!streq(a, b) && new->scale)
		smap_set(attrs, "reason", new->scale->why ? new->scale->why : "");
	note_change(attrs, "image", image_of(old), image_of(new));
	int x = old->update_status ? old->update_status->state : 0,
	    y = new->update_status ? new->update_status->state : 0;
	note_change(attrs, "updatestate", md_update_state_names.names[x], md_update_state_names.names[y]);
}

static void node_changes(struct str_map *attrs, const struct md_node *old, const struct md_node *new)
{
	note_change(attrs, "state", md_node_state_names.names[old->status.state],
	            md_node_state_names.names[new->status.state]);
	note_change(attrs, "availability", md_availability_names.names[old->spec.availability],
	            md_availability_names.names[new->spec.availability]);
	note_change(attrs, "role", md_node_role_names.names[old->spec.role], md_node_role_names.names[new->spec.role]);
	/* The role of a node that managers promote or demote by themselves changes with a message. */
	if (old->spec.role != new->spec.role &&new->status.message && !streq(old->status.message, new->status.message))
		smap_set(attrs, "reason", new->status.message);
	if (new->status.state == MD_NODE_DISCONNECTED &&new->status.message &&
	    !streq(old->status.message, new->status.message))
		smap_set(attrs, "reason", new->status.message);
	const struct md_manager_status *was = old->manager, *is = new->manager;
	if (!was || !is)
		return;
	note_change(attrs, "leader", was->leader ? "true" : "false", is->leader ? "true" : "false");
	note_change(attrs, "reachability", md_reachability_names.names[was->reachability],
	            md_reachability_names.names[is->reachability]);
}

/* nearly_full: almost all addresses of a network are in use. */
static void on_filling(struct api *a, const struct md_network *old, const struct md_network *n)
{
	if (!n || !n->filling || (old && old->filling))
		return;
	CLEAN_SMAP struct str_map attrs = { 0 };
	smap_set(&attrs, "name", n->spec.name);
	smap_set(&attrs, "reason", n->filling);
	api_event(a, "swarm", "network", "nearly_full", n->meta.id, &attrs);
}

/* missed: times of a job by the clock have passed without a run. unscheduled: it has no next time. */
static void on_job(struct api *a, const struct md_service *old, const struct md_service *s)
{
	const struct md_job_status *was = old->job_status, *is = s->job_status;
	char text[CLOCK_TEXT_MAX];
	CLEAN_SMAP struct str_map attrs = { 0 };
	if (!was || !is)
		return;
	smap_set(&attrs, "name", s->spec.name);
	if (is->error && !was->error) {
		smap_set(&attrs, "reason", is->error);
		api_event(a, "swarm", "service", "unscheduled", s->meta.id, &attrs);
	}
	if (is->missed > was->missed) {
		smap_set(&attrs, "reason", is->missed_reason);
		smap_set(&attrs, "time", clock_format(is->last_missed, text));
		snprintf(text, sizeof(text), "%llu", (unsigned long long)(is->missed - was->missed));
		smap_set(&attrs, "count", text);
		api_event(a, "swarm", "service", "missed", s->meta.id, &attrs);
	}
}

/* reboot, reboot_done, reboot_failed: of a reboot by the leader. shutdown: the machine has begun to shut down. */
static void on_reboot(struct api *a, const struct md_node *old, const struct md_node *n)
{
	static const char *const actions[MD_REBOOT_STATE_MAX] = { [MD_REBOOT_REBOOTING] = "reboot",
		                                                  [MD_REBOOT_DONE] = "reboot_done",
		                                                  [MD_REBOOT_FAILED] = "reboot_failed" };
	CLEAN_SMAP struct str_map attrs = { 0 };
	smap_set(&attrs, "name", md_node_name(n));
	if (n->description.leaving && !old->description.leaving)
		api_event(a, "swarm", "node", "shutdown", n->meta.id, &attrs);
	if (!n->reboot || !actions[n->reboot->state] || (old->reboot && old->reboot->state == n->reboot->state))
		return;
	if (n->reboot->message)
		smap_set(&attrs, "reason", n->reboot->message);
	api_event(a, "swarm", "node", actions[n->reboot->state], n->meta.id, &attrs);
}

/* The disk of a node has become nearly full or full, or has room again. */
static void on_disk(struct api *a, const struct md_node *old, const struct md_node *n)
{
	static const char *const actions[MD_DISK_STATE_MAX] = { "disk_ok", "disk_nearly_full", "disk_full" };
	const struct md_disk *was = old ? old->description.disk : NULL, *is = n ? n->description.disk : NULL;
	int state = is ? is->state : MD_DISK_OK;
	if (!n || state == (was ? was->state : MD_DISK_OK))
		return;
	CLEAN_SMAP struct str_map attrs = { 0 };
	smap_set(&attrs, "name", n->description.hostname);
	if (is)
		smap_set(&attrs, "reason", is->why);
	api_event(a, "swarm", "node", actions[state], n->meta.id, &attrs);
}

static void say_waiting(struct api *a, const struct md_task *t, const char *why)
{
	CLEAN_SMAP struct str_map attrs = { 0 };
	smap_set(&attrs, "name", t->service_name);
	smap_set(&attrs, "reason", why);
	smap_set(&attrs, "task", t->meta.id);
	api_event(a, "swarm", "service", "waiting", t->service.s, &attrs);
}

/* A task has a new reason to wait. Several tasks of a service that begin to wait for the same reason give one event. */
static void on_waiting(struct api *a, const struct md_task *old, const struct md_task *t)
{
	const struct events *e = a->events;
	const struct event *last = e->next > e->first ? *slot_of(e, e->next - 1) : NULL;
	const char *why = t && t->status.state == MD_TASK_PENDING ? t->status.err : NULL;
	if (!why || !*why || ID_EMPTY(t->service) || (old && streq(old->status.err, why)))
		return;
	if (last && streq(last->action, "waiting") && streq(last->id, t->service.s) &&
	    streq(smap_get(&last->attrs, "reason"), why))
		return;
	say_waiting(a, t, why);
}

/* Each service that keeps a task on the node gives one event. */
void api_on_node_down(struct api *a, const struct store *s, const struct md_node *n)
{
	struct store_list l = store_tasks_of_node(s, n->meta.id);
	CLEAN_MAP struct map said = { 0 };
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		const struct md_service *sv = md_task_wanted(t) ? store_get(s, STORE_SERVICE, t->service.s) : NULL;
		bool final = t->slot && t->spec.restart && t->spec.restart->condition == MD_RESTART_NONE;
		bool held = sv && md_node_answers(n) && (md_runs_once(sv) || md_service_bound(sv));
		if (!sv || !(final || held || md_replace_after(&sv->spec.labels)) || map_put(&said, sv->meta.id, a))
			continue;
		CLEAN_FREE char *why = md_replace_why(sv, t, n, store_node_ref(s, n->meta.id, NULL));
		say_waiting(a, t, why);
	}
}

/* promote: a standby has become the copy in use, by a user's word or by itself. */
static void on_volume(struct api *a, const struct md_volume *old, const struct md_volume *v)
{
	const struct md_volume_copy *was = md_volume_standby(old), *is = was ? md_volume_copy_on(v, was->node.s) : NULL;
	CLEAN_SMAP struct str_map attrs = { 0 };
	char when[CLOCK_TEXT_MAX];
	if (!is || is->role != COPY_CURRENT || is->created_at != was->created_at || !is->taken_at)
		return;
	smap_set(&attrs, "to", is->node.s);
	smap_set(&attrs, "taken", clock_format(was->taken_at, when));
	api_event(a, "swarm", "volume", "promote", v->name, &attrs);
}

/* A move has a new state or has failed: one event for each of its volumes. */
static void on_move(struct api *a, const struct md_move *old, const struct md_move *m)
{
	if (!m || (old && old->state == m->state && old->failures >= m->failures))
		return;
	CLEAN_SMAP struct str_map attrs = { 0 };
	smap_set(&attrs, "state", md_move_state_names.names[m->state]);
	smap_set(&attrs, "from", m->from.s);
	smap_set(&attrs, "to", m->to.s);
	if (m->error)
		smap_set(&attrs, "reason", m->error);
	for (size_t i = 0; i < m->volumes.n; i++)
		api_event(a, "swarm", "volume", "move", m->volumes.v[i], &attrs);
}

static void set_node(struct str_map *attrs, const char *key, const node_id *node)
{
	if (!ID_EMPTY(*node))
		smap_set(attrs, key, node->s);
}

/* move: an address of the cluster has another holder, or none. refuse: its check has failed. */
static void on_address(struct api *a, const struct md_address *old, const struct md_address *is)
{
	bool refused = is->state == MD_ADDRESS_REFUSED && old->state != is->state;
	if (!refused && ID_EQ(old->holder, is->holder))
		return;
	CLEAN_SMAP struct str_map attrs = { 0 };
	smap_set(&attrs, "name", is->addr);
	set_node(&attrs, "from", &old->holder);
	set_node(&attrs, "to", &is->holder);
	if (is->reason)
		smap_set(&attrs, "reason", is->reason);
	api_event(a, "swarm", "address", refused ? "refuse" : "move", is->meta.id, &attrs);
}

/* volume: a task starts on an empty volume although another node has data, or on one of several copies. */
static void on_volume_note(struct api *a, const struct md_task *old, const struct md_task *t)
{
	if (!t || !t->volume_note || (old && old->volume_note))
		return;
	CLEAN_SMAP struct str_map attrs = { 0 };
	smap_set(&attrs, "name", t->service_name);
	smap_set(&attrs, "reason", t->volume_note);
	smap_set(&attrs, "task", t->meta.id);
	api_event(a, "swarm", "service", "volume", t->service.s, &attrs);
}

/* Tells of each port that has failed in the list, and not in the other. Short stalls would push out all other events. */
static void tell_ports(struct api *a, const struct md_task *t, const char *action, const struct dp_port_states *list,
                       const struct dp_port_states *other)
{
	LIST_EACH(list, const struct dp_port_state, p) {
		if (!dp_port_fails(p->fault) || dp_port_fails(dp_port_fault_of(other, p->port)))
			continue;
		CLEAN_SMAP struct str_map attrs = { 0 };
		CLEAN_FREE char *port = xasprintf("%u", p->port);
		smap_set(&attrs, "name", t->service_name);
		smap_set(&attrs, "port", port);
		smap_set(&attrs, "task", t->meta.id);
		if (list == &t->ejected)
			smap_set(&attrs, "reason", dp_port_fault_text(p->fault));
		api_event(a, "swarm", "service", action, t->service.s, &attrs);
	}
}

static void on_ejection(struct api *a, const struct md_task *old, const struct md_task *t)
{
	tell_ports(a, t, "eject", &t->ejected, &old->ejected);
	tell_ports(a, t, "uneject", &old->ejected, &t->ejected);
}

/* machine: one of a pool has a new state. backoff: the pool has not got a machine. */
static void on_pool(struct api *a, const struct md_pool *was, const struct md_pool *is)
{
	CLEAN_SMAP struct str_map attrs = { 0 };
	smap_set(&attrs, "name", is->spec.name);
	smap_set(&attrs, "reason", is->error ?: "");
	if (is->failures > was->failures)
		api_event(a, "swarm", "pool", "backoff", is->meta.id, &attrs);
	LIST_EACH(&is->machines, const struct md_machine, m) {
		if (m->turn <= was->turns)
			continue;
		smap_set(&attrs, "machine", m->instance.name);
		smap_set(&attrs, "state", md_machine_state_names.names[m->state]);
		smap_set(&attrs, "reason", m->reason ?: "");
		api_event(a, "swarm", "pool", "machine", is->meta.id, &attrs);
	}
}

void api_on_openings(struct api *a, const struct store *s, const struct store_event *ev)
{
	CLEAN_OPENINGS struct openings found = { 0 };
	openings_on_event(s, ev, &found);
	VEC_EACH(&found, const struct opening, o) {
		CLEAN_SMAP struct str_map attrs = { 0 };
		CLEAN_FREE char *reason = opening_text(o);
		smap_set(&attrs, "name", o->service->spec.name);
		smap_set(&attrs, "reason", reason);
		api_event(a, "swarm", "service", "more_open", o->service->meta.id, &attrs);
	}
}

static void on_task_change(struct api *a)
{
	for (struct listener *l = a->events->listeners; l; l = l->next)
		tell_tasks_soon(l);
}

/* The leader takes the later steps of a release, so their commands name nobody, but their services do. */
static const char *user_of(const struct api *a, const struct store_event *ev)
{
	const struct store *s = store_of(a);
	const struct md_service *was = ev->old, *is = ev->new;

	if (s && store_emitting_user(s))
		return store_emitting_user(s);
	if (ev->object != STORE_SERVICE || !is || (was && was->spec_since == is->spec_since))
		return NULL;
	return is->spec_user;
}

void api_on_store_event(void *api, const struct store_event *ev)
{
	static const char *const actions[] = { "create", "update", "remove" };
	const struct md_meta *o = ev->new ? ev->new : ev->old, *was = ev->old;
	if (ev->object == STORE_TASK)
		on_waiting(api, ev->old, ev->new);
	if (ev->object == STORE_TASK)
		on_volume_note(api, ev->old, ev->new);
	if (ev->object == STORE_TASK && ev->kind == STORE_UPDATED)
		on_ejection(api, ev->old, ev->new);
	if (ev->object == STORE_TASK)
		on_task_change(api);
	if (ev->object == STORE_NETWORK)
		on_filling(api, ev->old, ev->new);
	if (ev->object == STORE_NODE)
		on_disk(api, ev->old, ev->new);
	if (ev->object == STORE_NODE && ev->kind == STORE_UPDATED)
		on_reboot(api, ev->old, ev->new);
	if (ev->object == STORE_SERVICE && ev->kind == STORE_UPDATED)
		on_job(api, ev->old, ev->new);
	if (ev->object == STORE_ADDRESS && ev->kind == STORE_UPDATED)
		on_address(api, ev->old, ev->new);
	if (ev->object == STORE_POOL && ev->kind == STORE_UPDATED)
		on_pool(api, ev->old, ev->new);
	if (ev->object == STORE_VOLUME)
		on_volume(api, ev->old, ev->new);
	if (ev->object == STORE_MOVE) {
		on_move(api, ev->old, ev->new);
		return;
	}
	if (ev->object == STORE_CLUSTER || ev->object == STORE_TASK || ev->object == STORE_BANS ||
	    ev->object == STORE_VOLUME || ev->object == STORE_FORMER || ev->object == STORE_RELEASE ||
	    ev->object == STORE_PLAN || ev->object == STORE_BACKUP || ev->object == STORE_MEMBER ||
	    ev->object == STORE_NOTICES || ev->object == STORE_RESTORE || ev->object == STORE_VPN ||
	    ev->object == STORE_DNS)
		return;
	CLEAN_SMAP struct str_map attrs = { 0 };
	smap_set(&attrs, "name", store_name_of(ev->object, o));
	if (ev->kind == STORE_UPDATED && ev->object == STORE_SERVICE)
		service_changes(&attrs, ev->old, ev->new);
	if (ev->kind == STORE_UPDATED && ev->object == STORE_NODE)
		node_changes(&attrs, ev->old, ev->new);
	/* Changes made by the allocator and by heartbeats are no events. */
	if (ev->kind == STORE_UPDATED && attrs.n == 1 && was->version.index == o->version.index)
		return;

	const char *user = user_of(api, ev);
	if (user)
		smap_set(&attrs, "user", user);
	add_event(api, event_new("swarm", store_kind_name(ev->object), actions[ev->kind], o->id, &attrs,
	                         stack_of_object(ev->object, o)));
}
