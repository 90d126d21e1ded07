/* SPDX-License-Identifier: GPL-2.0-or-later */
/* service logs: the lines of all tasks, each with the task and node it comes from. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/core/buf.h"
#include "base/os/clock.h"
#include "base/text/log_position.h"
#include "base/core/map.h"
#include "base/core/schema.h"
#include "cli/core/poller.h"
#include "cli/core/terminal.h"
#include "cli/core/api.h"
#include "cli/service/service.h"
#include "cli/service/suggest.h"
#include "cli/core/show.h"
#include "cli/core/units.h"

#define RECONNECT_S 300 /* how long a follower waits for its daemon */

/* What the lines with the same details share. */
struct source {
	char *task;
	char *prefix; /* It stands between the time and the text, and is escaped for a terminal. */
};

struct logs {
	struct cli *c;
	struct cli side; /* a second connection, for looking up names during the stream */
	json_t *services, *nodes, *tasks;
	struct frames frames;
	struct buf piece;   /* the part of a frame, or of a terminal's line, that has arrived */
	struct map sources; /* details -> struct source */
	struct buf out;     /* lines that are not written yet */
	bool out_is_stderr;
	char *open[2];             /* the task whose line on stdout or stderr lacks its end */
	struct map positions;      /* task id -> struct log_position */
	struct log_position start; /* of tasks that have had no line */
	bool tty, connected;
	bool resumes; /* it asks for times and details, shown or not, to know the positions */
	bool raw, details, timestamps, no_ids, no_resolve, no_trunc;
	int digits;
};

static const json_t *lookup(struct logs *l, json_t **list, const char *path, const char *id)
{
	for (int attempt = 0; attempt < 2; attempt++) {
		EACH(o, *list)
			if (!strcmp(js(o, "ID"), id))
				return o;
		json_t *fresh;
		if (attempt || api_get(&l->side, &fresh, NULL, "%s", path) < 0)
			break;
		json_decref(*list);
		*list = json_escaped(fresh, false);
		json_decref(fresh);
	}
	return NULL;
}

/* Removes key=value from details ("a=1,b=2") and returns the value. */
static char *take_detail(char *details, const char *key)
{
	size_t n = strlen(key);

	for (char *p = details; *p;) {
		size_t len = strcspn(p, ",");
		if (len > n && !strncmp(p, key, n) && p[n] == '=') {
			char *v = xstrndup(p + n + 1, len - n - 1);
			memmove(p, p + len + (p[len] == ','), strlen(p + len + (p[len] == ',')) + 1);
			size_t rest = strlen(details);
			if (rest && details[rest - 1] == ',')
				details[rest - 1] = 0;
			return v;
		}
		p += len + (p[len] == ',');
	}
	return xstrdup("");
}

static void put_origin(struct logs *l, struct buf *out, const char *task_id, const char *node_id,
                       const char *service_id)
{
	const json_t *task = lookup(l, &l->tasks, "/tasks", task_id);
	/* A task that only a release keeps has a name, and no service. */
	const char *kept = l->no_resolve ? "" : js(task, "Name");
	const json_t *service = l->no_resolve || *kept ? NULL : lookup(l, &l->services, "/services", service_id);
	const json_t *node = l->no_resolve ? NULL : lookup(l, &l->nodes, "/nodes", node_id);
	CLEAN_FREE char *id = short_id(task_id, l->no_trunc);
	long long slot = ji(task, "Slot");
	char number[32];

	if (*kept)
		buf_printf(out, "%.*s.", (int)strcspn(kept, "."), kept);
	else
		buf_printf(out, "%s.", service ? js(service, "Spec.Name") : service_id);
	if (slot)
		snprintf(number, sizeof(number), "%lld", slot);
	else
		snprintf(number, sizeof(number), "%s", node_id);
	buf_puts(out, number);
	if (!l->no_ids)
		buf_printf(out, ".%s", id);
	int pad = slot ? l->digits - (int)strlen(number) : 0;
	buf_printf(out, "@%s%*s    | ", node ? js(node, "Description.Hostname") : node_id, pad > 0 ? pad : 0, "");
}

static const struct source *source_of(struct logs *l, const char *details)
{
	struct source *s = MAP_ENSURE(&l->sources, details, struct source);
	if (s->task)
		return s;

	CLEAN_FREE char *rest = xstrdup(details);
	CLEAN_FREE char *node = take_detail(rest, "com.docker.swarm.node.id");
	CLEAN_FREE char *service = take_detail(rest, "com.docker.swarm.service.id");
	s->task = take_detail(rest, "com.docker.swarm.task.id");

	CLEAN_BUF struct buf prefix = { 0 };
	if (!l->raw)
		put_origin(l, &prefix, s->task, node, service);
	if (l->details)
		buf_printf(&prefix, "%s ", l->raw ? details : rest);

	struct buf escaped = { 0 };
	terminal_escape(&escaped, prefix.data, prefix.len, true);
	s->prefix = buf_take_str(&escaped);
	return s;
}

