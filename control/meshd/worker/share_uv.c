/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The manager says who has an image (finds_uv.c). The node that has it sends an archive with the layers that the
 * other lacks.
 *
 *   asker -> holder   NET_CALL "image", with the image and the layers that the asker has
 *   holder -> asker   NET_DATA: the archive, in stream PACKED compressed if the asker allows that; NET_END
 *
 * At the same port, nodes that have lost the managers ask who they are (discover.h), and volumes move
 * (transfer/transfer.h).
 *
 * The archive of an image is the same on all nodes. So after a broken connection any of them can send the rest:
 *
 *   asker -> holder   NET_CALL "rest", since = number of bytes that have arrived; before the layers a hash of the last
 *                     TAIL_MAX of them. If the holder's archive has others there, it refuses.
 */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "base/io.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/net/underlay.h"
#include "base/sha256.h"
#include "control/image/packed.h"
#include "control/meshd/manager/finds.h"
#include "control/meshd/stream/mux.h"
#include "control/meshd/transfer/transfer.h"
#include "control/meshd/worker/discover.h"
#include "control/meshd/worker/session.h"
#include "control/meshd/worker/share.h"

#define OPEN_MS 3000
#define AGAIN_MS 300
#define NAT_TRIES 3   /* connections without an answer, while the path to a new node may still be sought */
#define WAIT_MS 60000 /* for other nodes, without a byte; then the image is pulled from its registry */
#define TAIL_MAX (64 << 10)

enum { PLAIN = 1, PACKED }; /* streams */

struct place {
	char *addr, *hostname;
};
struct serving {
	struct share *s;
	struct net_conn *conn;
	struct agent_files *files; /* the archive; NULL: none is being sent */
	struct sender *volume;     /* NULL: none is being sent */
	bool packed;
	int64_t skip;    /* bytes that the other has already */
	struct buf tail; /* the last of them */
	char want[72];   /* the hash that the other gave for them */
};
struct fetch {
	struct share *s;
	struct images_fetch *f; /* NULL: its answer has been given */
	struct net_conn *conn;
	struct str_list nodes;
	size_t at;
	char *id;
	uv_timer_t timer;
	uint64_t until;
	bool open, busy; /* busy: a node has the image, but sends it to others now */
	bool finding;    /* the manager has not answered */
	unsigned silent; /* connections through NAT that got no answer */
	bool rest;       /* the present node was asked for the rest */
	struct image_packed *packed;
	int64_t bytes, before; /* received; received before the present node was asked */
};
struct share {
	struct meshd *m;
	struct net_listener *listener;
	struct map nodes; /* node id -> struct place */
	struct VEC(struct serving *) serving;
	struct VEC(struct fetch *) fetches;
	struct transfers *transfers;
	int refused;            /* why the listener could not be opened, or 0 */
	bool stopping, closing; /* closing: the listener */
	void (*stopped)(void *arg);
	void *stopped_arg;
};

static void maybe_stopped(struct share *s)
{
	if (!s->stopping || s->closing || s->serving.len || s->fetches.len || transfers_busy(s->transfers))
		return;
	s->stopping = false;
	void (*cb)(void *) = TAKE(s->stopped);
	if (cb)
		cb(s->stopped_arg);
}

/* ---- the nodes of the swarm ---- */

static void place_free(struct place *p)
{
	if (!p)
		return;
	free(p->addr);
	free(p->hostname);
	free(p);
}

static void forget_nodes(struct share *s)
{
	MAP_FOREACH(&s->nodes, e)
		place_free(e->value);
	map_fini(&s->nodes);
}

/* A node that was removed from the swarm gets nothing more. */
static void drop_strangers(struct share *s)
{
	struct mesh_err err = { 0 };
	(void)mesh_fail(&err, MESH_E_FORBIDDEN, "this node was removed from the swarm");
	for (size_t i = 0; i < s->serving.len; i++)
		if (s->serving.data[i]->conn && !map_has(&s->nodes, net_peer_of(s->serving.data[i]->conn)->node.s))
			net_close(s->serving.data[i]->conn, &err);
}

void share_nodes(struct share *s, const struct dp_delta *d)
{
	bool gone = d->snapshot;
	if (d->snapshot)
		forget_nodes(s);
	for (size_t i = 0; i < d->changes.n; i++) {
		const struct dp_change *c = &d->changes.v[i];
		if (c->kind != DP_NODE)
			continue;
		struct place *p = c->del ? NULL : XNEW(struct place);
		if (p)
			*p = (struct place){ xstrdup(c->node->addr), xstrdup(c->node->hostname) };
		place_free(p ? map_put(&s->nodes, c->node->id.s, p) : map_del(&s->nodes, c->node->id.s));
		gone = gone || c->del;
	}
	if (gone)
		drop_strangers(s);
}

