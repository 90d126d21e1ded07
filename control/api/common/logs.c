/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/common/logs.h"

#include "base/os/clock.h"
#include "base/text/log_position.h"
#include "base/net/http.h"
#include "base/core/mem.h"
#include "control/api/http/duplex.h"
#include "control/model/log/source.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

#define LOOK_AGAIN_MS 300 /* how often a followed service is checked for new tasks and lost logs */

struct log_source {
	struct logread *lr;
	struct api_logs *many;
	struct agent_log *one;
	struct log_source *next;
	bool paused;
};
struct opened {
	struct log_position position;
	bool lost;
};
/* One client that reads logs. Freed when its stream, its timer and its sources are all closed. */
struct logread {
	struct api *api;
	struct stream *stream; /* NULL once closed */
	struct log_request q;
	struct log_source *sources;
	struct map opened; /* task id -> struct opened */
	struct map away;   /* ids of nodes whose absence the client has been told */
	uv_timer_t look;
	bool looking;
	char *chosen; /* of one container, see log_chosen */
	char task[MESH_ID_LEN + 1], node_id[MESH_ID_LEN + 1], service_id[MESH_ID_LEN + 1];
};

/* ---- format ----------------------------------------------------------------------------------- */

static void put_header(struct buf *out, int stream, size_t n)
{
	uint8_t h[8];
	frame_head(h, stream, n);
	buf_put(out, h, sizeof(h));
}

static void put_pair(struct buf *out, const char *key, const char *value)
{
	if (out->len)
		buf_puts(out, ",");
	url_escape(out, key);
	buf_puts(out, "=");
	url_escape(out, value);
}

void log_chosen(struct buf *out, const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	const struct md_log_source source = { .labels = c ? &c->labels : NULL, .env = c ? &c->env : NULL };
	CLEAN_SMAP struct str_map chosen = { 0 };
	(void)md_log_attributes(t->spec.log_driver, &source, &chosen, NULL); /* a bad expression chooses nothing */
	for (size_t i = 0; i < chosen.n; i++)
		put_pair(out, chosen.v[i].key, chosen.v[i].value);
}

void log_line_format(struct buf *out, const struct log_request *q, const struct api_log_line *l)
{
	CLEAN_BUF struct buf line = { 0 };
	if (q->timestamps) {
		/* Always nine digits, so that columns are aligned. */
		char t[CLOCK_TEXT_MAX];
		clock_format(l->time_ns - l->time_ns % NS_PER_SEC, t);
		buf_put(&line, t, strlen(t) - 1);
		buf_printf(&line, ".%09lldZ ", (long long)(l->time_ns % NS_PER_SEC));
	}
	if (q->details) {
		bool chosen = l->chosen && *l->chosen && !q->masked;
		buf_puts(&line, chosen ? l->chosen : "");
		if (*l->task)
			buf_printf(&line,
			           "%scom.docker.swarm.node.id=%s,com.docker.swarm.service.id=%s,"
			           "com.docker.swarm.task.id=%s",
			           chosen ? "," : "", l->node, l->service, l->task);
		buf_puts(&line, " ");
	}
	buf_put(&line, l->text, l->n);
	if (!l->open)
		buf_put_u8(&line, '\n');
	if (!q->tty)
		put_header(out, l->stream, line.len);
	buf_put(out, line.data, line.len);
}

/* ---- request ---------------------------------------------------------------------------------- */

static int query_tail(struct req *r, int64_t *out, struct mesh_err *err)
{
	const char *v = req_query(r, "tail");
	*out = -1;
	if (!v || !*v || strcasecmp(v, "all") == 0)
		return 0;
	int rc = req_number(r, "tail", -1, out, err);
	if (*out < 0)
		*out = -1;
	return rc;
}