static void source_free(struct source *s)
{
	free(s->task);
	free(s->prefix);
	free(s);
}

static bool is_new(struct logs *l, const char *task, const char *time, const char *text)
{
	int64_t ns;

	if (!l->resumes || starts_with(text, LOG_NOTICE) || clock_parse(time, &ns))
		return true;
	if (!map_has(&l->positions, task))
		map_put(&l->positions, task, xmemdup(&l->start, sizeof(l->start)));
	return log_position_advance(map_get(&l->positions, task), ns);
}

static const char *take_word(char **at)
{
	const char *word = *at;

	*at += strcspn(*at, " ");
	if (**at)
		*(*at)++ = 0;
	return word;
}

static void write_lines(struct logs *l)
{
	terminal_raw(l->out_is_stderr ? stderr : stdout, l->out.data, l->out.len);
	buf_clear(&l->out);
}

/* Lines of the other stream are written first, because both streams may go to one file. */
static struct buf *output(struct logs *l, bool errors)
{
	if (errors != l->out_is_stderr)
		write_lines(l);
	l->out_is_stderr = errors;
	return &l->out;
}

static void end_line(struct logs *l, bool errors)
{
	if (l->open[errors])
		buf_put_u8(output(l, errors), '\n');
	free(TAKE(l->open[errors]));
}

/* Prints "[time ][details ]text". A long line comes in several such pieces. The text stays as it is. */
static void print_piece(struct logs *l, bool errors)
{
	size_t n = l->piece.len;
	if (!n)
		return;

	CLEAN_FREE char *piece = buf_take_str(&l->piece);
	char *text = piece;
	const char *time = l->timestamps || l->resumes ? take_word(&text) : "";
	const struct source *source = source_of(l, !l->raw || l->details || l->resumes ? take_word(&text) : "");
	if (!is_new(l, source->task, time, text))
		return;

	struct buf *out = output(l, errors);
	if (!l->open[errors] || !streq(l->open[errors], source->task)) {
		end_line(l, errors);
		if (l->timestamps) {
			terminal_escape(out, time, strlen(time), true);
			buf_put_u8(out, ' ');
		}
		buf_puts(out, source->prefix);
	}
	buf_put(out, text, n - (size_t)(text - piece));
	str_set(&l->open[errors], piece[n - 1] == '\n' ? NULL : source->task);
}

static void on_frame(void *arg, int stream, const uint8_t *p, size_t n)
{
	struct logs *l = arg;

	buf_put(&l->piece, p, n);
	if (!l->frames.left)
		print_piece(l, stream == 2);
}

static void on_terminal(struct logs *l, const uint8_t *p, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		buf_put_u8(&l->piece, p[i]);
		if (p[i] == '\n')
			print_piece(l, false);
	}
}

static int read_logs(struct logs *l, const char *base, const char *tail, const char *since, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf(
		"%s?stdout=1&stderr=1&tail=%s%s%s%s%s%s", base, tail,
		!l->raw || l->details || l->resumes ? "&details=1" : "", flag_bool(l->c, "follow") ? "&follow=1" : "",
		l->timestamps || l->resumes ? "&timestamps=1" : "", *since ? "&since=" : "", since);
	struct http_request req = { .method = "GET", .path = path };
	CLEAN_BUF struct buf body = { 0 };
	int rc = api_stream(l->c, &req, err);

	l->connected = !rc;
	l->frames = (struct frames){ 0 };
	buf_clear(&l->piece);
	while (!rc && (rc = http_read(l->c->http, &body, err)) > 0) {
		rc = 0;
		if (l->tty)
			on_terminal(l, body.data, body.len);
		else
			rc = frames_feed(&l->frames, body.data, body.len, on_frame, l, err);
		buf_clear(&body);
		write_lines(l);
	}
	return rc;
}

/* Reads from the earliest position on. */
static int read_again(struct logs *l, const char *base, const char *since, struct mesh_err *err)
{
	int64_t from = l->start.time_ns;

	log_position_rewind(&l->start);
	MAP_FOREACH(&l->positions, e) {
		struct log_position *p = e->value;
		log_position_rewind(p);
		from = p->time_ns < from ? p->time_ns : from;
	}
	CLEAN_FREE char *seconds = xasprintf("%lld", (long long)(from / NS_PER_SEC));
	http_free(TAKE(l->c->http));
	http_free(TAKE(l->side.http));
	map_fini_with(&l->sources, source_free); /* A name may have been missing because of the outage. */
	return read_logs(l, base, "all", from ? seconds : since, err);
}

static bool is_refused(const struct logs *l)
{
	return l->frames.error_len || l->c->http->parser.status / 100 == 4;
}