/* ---- sending ---- */

static void serving_end(struct serving *v, int code, const struct mesh_err *err)
{
	struct buf b = { 0 };
	mux_end_encode(code, err, &b);
	(void)net_send(v->conn, NET_END, 1, b.data, b.len);
	buf_fini(&b);
}

static void on_head(void *arg, const struct agent_files_head *h)
{
	(void)arg;
	(void)h;
}

static void other_archive(struct serving *v)
{
	struct mesh_err err = { 0 };
	(void)mesh_fail(&err, MESH_E_CONFLICT, "this node's archive of the image begins with other bytes");
	v->skip = 0;
	serving_end(v, err.code, &err);
}

/* Drops bytes that the other node has. Returns their number. */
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
	agent_files_close(TAKE(v->files));
	other_archive(v);
	return n;
}

static bool on_data(void *arg, const uint8_t *p, size_t n)
{
	struct serving *v = arg;
	size_t known = v->skip ? skip_known(v, p, n) : 0;
	return known == n || net_send(v->conn, NET_DATA, v->packed ? PACKED : PLAIN, p + known, n - known);
}

static void on_files_end(void *arg, int code, const struct mesh_err *err)
{
	struct serving *v = arg;
	v->files = NULL;
	if (!code && v->skip)
		other_archive(v);
	else
		serving_end(v, code, err);
}

static const struct agent_files_ops files_ops = { on_head, on_data, NULL, on_files_end };

static int serve_image(struct serving *v, const struct wire_call *call, struct mesh_err *err)
{
	struct share *s = v->s;
	bool rest = streq(call->what, "rest");
	const struct images_share want = { .ref = call->args.v[0],
		                           .have = { .v = call->args.v + 1 + rest, .n = call->args.n - 1 - rest },
		                           .packed = call->packed && !rest };
	size_t busy = 0;
	for (size_t i = 0; i < s->serving.len; i++)
		busy += s->serving.data[i]->files != NULL;
	if (busy >= SERVING_MAX)
		return mesh_fail(err, MESH_E_EXHAUSTED, "this node sends images to %zu others", busy);
	v->skip = rest ? call->since : 0;
	snprintf(v->want, sizeof(v->want), "%s", rest ? call->args.v[1] : "");
	v->packed = want.packed;
	return agent_image_share(s->m->agent, &want, &files_ops, v, &v->files, err);
}

static void on_serving_open(void *arg, struct net_conn *c, const struct net_peer *peer)
{
	struct serving *v = arg;
	v->conn = c;
	(void)peer;
}

static void on_serving_frame(void *arg, struct net_conn *c, uint16_t type, uint32_t stream, const uint8_t *p, size_t n)
{
	struct serving *v = arg;
	struct wire_call call = { 0 };
	struct mesh_err err = { 0 };
	(void)stream;
	if (v->volume) {
		sender_frame(v->volume, type, p, n);
		return;
	}
	int rc = type == NET_CALL && !v->files ? sch_decode(&wire_call_schema, &call, p, n) : MESH_E_PROTOCOL;
	if (!rc && streq(call.what, DISCOVER_MANAGERS)) {
		discover_called(v->s->m, net_peer_of(c), &call.args);
		discover_answer(v->s->m, c);
		sch_clear(&wire_call_schema, &call);
		return;
	}
	if (!rc && streq(call.what, TRANSFER_CALL)) {
		v->volume = sender_open(v->s->transfers, c, &call);
		sch_clear(&wire_call_schema, &call);
		return;
	}
	bool rest = !rc && streq(call.what, "rest") && call.since > 0;
	if (!rc && ((!rest && !streq(call.what, "image")) || call.args.n < 1u + rest))
		rc = MESH_E_PROTOCOL;
	if (rc) {
		(void)mesh_fail(&err, rc, "only images and volumes are given to other nodes");
		net_close(c, &err);
	} else if ((rc = serve_image(v, &call, &err))) {
		serving_end(v, rc, &err);
	}
	sch_clear(&wire_call_schema, &call);
}

static void on_serving_drain(void *arg, struct net_conn *c)
{
	struct serving *v = arg;
	(void)c;
	if (v->files)
		agent_files_resume(v->files);
}

