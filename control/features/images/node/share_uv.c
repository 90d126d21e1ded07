/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The manager says who has an image (finds_uv.c). The node that has it sends an archive with the layers that the
 * other lacks.
 *
 *   asker -> holder   NET_CALL "image", with the image and the layers that the asker has
 *   holder -> asker   NET_DATA: the archive, in stream PACKED compressed if the asker allows that; NET_END
 *
 * The archive of an image is the same on all nodes. So after a broken connection any of them can send the rest:
 *
 *   asker -> holder   NET_CALL "rest", since = number of bytes that have arrived; before the layers a hash of the last
 *                     TAIL_MAX of them. If the holder's archive has others there, it refuses.
 */
#include <stdio.h>
#include <unistd.h>

#include "base/os/io.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/net/underlay.h"
#include "base/core/sha256.h"
#include "control/agent/files.h"
#include "control/features/images/node/share.h"
#include "control/image/images.h"
#include "control/image/packed.h"

#define OPEN_MS 3000
#define SILENT_MS 300000 /* a holder sends nothing while it skips to the rest of a large archive */
#define AGAIN_MS 300
#define NAT_TRIES 3   /* connections without an answer, while the path to a new node may still be sought */
#define WAIT_MS 60000 /* for other nodes, without a byte; then the image is pulled from its registry */
#define TAIL_MAX (64 << 10)

enum { PLAIN = 1, PACKED }; /* streams */

struct serving {
	struct share *s;
	struct rpc_call *call;
	struct agent_files *files; /* the archive, until it has ended */
	int64_t skip;              /* bytes that the other has already */
	struct buf tail;           /* the last of them */
	char want[72];             /* the hash that the other gave for them */
};
struct fetch {
	struct share *s;
	struct images_fetch *f;
	struct rpc_request *find; /* to the leader */
	struct rpc_dial *dial;    /* to a holder */
	struct str_list nodes;
	size_t at;
	char *id;
	uv_timer_t timer;
	uint64_t until;
	bool busy;       /* a node has the image, but sends it to others now */
	unsigned silent; /* connections through NAT that got no answer */
	bool rest;       /* the present node was asked for the rest */
	struct image_packed *packed;
	int64_t bytes, before; /* received; received before the present node was asked */
};
struct share {
	struct share_env env;
	size_t serving;
	struct VEC(struct fetch *) fetches;
};

/* ---- sending ---- */

static const struct mesh_err other_archive = { MESH_E_CONFLICT,
	                                       "this node's archive of the image begins with other bytes" };

static void serving_free(void *arg)
{
	CLEAN_FREE struct serving *v = arg;
	if (v->files)
		agent_files_close(v->files);
	v->s->serving--;
	buf_fini(&v->tail);
}

static void serving_end(struct serving *v, int code, const struct mesh_err *err)
{
	rpc_end(v->call, code, err);
	serving_free(v);
}

static void on_head(void *, const struct agent_files_head *)
{
}

/* Drops bytes that the other node has. Returns their number, or n if it has ended the call. */
static size_t skip_known(struct serving *v, const uint8_t *p, size_t n)
{
	size_t drop = v->skip < (int64_t)n ? (size_t)v->skip : n;
	int64_t before = v->skip - TAIL_MAX;
	size_t from = before <= 0 ? 0 : before < (int64_t)drop ? (size_t)before : drop;
	char is[72];
	buf_put(&v->tail, p + from, drop - from);
	v->skip -= (int64_t)drop;
	if (v->skip)
		return drop;
	sha256_text(v->tail.data, v->tail.len, is);
	buf_fini(&v->tail);
	if (streq(is, v->want))
		return drop;
	serving_end(v, other_archive.code, &other_archive);
	return n;
}

static bool on_data(void *arg, const uint8_t *p, size_t n)
{
	struct serving *v = arg;
	size_t known = v->skip ? skip_known(v, p, n) : 0;
	return known == n || rpc_write(v->call, p + known, n - known);
}

static void on_files_end(void *arg, int code, const struct mesh_err *err)
{
	struct serving *v = arg;
	v->files = NULL;
	if (!code && v->skip)
		serving_end(v, other_archive.code, &other_archive);
	else
		serving_end(v, code, err);
}

static void on_room(void *arg)
{
	agent_files_resume(((struct serving *)arg)->files);
}