int log_request_parse(struct req *r, struct log_request *q, struct mesh_err *err)
{
	*q = (struct log_request){ .timestamps = req_flag(r, "timestamps"), .details = req_flag(r, "details") };
	q->masked = r->read_only_user != NULL;
	q->opts.out = req_flag(r, "stdout");
	q->opts.err = req_flag(r, "stderr");
	q->opts.follow = req_flag(r, "follow");
	if (!q->opts.out && !q->opts.err)
		return mesh_fail(err, MESH_E_INVALID, "Bad parameters: you must choose at least one stream");
	int rc = req_time(r, "since", &q->opts.since, err);
	if (!rc)
		rc = req_time(r, "until", &q->opts.until, err);
	return rc ? rc : query_tail(r, &q->opts.tail, err);
}

/* ---- reading ---------------------------------------------------------------------------------- */

static void logread_free(struct logread *lr)
{
	if (lr->stream || lr->looking || lr->sources)
		return;
	map_free_values(&lr->opened);
	map_fini(&lr->away);
	free(lr->chosen);
	free(lr);
}

static void check_end(struct logread *lr)
{
	if (lr->stream && !lr->sources && !lr->looking)
		stream_end(lr->stream);
}

static void on_look_closed(uv_handle_t *h)
{
	struct logread *lr = CONTAINER_OF((uv_timer_t *)h, struct logread, look);
	struct api *a = lr->api;
	lr->looking = false;
	check_end(lr);
	logread_free(lr);
	api_handle_closed(a);
}

static void stop_looking(struct logread *lr)
{
	if (lr->looking && !uv_is_closing((uv_handle_t *)&lr->look))
		uv_close((uv_handle_t *)&lr->look, on_look_closed);
}

static void source_drop(struct log_source *s)
{
	struct log_source **p = &s->lr->sources;
	while (*p != s)
		p = &(*p)->next;
	*p = s->next;
	free(s);
}

static bool send_line(struct log_source *s, const struct api_log_line *l)
{
	struct logread *lr = s->lr;
	struct buf out = { 0 }, chosen = { 0 };
	struct api_log_line line = *l;
	if (!lr->stream)
		return true;
	const struct store *all = s->many && lr->q.details ? lr->api->ops->store(lr->api->arg) : NULL;
	const struct md_task *t = all ? store_get(all, STORE_TASK, l->task) : NULL;
	if (t) {
		log_chosen(&chosen, t);
		line.chosen = buf_str(&chosen);
	}
	log_line_format(&out, &lr->q, &line);
	buf_fini(&chosen);
	s->paused = !stream_write(lr->stream, out.data, out.len);
	buf_fini(&out);
	return !s->paused;
}

static void source_ended(struct log_source *s, int code, const struct mesh_err *err)
{
	struct logread *lr = s->lr;
	if (code && lr->stream) {
		CLEAN_BUF struct buf out = { 0 };
		const char *text = mesh_err_text(err, code);
		if (!lr->q.tty)
			put_header(&out, 3, strlen(text));
		buf_puts(&out, text);
		if (lr->q.tty)
			buf_puts(&out, "\r\n");
		(void)stream_write(lr->stream, out.data, out.len);
	}
	source_drop(s);
	check_end(lr);
	logread_free(lr);
}

static bool on_many_line(void *arg, const struct api_log_line *l)
{
	struct log_source *s = arg;
	struct logread *lr = s->lr;
	struct opened *o = lr->q.opts.follow ? map_get(&lr->opened, l->task) : NULL;
	if (!o)
		return send_line(s, l);
	if (l->lost) {
		o->lost = true;
		bool told = map_put(&lr->away, l->node, lr) != NULL;
		return told || send_line(s, l);
	}
	(void)map_del(&lr->away, l->node);
	return !log_position_advance(&o->position, l->time_ns) || send_line(s, l);
}

static void on_many_end(void *arg, int code, const struct mesh_err *err)
{
	source_ended(arg, code, err);
}

static bool on_one_line(void *arg, const struct agent_log_line *l)
{
	struct log_source *s = arg;
	struct api_log_line line = { l->stream, l->time_ns, s->lr->node_id, s->lr->service_id, s->lr->task,
		                     l->text,   l->n,       l->open,        s->lr->chosen };
	return send_line(s, &line);
}