static int read_to_end(struct logs *l, const char *base, const char *since, struct mesh_err *err)
{
	CLEAN_FREE char *tail = url_dup(flag_str(l->c, "tail"));

	if (*tail >= '0' && *tail <= '9')
		l->start = (struct log_position){ .time_ns = clock_wall_ns(), .tail = *tail != '0' };
	int rc = read_logs(l, base, tail, since, err);
	if (!l->resumes || !l->connected)
		return rc;

	struct poller poller = { .interval_ns = NS_PER_SEC };
	while (rc && rc != MESH_E_TLS && !is_refused(l)) {
		if (l->connected) {
			fprintf(stderr, LOG_NOTICE "are delayed: %s; connecting again)\n", mesh_err_text(err, rc));
			poller.deadline_ns = poller_deadline(RECONNECT_S * NS_PER_SEC);
		}
		if (poller_expired(&poller))
			break;
		poller_sleep(&poller);
		*err = (struct mesh_err){ 0 };
		rc = read_again(l, base, since, err);
	}
	return rc;
}

static int digits_of(long long n)
{
	int d = 1;

	for (; n >= 10; n /= 10)
		d++;
	return d;
}

/* The argument is the name of a service or the id of a task. */
static int log_target(struct logs *l, char **base, struct mesh_err *err)
{
	struct cli *c = l->c;
	JSON_CLEAN o = NULL;
	CLEAN_FREE char *arg = url_dup(c->args[0]);
	int rc = api_get(c, &o, err, "/services/%s", arg);

	if (!rc) {
		l->digits = digits_of(ji(o, "Spec.Mode.Replicated.Replicas"));
		l->tty = jb(o, "Spec.TaskTemplate.ContainerSpec.TTY");
		*base = xasprintf("/services/%s/logs", js(o, "ID"));
		return 0;
	}
	if (rc != MESH_E_NOT_FOUND)
		return rc;
	rc = api_get(c, &o, NULL, "/tasks/%s", arg);
	if (rc == MESH_E_NOT_FOUND)
		return service_suggest(c, c->args[0], mesh_fail(err, rc, "no such task or service: %s", c->args[0]),
		                       err);
	if (rc < 0)
		return mesh_fail(err, rc, "asking for task %s failed", c->args[0]);
	l->digits = digits_of(ji(o, "Slot"));
	l->tty = jb(o, "Spec.ContainerSpec.TTY");
	l->tasks = json_pack("[o]", json_escaped(o, false));
	*base = xasprintf("/tasks/%s/logs", js(o, "ID"));
	return 0;
}

static int run_logs(struct cli *c, struct mesh_err *err)
{
	struct logs l = { .c = c,
		          .side = { .host = c->host },
		          .raw = flag_bool(c, "raw"),
		          .details = flag_bool(c, "details"),
		          .timestamps = flag_bool(c, "timestamps"),
		          .no_ids = flag_bool(c, "no-task-ids"),
		          .no_resolve = flag_bool(c, "no-resolve"),
		          .no_trunc = flag_bool(c, "no-trunc") };
	CLEAN_FREE char *base = NULL;
	char since[64] = "";
	int rc = log_target(&l, &base, err);

	if (!rc && flag_given(c, "since"))
		rc = since_param(flag_str(c, "since"), since, sizeof(since), err);
	if (rc < 0)
		return rc;
	/* A terminal's output has no frames, so times within a long line could not be removed. */
	l.resumes = flag_bool(c, "follow") && !(l.raw && l.tty);
	rc = read_to_end(&l, base, since, err);
	print_piece(&l, false);
	end_line(&l, false);
	end_line(&l, true);
	write_lines(&l);
	buf_fini(&l.out);
	buf_fini(&l.piece);
	map_fini_with(&l.sources, source_free);
	map_free_values(&l.positions);
	http_free(l.side.http);
	json_decref(l.services);
	json_decref(l.nodes);
	json_decref(l.tasks);
	return rc;
}

static const struct flag logs_flags[] = {
	{ "details", 0, F_BOOL, NULL, NULL, "Show extra details provided to logs" },
	{ "follow", 'f', F_BOOL, NULL, NULL, "Follow log output" },
	{ "no-resolve", 0, F_BOOL, NULL, NULL, "Do not map IDs to Names in output" },
	{ "no-task-ids", 0, F_BOOL, NULL, NULL, "Do not include task IDs in output" },
	{ "no-trunc", 0, F_BOOL, NULL, NULL, "Do not truncate output" },
	{ "raw", 0, F_BOOL, NULL, NULL, "Do not neatly format logs" },
	{ "since", 0, F_STR, NULL, NULL,
	  "Show logs since timestamp (e.g. \"2013-01-02T13:23:37Z\") or relative (e.g. \"42m\" for 42 minutes)" },
	{ "tail", 'n', F_STR, NULL, "all", "Number of lines to show from the end of the logs" },
	{ "timestamps", 't', F_BOOL, NULL, NULL, "Show timestamps" },
};
const struct command service_logs_command = {
	.name = "logs",
	.usage = "SERVICE|TASK",
	.summary = "Fetch the logs of a service or task",
	FLAGS(logs_flags),
	.run = run_logs,
	.min = 1,
	.max = 1,
	.comp = "service",
	.example = "  meshctl service logs -f --tail 10 web",
};