static void on_serving_closed(void *arg, struct net_conn *c, const struct mesh_err *err)
{
	struct serving *v = arg;
	struct share *s = v->s;
	(void)c;
	(void)err;
	if (v->files)
		agent_files_close(v->files);
	if (v->volume)
		sender_close(v->volume);
	for (size_t i = 0; i < s->serving.len; i++)
		if (s->serving.data[i] == v) {
			vec_remove(&s->serving, i);
			break;
		}
	buf_fini(&v->tail);
	free(v);
	maybe_stopped(s);
}

static const struct net_conn_ops serving_ops = { on_serving_open, on_serving_frame, on_serving_drain,
	                                         on_serving_closed };

static int on_accept(void *arg, const struct net_peer *peer, const struct net_conn_ops **ops, void **conn_arg)
{
	struct share *s = arg;
	/* Before its first session a daemon knows only the managers. */
	bool known = s->nodes.count ? map_has(&s->nodes, peer->node.s)
	                            : peer->manager && state_knows_manager(&s->m->st, &peer->node);
	if (s->stopping || peer->anonymous || !known)
		return MESH_E_FORBIDDEN;
	struct serving *v = XNEW(struct serving);
	v->s = s;
	vec_push(&s->serving, v);
	*ops = &serving_ops;
	*conn_arg = v;
	return 0;
}

static void listen_now(struct share *s)
{
	const struct node_state *st = &s->m->st;
	struct mesh_err err = { 0 };
	char at[96], own[64];
	(void)net_addr_format(state_on_link(st, state_data_path(st), own), MESH_NODE_PORT, at, sizeof(at));
	int rc = net_listen(s->m->loop, s->m->identity, at, on_accept, s, &s->listener, &err);
	/* The name of a node behind NAT is an address as soon as its data plane starts. */
	bool early = rc == -EADDRNOTAVAIL && underlay_text_is_behind_nat(state_data_path(st));
	if (rc && rc != s->refused && !early)
		log_warn("other nodes cannot fetch images from this one reason=\"%s\"", mesh_err_text(&err, rc));
	else if (!rc && s->refused)
		log_info("this node has its address, other nodes can fetch images from it at=%s", at);
	s->refused = rc;
}

void share_start(struct share *s)
{
	if (!s->listener && !s->stopping && !s->refused)
		listen_now(s);
}

/* A port that another program has is left to it, also while that restarts. */
bool share_retry(struct share *s)
{
	if (s->refused != -EADDRNOTAVAIL)
		return false;
	listen_now(s);
	return s->refused != -EADDRNOTAVAIL;
}

void share_moved(struct share *s)
{
	if (s->listener)
		net_listener_close(TAKE(s->listener), NULL, NULL);
	s->refused = 0;
	share_start(s);
}

void share_describe(const struct share *s, const char *image, struct wire_has *out)
{
	struct images *im = agent_images(s->m->agent);
	out->id = (char *)(uintptr_t)(s->listener ? images_shareable(im, image) : NULL);
	out->digest = (char *)(uintptr_t)(out->id ? image_registry_digest(images_find(im, image), image) : NULL);
	out->pulling = !out->id && images_pulling(im, image);
	out->origin = out->id ? images_find(im, image)->origin : (node_id){ 0 };
}

/* ---- fetching ---- */

static void ask_manager(struct fetch *x);
static void next_node(struct fetch *x);

static void on_timer_closed(uv_handle_t *h)
{
	struct fetch *x = h->data;
	struct share *s = x->s;
	for (size_t i = 0; i < s->fetches.len; i++)
		if (s->fetches.data[i] == x) {
			vec_remove(&s->fetches, i);
			break;
		}
	strs_clear(&x->nodes);
	image_packed_free(x->packed);
	free(x->id);
	free(x);
	maybe_stopped(s);
}

static void fetch_free(struct fetch *x)
{
	if (!x->f && !x->conn && !x->finding && !uv_is_closing((uv_handle_t *)&x->timer))
		uv_close((uv_handle_t *)&x->timer, on_timer_closed);
}

static void fetch_end(struct fetch *x, int code, const struct mesh_err *err)
{
	struct images_fetch *f = TAKE(x->f);
	uv_timer_stop(&x->timer);
	if (x->conn)
		net_close(x->conn, NULL);
	if (f)
		f->done(f, code, x->id, err);
	fetch_free(x);
}

static void nobody(struct fetch *x)
{
	struct mesh_err err = { 0 };
	fetch_end(x, mesh_fail(&err, MESH_E_NOT_FOUND, "no other node has it"), &err);
}