static void on_one_end(void *arg, int code, const struct mesh_err *err)
{
	struct log_source *s = arg;
	if (s->one)
		agent_log_close(s->one); /* the agent frees it only here */
	s->one = NULL;
	source_ended(s, code, err);
}

static void on_drained(void *arg)
{
	struct logread *lr = arg;
	for (struct log_source *s = lr->sources, *next; s; s = next) {
		next = s->next;
		if (!s->paused)
			continue;
		s->paused = false;
		if (s->many)
			lr->api->ops->logs_resume(s->many);
		else if (s->one)
			agent_log_resume(s->one);
	}
}

static void on_closed(void *arg)
{
	struct logread *lr = arg;
	lr->stream = NULL;
	while (lr->sources) {
		struct log_source *s = lr->sources;
		if (s->many)
			lr->api->ops->logs_close(s->many);
		else if (s->one)
			agent_log_close(s->one);
		source_drop(s);
	}
	stop_looking(lr);
	logread_free(lr);
}

static const struct stream_ops stream_ops = { .drained = on_drained, .closed = on_closed };

static struct logread *logread_new(struct req *r, const struct log_request *q)
{
	struct logread *lr = XNEW(struct logread);
	lr->api = r->api;
	lr->q = *q;
	lr->stream = req_stream(
		r, 200, q->tty ? "application/vnd.docker.raw-stream" : "application/vnd.docker.multiplexed-stream",
		&stream_ops, lr);
	return lr;
}

static struct log_source *source_new(struct logread *lr)
{
	struct log_source *s = XNEW(struct log_source);
	*s = (struct log_source){ .lr = lr, .next = lr->sources };
	lr->sources = s;
	return s;
}

static void open_tasks(struct logread *lr, const char *const *tasks, size_t n, const struct agent_log_opts *o)
{
	static const struct api_logs_ops ops = { .on_line = on_many_line, .on_end = on_many_end };
	struct api *a = lr->api;
	if (!n)
		return;
	struct opened start = { .position = { .time_ns = o->since, .tail = o->tail > 0 } };
	if (o->tail >= 0 && o->since < clock_wall_ns())
		start.position.time_ns = clock_wall_ns();
	for (size_t i = 0; i < n; i++)
		if (!map_has(&lr->opened, tasks[i]))
			(void)map_put(&lr->opened, tasks[i], xmemdup(&start, sizeof(start)));
	struct log_source *s = source_new(lr);
	s->many = a->ops->logs_open(a->arg, tasks, n, o, &ops, s);
	if (!s->many)
		source_drop(s);
}

/* A node that has not got a task yet would answer with an empty log. */
static bool has_arrived(const struct md_task *t)
{
	return !ID_EMPTY(t->node) && t->status.state > MD_TASK_ASSIGNED;
}

/* Opens lost logs again where they broke off. True: some still wait for their nodes. */
static bool open_lost(struct logread *lr, const struct store *s)
{
	bool waits = false;
	MAP_FOREACH(&lr->opened, e) {
		struct opened *log = e->value;
		const char *id = e->key;
		const struct md_task *task = log->lost ? store_get(s, STORE_TASK, id) : NULL;
		if (!task)
			continue;
		const struct md_node *node = store_get(s, STORE_NODE, task->node.s);
		if (node && (node->status.state == MD_NODE_DOWN || !has_arrived(task))) {
			waits = true;
			continue;
		}
		struct agent_log_opts o = lr->q.opts;
		o.tail = -1;
		o.since = log->position.time_ns;
		log->lost = false;
		log_position_rewind(&log->position);
		open_tasks(lr, &id, 1, &o);
	}
	return waits;
}

/* A followed service may get new tasks: add their logs, from the beginning. */
static void open_new(struct logread *lr, const struct store *s)
{
	struct VEC(const char *) ids = { 0 };
	struct store_list l = store_tasks_of_service(s, lr->q.service);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *task = l.v[i];
		if (has_arrived(task) && !map_has(&lr->opened, task->meta.id))
			vec_push(&ids, task->meta.id);
	}
	struct agent_log_opts o = lr->q.opts;
	o.tail = -1;
	open_tasks(lr, ids.data, ids.len, &o);
	vec_fini(&ids);
}