void share_serve(struct share *s, struct rpc_call *call)
{
	static const struct agent_files_ops files_ops = { on_head, on_data, NULL, on_files_end };
	static const struct rpc_call_ops ops = { .on_room = on_room };
	const struct wire_call *q = call->request;
	struct mesh_err err = { 0 };
	bool rest = streq(q->what, "rest");
	if (q->args.n < 1u + rest || (rest && q->since <= 0)) {
		rpc_fail(call, MESH_E_PROTOCOL, "the call does not say which bytes of which image it wants");
		return;
	}
	if (s->serving >= SERVING_MAX) {
		rpc_end(call, mesh_fail(&err, MESH_E_EXHAUSTED, "this node sends images to %zu others", s->serving),
		        &err);
		return;
	}
	const struct images_share want = { .ref = q->args.v[0],
		                           .have = { .v = q->args.v + 1 + rest, .n = q->args.n - 1 - rest },
		                           .packed = q->packed && !rest };
	struct serving *v = XNEW(struct serving);
	*v = (struct serving){ s, call, .skip = rest ? q->since : 0 };
	snprintf(v->want, sizeof(v->want), "%s", rest ? q->args.v[1] : "");
	s->serving++;
	call->ops = &ops;
	call->data_stream = want.packed ? PACKED : PLAIN;
	rpc_defer(call, serving_free, v);
	int rc = agent_image_share(s->env.agent, &want, &files_ops, v, &v->files, &err);
	if (rc)
		serving_end(v, rc, &err);
}

void share_describe(const struct share *s, const char *image, struct wire_has *out)
{
	struct images *im = agent_images(s->env.agent);
	out->id = (char *)(uintptr_t)(s->env.port->listener ? images_shareable(im, image) : NULL);
	out->digest = (char *)(uintptr_t)(out->id ? image_registry_digest(images_find(im, image), image) : NULL);
	out->pulling = !out->id && images_pulling(im, image);
	out->origin = out->id ? images_find(im, image)->origin : (node_id){ 0 };
}

/* ---- fetching ---- */

static void ask_manager(uv_timer_t *timer);
static void next_node(struct fetch *x);

static void on_timer_closed(uv_handle_t *h)
{
	CLEAN_FREE struct fetch *x = h->data;
	strs_clear(&x->nodes);
	image_packed_free(x->packed);
	free(x->id);
}

static void fetch_end(struct fetch *x, int code, const struct mesh_err *err)
{
	rpc_leader_cancel(x->find);
	rpc_dial_cancel(x->dial);
	vec_remove_item(&x->s->fetches, x);
	uv_close((uv_handle_t *)&x->timer, on_timer_closed);
	x->f->done(x->f, code, x->id, err);
}

static void nobody(struct fetch *x)
{
	struct mesh_err err = { 0 };
	fetch_end(x, mesh_fail(&err, MESH_E_NOT_FOUND, "no other node has it"), &err);
}

static void later(struct fetch *x)
{
	if (uv_now(x->s->env.loop) > x->until)
		nobody(x);
	else
		uv_timer_start(&x->timer, ask_manager, AGAIN_MS + mesh_rng_below(x->s->env.rng, AGAIN_MS), 0);
}

/* Begins the archive anew. False: the file cannot be emptied. */
static bool drop_bytes(struct fetch *x)
{
	if (x->bytes && (ftruncate(x->f->fd, 0) || lseek(x->f->fd, 0, SEEK_SET)))
		return false;
	x->bytes = 0;
	return true;
}

static void on_found(void *arg, const struct wire_found *found)
{
	struct fetch *x = arg;
	x->find = NULL;
	strs_clear(&x->nodes);
	strs_add_all(&x->nodes, &found->nodes);
	/* The managers may have another image under that name by now. */
	bool same = !found->id || streq(found->id, x->id) || drop_bytes(x);
	str_set(&x->id, found->id);
	snprintf(x->f->digest, sizeof(x->f->digest), "%s", found->digest ? found->digest : "");
	x->f->origin = found->origin;
	x->at = 0;
	x->busy = x->bytes > 0;
	if (!same)
		nobody(x);
	else if (x->nodes.n)
		next_node(x);
	else if (found->wait || x->bytes)
		later(x);
	else
		nobody(x);
}

static void ask_manager(uv_timer_t *timer)
{
	struct fetch *x = timer->data;
	x->find = rpc_leader_find(x->s->env.leader, x->f->ref, on_found, x);
	if (!x->find && x->bytes) /* the node that sent them may be the manager */
		later(x);
	else if (!x->find)
		nobody(x);
}

/* The hash of the last bytes that have arrived. */
static bool hash_tail(const struct fetch *x, char out[72])
{
	size_t n = x->bytes < TAIL_MAX ? (size_t)x->bytes : TAIL_MAX;
	CLEAN_FREE uint8_t *tail = xcalloc(1, n);
	bool ok = pread(x->f->fd, tail, n, x->bytes - (int64_t)n) == (ssize_t)n;
	if (ok)
		sha256_text(tail, n, out);
	return ok;
}

