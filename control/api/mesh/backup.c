/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The swarm to a file and back: GET /_mesh/swarm/backup, POST /_mesh/swarm/restore. The passphrase is in a header, in base64. */
#include "base/os/clock.h"
#include "base/text/base64.h"
#include "base/core/mem.h"
#include "control/api/mesh/handlers.h"

#define PASSPHRASE "X-Mesh-Passphrase"

/* NULL after having answered; the caller wipes and frees it. */
static char *take_passphrase(struct req *r)
{
	const char *text = req_header(r, PASSPHRASE);
	struct bytes b = { 0 };
	if (!text || base64url_decode(text, &b) || !b.n || memchr(b.p, 0, b.n)) {
		bytes_set(&b, NULL, 0);
		req_error(r, 400, "a passphrase is required, in the header " PASSPHRASE " in base64");
		return NULL;
	}
	char *out = xstrndup((char *)b.p, b.n);
	mesh_wipe(b.p, b.n);
	bytes_set(&b, NULL, 0);
	return out;
}

static void drop_passphrase(char *p)
{
	free_secret(p);
}

/* ---- out -------------------------------------------------------------------------------------- */

struct saving {
	struct req *r;
	struct api_backup *op; /* NULL once it has ended */
	struct stream *stream; /* NULL: not begun, or closed */
	bool began;
};

static void saving_free(struct saving *s)
{
	if (s->op || s->stream)
		return;
	req_unref(s->r);
	free(s);
}

static void on_drained(void *arg)
{
	struct saving *s = arg;
	if (s->op)
		s->r->api->ops->backup_resume(s->op);
}

static void on_closed(void *arg)
{
	struct saving *s = arg;
	s->stream = NULL;
	if (s->op)
		s->r->api->ops->backup_close(TAKE(s->op));
	saving_free(s);
}

static const struct stream_ops stream_ops_ = { on_drained, on_closed };

static bool on_data(void *arg, const uint8_t *p, size_t n)
{
	struct saving *s = arg;
	if (!s->began && req_live(s->r)) {
		s->began = true;
		s->stream = req_stream(s->r, 200, "application/octet-stream", &stream_ops_, s);
	}
	return s->stream && stream_write(s->stream, p, n);
}

static void on_end(void *arg, int code, const struct mesh_err *err)
{
	struct saving *s = arg;
	s->op = NULL;
	if (s->stream && code)
		stream_fail(s->stream);
	else if (s->stream)
		stream_end(s->stream);
	else if (!s->began && req_live(s->r))
		req_fail(s->r, code ? code : MESH_E_CLOSED, err);
	saving_free(s);
}

void api_mesh_backup(struct req *r)
{
	static const struct api_backup_ops ops = { on_data, on_end };
	char *passphrase = take_passphrase(r);
	if (!passphrase)
		return;
	struct saving *s = XNEW(struct saving);
	*s = (struct saving){ .r = req_ref(r) };
	s->op = r->api->ops->backup_open(r->api->arg, passphrase, &ops, s);
	drop_passphrase(passphrase);
}

/* ---- in --------------------------------------------------------------------------------------- */

struct restoring {
	struct req *r;
	const struct api_ops *ops;
	struct api_restore *op; /* NULL once it has ended */
	bool body;              /* more of it may come */
};

static void restoring_free(struct restoring *x)
{
	if (x->op || x->body)
		return;
	req_unref(x->r);
	free(x);
}

static size_t on_body(void *arg, const char *p, size_t n)
{
	struct restoring *x = arg;
	return x->op ? x->ops->restore_data(x->op, p, n) : n;
}

static void on_body_end(void *arg)
{
	struct restoring *x = arg;
	x->body = false;
	if (x->op)
		x->ops->restore_end(x->op);
	else
		restoring_free(x);
}

static void on_body_gone(void *arg)
{
	struct restoring *x = arg;
	x->body = false;
	if (x->op)
		x->ops->restore_close(TAKE(x->op));
	restoring_free(x);
}

static void on_more(void *arg)
{
	req_body_more(((struct restoring *)arg)->r);
}

static void on_done(void *arg, int code, const char *node, const struct mesh_err *err)
{
	struct restoring *x = arg;
	x->op = NULL;
	if (req_live(x->r) && code)
		req_fail(x->r, code, err);
	else if (req_live(x->r))
		req_reply_id(x->r, 200, "NodeID", node);
	restoring_free(x);
}

enum restore_kind { RESTORE_PLAIN, RESTORE_DRILL };

static void restore(struct req *r, enum restore_kind kind)
{
	static const struct body_ops taker = { on_body, on_body_end, on_body_gone };
	static const struct api_restore_ops ops = { on_more, on_done };
	struct api_local_state l;
	api_local(r->api, &l);
	if (streq(l.state, "pending")) {
		req_error(r, 409, "another swarm operation is under way on this node; try again");
		return;
	}
	if (!streq(l.state, "inactive")) {
		req_error(r, 503,
		          "this node is part of a swarm: a backup is restored on a node that is in none (swarm leave)");
		return;
	}
	int64_t saved_at;
	const char *backup = req_query(r, "backup");
	if (backup ? clock_parse(backup, &saved_at) != 0 : kind == RESTORE_DRILL) {
		req_error(r, 400, "backup must be the name of a backup, such as 2027-01-31T03:00:00Z");
		return;
	}
	char *passphrase = take_passphrase(r);
	if (!passphrase)
		return;
	struct api_restore_request q = { .passphrase = passphrase,
		                         .advertise_addr = req_query(r, "advertiseAddr"),
		                         .listen_addr = req_query(r, "listenAddr"),
		                         .data_path_addr = req_query(r, "dataPathAddr"),
		                         .paused = req_flag(r, "pause"),
		                         .backup = backup,
		                         .drill = kind == RESTORE_DRILL };
	struct restoring *x = XNEW(struct restoring);
	*x = (struct restoring){ .r = req_ref(r), .ops = r->api->ops, .body = true };
	x->op = r->api->ops->restore_open(r->api->arg, &q, &ops, x);
	drop_passphrase(passphrase);
	req_take_body(r, &taker, x);
}

void api_mesh_restore(struct req *r)
{
	restore(r, RESTORE_PLAIN);
}

void api_mesh_drill(struct req *r)
{
	restore(r, RESTORE_DRILL);
}