static void on_look(uv_timer_t *t)
{
	struct logread *lr = CONTAINER_OF(t, struct logread, look);
	const struct store *s = lr->api->ops->store(lr->api->arg);
	bool waits = s && open_lost(lr, s);
	if (s && store_get(s, STORE_SERVICE, lr->q.service))
		open_new(lr, s);
	else if (lr->q.service[0] || (!waits && !lr->sources))
		stop_looking(lr); /* the open logs are read to their end */
}

/* Answers r with the logs of these tasks. */
static void logs_of_tasks(struct req *r, const struct log_request *q, const char *const *tasks, size_t n)
{
	struct logread *lr = logread_new(r, q);
	if (q->opts.follow && !uv_timer_init(lr->api->loop, &lr->look)) {
		lr->looking = true;
		api_handle_opened(lr->api);
		(void)uv_timer_start(&lr->look, on_look, LOOK_AGAIN_MS, LOOK_AGAIN_MS);
	}
	open_tasks(lr, tasks, n, &q->opts);
	check_end(lr);
}

void logs_of_container(struct req *r, const struct log_request *q, const struct agent_container *c)
{
	struct logread *lr = logread_new(r, q);
	struct log_source *s = source_new(lr);
	struct buf chosen = { 0 };
	log_chosen(&chosen, c->task);
	lr->chosen = xstrdup(buf_str(&chosen));
	buf_fini(&chosen);
	if (!md_task_standalone(c->task))
		mesh_id_set(lr->task, c->task->meta.id);
	mesh_id_set(lr->node_id, c->task->node.s);
	mesh_id_set(lr->service_id, c->task->service.s);
	struct agent_log *one =
		agent_log_open(api_agent(r->api), c->task->meta.id, &q->opts, on_one_line, on_one_end, s);
	/* The log may have ended inside agent_log_open: s is freed then. */
	if (lr->sources == s && one)
		s->one = one;
	else if (lr->sources == s)
		source_ended(s, MESH_E_NOT_FOUND, NULL);
}

/* ---- handlers --------------------------------------------------------------------------------- */

static bool is_tty(const struct md_task_spec *t)
{
	return t->container && t->container->tty;
}

void api_service_logs(struct req *r)
{
	struct mesh_err err = { 0 };
	struct log_request q;
	const void *found = NULL;
	int rc = api_find(r, STORE_SERVICE, &found, &err);
	if (!rc)
		rc = log_request_parse(r, &q, &err);
	if (rc) {
		req_fail(r, rc, &err);
		return;
	}
	const struct md_service *sv = found;
	struct store_list l = store_tasks_of_service(r->store, sv->meta.id);
	CLEAN_VEC struct VEC(const char *) ids = { 0 };
	for (size_t i = 0; i < l.n; i++)
		if (q.opts.follow ? has_arrived(l.v[i]) : !ID_EMPTY(((const struct md_task *)l.v[i])->node))
			vec_push(&ids, ((const struct md_task *)l.v[i])->meta.id);
	q.tty = is_tty(&sv->spec.task);
	mesh_id_set(q.service, sv->meta.id);
	logs_of_tasks(r, &q, ids.data, ids.len);
}

void api_task_logs(struct req *r)
{
	struct mesh_err err = { 0 };
	struct log_request q;
	const void *found = NULL;
	int rc = api_find(r, STORE_TASK, &found, &err);
	if (!rc)
		rc = log_request_parse(r, &q, &err);
	if (rc) {
		req_fail(r, rc, &err);
		return;
	}
	const struct md_task *t = found;
	const char *id = t->meta.id;
	q.tty = is_tty(&t->spec);
	logs_of_tasks(r, &q, &id, ID_EMPTY(t->node) ? 0 : 1);
}