static int take_data(struct fetch *x, bool packed, const uint8_t *p, size_t n)
{
	if (packed)
		return x->packed ? image_packed_write(x->packed, x->f->fd, p, n, &x->bytes) : MESH_E_PROTOCOL;
	x->bytes += (int64_t)n;
	return write_all(x->f->fd, p, n);
}

static void on_frame(void *arg, uint16_t type, uint32_t stream, const uint8_t *p, size_t n)
{
	struct fetch *x = arg;
	struct mesh_err err = { 0 };
	if (type != NET_DATA)
		return;
	int rc = take_data(x, stream == PACKED, p, n);
	x->until = uv_now(x->s->env.loop) + WAIT_MS;
	if (rc)
		fetch_end(x, mesh_fail(&err, rc, "cannot write the image"), &err);
}

static bool is_through_nat(const struct rpc_port *port, const char *node)
{
	return underlay_text_is_behind_nat(rpc_port_addr(port, rpc_port_self(port).s)) ||
	       underlay_text_is_behind_nat(rpc_port_addr(port, node));
}

static void on_end(void *arg, enum rpc_dial_state state, const struct mesh_err *err)
{
	struct fetch *x = arg;
	const char *node = x->nodes.v[x->at - 1];
	x->dial = NULL;
	if (!err->code) {
		log_info("an image came from another node image=%s node=%s bytes=%lld%s", x->f->ref, node,
		         (long long)x->bytes, x->rest ? " continued=true" : "");
		fetch_end(x, 0, NULL);
		return;
	}
	/* A node that has just joined may not be known everywhere yet. What has arrived is worth another try. */
	x->busy |= err->code == MESH_E_EXHAUSTED || err->code == MESH_E_FORBIDDEN || x->bytes;
	if (state == RPC_CONNECTING && is_through_nat(x->s->env.port, node) && x->silent++ < NAT_TRIES)
		x->busy = true;
	if (err->code != MESH_E_EXHAUSTED)
		log_info("an image did not come from another node image=%s node=%s reason=\"%s\"", x->f->ref, node,
		         err->msg);
	/* It cannot send the rest: its archive is another one. */
	if (state != RPC_CONNECTING && x->rest && x->bytes == x->before && err->code == MESH_E_CONFLICT &&
	    drop_bytes(x))
		x->at--;
	next_node(x);
}

static bool dial(struct fetch *x, const char *node)
{
	static const struct rpc_dial_ops ops = { on_frame, on_end, OPEN_MS, SILENT_MS };
	struct mesh_err err = { 0 };
	char tail[72];
	x->rest = x->bytes && hash_tail(x, tail);
	if (!x->rest && !drop_bytes(x))
		return false;
	/* What is compressed cannot begin in its middle. */
	struct wire_call call = { xstrdup(x->rest ? "rest" : "image"), .since = x->bytes, .packed = !x->rest };
	strs_add(&call.args, x->id ? x->id : x->f->ref);
	if (x->rest)
		strs_add(&call.args, tail);
	strs_add_all(&call.args, &x->f->have);
	x->before = x->bytes;
	image_packed_free(x->packed);
	x->packed = x->rest ? NULL : image_packed_new();
	x->dial = rpc_dial(x->s->env.port, node, NULL, &call, &ops, x, &err);
	sch_clear(&wire_call_schema, &call);
	return x->dial != NULL;
}

static void next_node(struct fetch *x)
{
	while (x->at < x->nodes.n) {
		const char *node = x->nodes.v[x->at++];
		if (dial(x, node)) {
			x->f->progress(x->f, rpc_port_name(x->s->env.port, node));
			return;
		}
	}
	if (x->busy)
		later(x);
	else
		nobody(x);
}

static void start_fetch(void *arg, struct images_fetch *f)
{
	struct share *s = arg;
	struct fetch *x = XNEW(struct fetch);
	*x = (struct fetch){ .s = s, .f = f, .until = uv_now(s->env.loop) + WAIT_MS };
	(void)uv_timer_init(s->env.loop, &x->timer); /* cannot fail */
	x->timer.data = x;
	vec_push(&s->fetches, x);
	uv_timer_start(&x->timer, ask_manager, 0, 0);
}

/* ---- life ---- */

struct share *share_new(const struct share_env *env)
{
	struct share *s = XNEW(struct share);
	s->env = *env;
	images_set_source(agent_images(env->agent), start_fetch, s);
	return s;
}

void share_stop(struct share *s, const struct mesh_err *why)
{
	while (s->fetches.len)
		fetch_end(s->fetches.data[0], why->code, why);
}

void share_free(struct share *s)
{
	vec_fini(&s->fetches);
	free(s);
}