static void on_timer(uv_timer_t *t)
{
	struct fetch *x = t->data;
	struct mesh_err err = { 0 };
	if (!x->conn)
		ask_manager(x);
	else if (!x->open)
		net_give_up(x->conn, (mesh_fail(&err, MESH_E_TIMEOUT, "no answer"), &err));
}

static void later(struct fetch *x)
{
	if (uv_now(x->s->m->loop) > x->until)
		nobody(x);
	else
		uv_timer_start(&x->timer, on_timer, AGAIN_MS + mesh_rng_below(&x->s->m->rng, AGAIN_MS), 0);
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
	x->finding = false;
	if (!x->f) {
		fetch_free(x);
		return;
	}
	strs_clear(&x->nodes);
	for (size_t i = 0; i < found->nodes.n; i++)
		strs_add(&x->nodes, found->nodes.v[i]);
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

static void ask_manager(struct fetch *x)
{
	struct session *session = x->s->m->session;
	x->finding = session && session_find(session, x->f->ref, on_found, x);
	if (!x->finding && x->bytes) /* the node that sent them may be the manager */
		later(x);
	else if (!x->finding)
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

static void on_open(void *arg, struct net_conn *c, const struct net_peer *peer)
{
	struct fetch *x = arg;
	struct wire_call call = { .what = (char *)(uintptr_t) "image" };
	struct buf b = { 0 };
	char tail[72];
	(void)peer;
	x->open = true;
	uv_timer_stop(&x->timer);
	if (!x->f)
		return;
	strs_add(&call.args, x->id ? x->id : x->f->ref);
	x->rest = x->bytes && hash_tail(x, tail);
	if (x->rest) {
		call.what = (char *)(uintptr_t) "rest";
		call.since = x->bytes;
		strs_add(&call.args, tail);
	} else if (!drop_bytes(x)) {
		net_close(c, NULL);
	}
	x->before = x->bytes;
	image_packed_free(x->packed);
	x->packed = x->rest ? NULL : image_packed_new();
	call.packed = !x->rest; /* what is compressed cannot begin in its middle */
	for (size_t i = 0; i < x->f->have.n; i++)
		strs_add(&call.args, x->f->have.v[i]);
	sch_encode(&wire_call_schema, &call, &b);
	(void)net_send(c, NET_CALL, 1, b.data, b.len);
	buf_fini(&b);
	strs_clear(&call.args);
}

static int take_data(struct fetch *x, bool packed, const uint8_t *p, size_t n)
{
	if (packed)
		return x->packed ? image_packed_write(x->packed, x->f->fd, p, n, &x->bytes) : MESH_E_PROTOCOL;
	x->bytes += (int64_t)n;
	return write_all(x->f->fd, p, n);
}

static void fetched(struct fetch *x)
{
	log_info("an image came from another node image=%s node=%s bytes=%lld%s", x->f->ref, x->nodes.v[x->at - 1],
	         (long long)x->bytes, x->rest ? " continued=true" : "");
	fetch_end(x, 0, NULL);
}

static void on_frame(void *arg, struct net_conn *c, uint16_t type, uint32_t stream, const uint8_t *p, size_t n)
{
	struct fetch *x = arg;
	struct wire_end end = { 0 };
	struct mesh_err err = { 0 };
	if (!x->f)
		return;
	if (type == NET_DATA) {
		int rc = take_data(x, stream == PACKED, p, n);
		x->until = uv_now(x->s->m->loop) + WAIT_MS;
		if (rc)
			fetch_end(x, mesh_fail(&err, rc, "cannot write the image"), &err);
	} else if (type == NET_END) {
		int code = sch_decode(&wire_end_schema, &end, p, n) ? MESH_E_PROTOCOL : wire_code(end.code);
		x->busy = x->busy || code == MESH_E_EXHAUSTED;
		if (code)
			net_give_up(c, (mesh_fail(&err, code, "%s", end.text ? end.text : ""), &err));
		else
			fetched(x);
		sch_clear(&wire_end_schema, &end);
	}
}

static bool is_through_nat(const struct fetch *x)
{
	const struct place *p = map_get(&x->s->nodes, x->nodes.v[x->at - 1]);
	return underlay_text_is_behind_nat(state_data_path(&x->s->m->st)) ||
	       (p && underlay_text_is_behind_nat(p->addr));
}

static void on_closed(void *arg, struct net_conn *c, const struct mesh_err *err)
{
	struct fetch *x = arg;
	(void)c;
	x->conn = NULL;
	if (!x->f) {
		fetch_free(x);
		return;
	}
	/* A node that has just joined may not be known everywhere yet. What has arrived is worth another try. */
	x->busy = x->busy || (err && err->code == MESH_E_FORBIDDEN) || x->bytes;
	if (!x->open && is_through_nat(x) && x->silent++ < NAT_TRIES)
		x->busy = true;
	if (err && err->code && err->code != MESH_E_EXHAUSTED)
		log_info("an image did not come from another node image=%s node=%s reason=\"%s\"", x->f->ref,
		         x->nodes.v[x->at - 1], err->msg);
	/* It cannot send the rest: it is of an earlier release, or its archive is another one. */
	if (x->open && x->rest && x->bytes == x->before && err &&
	    (err->code == MESH_E_PROTOCOL || err->code == MESH_E_CONFLICT) && drop_bytes(x))
		x->at--;
	next_node(x);
}

static const struct net_conn_ops fetch_ops = { on_open, on_frame, NULL, on_closed };

static void next_node(struct fetch *x)
{
	struct share *s = x->s;
	struct mesh_err err = { 0 };
	x->open = false;
	while (x->at < x->nodes.n) {
		const char *node = x->nodes.v[x->at++];
		const struct place *p = map_get(&s->nodes, node);
		if (!p)
			continue;
		if (net_connect(s->m->loop, s->m->identity, p->addr, MESH_NODE_PORT, node, &fetch_ops, x, &x->conn,
		                &err))
			continue;
		uv_timer_start(&x->timer, on_timer, OPEN_MS, 0);
		x->f->progress(x->f, p->hostname ? p->hostname : node);
		return;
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
	*x = (struct fetch){ .s = s, .f = f, .until = uv_now(s->m->loop) + WAIT_MS };
	(void)uv_timer_init(s->m->loop, &x->timer); /* cannot fail */
	x->timer.data = x;
	vec_push(&s->fetches, x);
	uv_timer_start(&x->timer, on_timer, 0, 0);
}

/* ---- volumes ---- */

static int connect_node(void *arg, const char *node, const struct net_conn_ops *ops, void *conn_arg,
                        struct net_conn **out, struct mesh_err *err)
{
	struct share *s = arg;
	const struct place *p = map_get(&s->nodes, node);
	if (!p || !p->addr)
		return mesh_fail(err, MESH_E_NOT_FOUND, "its address is not known");
	return net_connect(s->m->loop, s->m->identity, p->addr, MESH_NODE_PORT, node, ops, conn_arg, out, err);
}

static const char *name_node(void *arg, const char *node)
{
	const struct place *p = map_get(&((struct share *)arg)->nodes, node);
	return p && p->hostname ? p->hostname : node;
}

static void report_move(void *arg, const struct wire_moved *r)
{
	struct share *s = arg;
	if (s->m->session)
		session_moved(s->m->session, r);
}

static void on_transfers_idle(void *arg)
{
	maybe_stopped(arg);
}

static const struct transfer_ops transfer_ops = { connect_node, name_node, report_move, on_transfers_idle };

void share_moves(struct share *s, const struct wire_moves *orders)
{
	transfers_follow(s->transfers, orders);
}

/* ---- life ---- */

struct share *share_new(struct meshd *m)
{
	struct share *s = XNEW(struct share);
	s->m = m;
	s->transfers = transfers_new(m, &transfer_ops, s);
	images_set_source(agent_images(m->agent), start_fetch, s);
	return s;
}

static void on_listener_closed(void *arg)
{
	struct share *s = arg;
	s->closing = false;
	maybe_stopped(s);
}

void share_stop(struct share *s, void (*cb)(void *arg), void *arg)
{
	struct mesh_err err = { 0 };
	(void)mesh_fail(&err, MESH_E_CLOSED, "this node is leaving the swarm, or its daemon stops");
	s->stopping = true;
	s->stopped = cb;
	s->stopped_arg = arg;
	transfers_stop(s->transfers, !s->m->leaving);
	s->refused = 0;
	for (size_t i = 0; i < s->serving.len; i++)
		if (s->serving.data[i]->conn)
			net_close(s->serving.data[i]->conn, &err);
	for (size_t i = 0; i < s->fetches.len; i++)
		if (s->fetches.data[i]->f)
			fetch_end(s->fetches.data[i], err.code, &err);
	forget_nodes(s);
	s->closing = s->listener != NULL;
	if (s->listener)
		net_listener_close(TAKE(s->listener), on_listener_closed, s);
	else
		maybe_stopped(s);
}

void share_free(struct share *s)
{
	transfers_free(s->transfers);
	vec_fini(&s->serving);
	vec_fini(&s->fetches);
	free(s);
}
