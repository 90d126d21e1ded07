/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A picture of the store, sealed as fast as the client takes it. While it lasts, the store keeps what it lets go: so a client that
 * takes nothing for long is given up.
 */
#include "control/loop/handle_uv.h"
#include "control/meshd/manager/backup.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/core/version.h"
#include "control/blocking/work_uv.h"
#include "control/net/sealed_file.h"

#define PIECES_BYTES (2 * SEALED_PIECE_BYTES) /* encoded in one go */
#define PATIENCE_MS 30000

struct api_backup {
	struct manager *mgr; /* NULL: the role ended */
	const struct api_backup_ops *ops;
	void *arg;
	char *passphrase;
	struct sealed_writer file;
	struct store_picture *picture;
	size_t at;
	struct work work; /* makes the key */
	int rc;
	struct mesh_err err;
	uv_timer_t timer; /* goes on in the next turn, or gives the client up */
	bool working, waits, closed;
};

#define T backup_about
SCHEMA(SF(1, ID, "cluster", cluster, 0),
       SF(2, U64, "index", index, 0),
       SF(3, U64, "term", term, 0),
       SF(4, I64, "made_at", made_at, 0),
       SF(5, STR, "hostname", hostname, 0),
       SF(6, STR, "meshd_version", meshd_version, 0));
#undef T

int backup_about_take(struct backup_about *a, struct buf *b, struct mesh_err *err)
{
	struct rd r = rd_of(b->data, b->len);
	uint32_t n = rd_u32(&r);
	const uint8_t *p = rd_bytes(&r, n);
	if (!p || sch_decode(&backup_about_schema, a, p, n) || ID_EMPTY(a->cluster))
		return mesh_fail(err, MESH_E_CORRUPT, "the backup does not say of which swarm it is");
	buf_consume(b, 4 + (size_t)n);
	return 0;
}

static void put_about(struct api_backup *b, struct buf *out)
{
	struct manager *mgr = b->mgr;
	CLEAN_BUF struct buf body = { 0 };
	struct backup_about a = { .cluster = mgr->m->st.cluster,
		                  .index = store_index(mgr->store),
		                  .term = manager_term(mgr),
		                  .made_at = clock_wall_ns(),
		                  .hostname = (char *)(uintptr_t)mgr->m->opt->hostname,
		                  .meshd_version = (char *)(uintptr_t)mesh_version };
	sch_encode(&backup_about_schema, &a, &body);
	buf_put_u32(out, (uint32_t)body.len);
	buf_put(out, body.data, body.len);
}

/* ---- the end ---- */

static void release(struct api_backup *b)
{
	if (b->mgr && b->picture)
		store_picture_drop(b->mgr->store, TAKE(b->picture));
	for (size_t i = 0; b->mgr && i < b->mgr->backups.len; i++)
		if (b->mgr->backups.data[i] == b) {
			vec_remove(&b->mgr->backups, i);
			break;
		}
	b->mgr = NULL;
	b->closed = true;
	work_cancel(&b->work);
	if (b->working)
		return; /* the thread has the passphrase still */
	free_secret(TAKE(b->passphrase));
	sealed_writer_fini(&b->file);
	handle_close_free(&b->timer, b);
}

static void finish(struct api_backup *b, int code, const struct mesh_err *err)
{
	b->ops->on_end(b->arg, code, err);
	release(b);
}

/* ---- the pieces ---- */

static void on_timer(uv_timer_t *t);

static void go_on(struct api_backup *b)
{
	b->waits = false;
	(void)uv_timer_start(&b->timer, on_timer, 1, 0); /* not 0: sockets are read between two pieces */
}

static void produce(struct api_backup *b)
{
	struct buf clear = { 0 }, sealed = { 0 };
	if (!b->picture) {
		b->picture = store_picture_take(b->mgr->store);
		put_about(b, &clear);
		buf_put(&sealed, b->file.header, sizeof(b->file.header));
	}
	bool more = store_picture_piece(b->picture, &b->at, PIECES_BYTES, &clear);
	sealed_write(&b->file, clear.data, clear.len, !more, &sealed);
	buf_fini_secret(&clear);
	b->waits = !b->ops->on_data(b->arg, sealed.data, sealed.len);
	buf_fini(&sealed);
	if (!more)
		finish(b, 0, NULL);
	else if (b->waits)
		(void)uv_timer_start(&b->timer, on_timer, PATIENCE_MS, 0);
	else
		go_on(b);
}

static void on_timer(uv_timer_t *t)
{
	struct api_backup *b = CONTAINER_OF(t, struct api_backup, timer);
	struct mesh_err err = { 0 };
	if (!b->mgr)
		finish(b, mesh_fail(&err, MESH_E_CLOSED, "this node is no manager any more"), &err);
	else if (b->waits)
		finish(b, mesh_fail(&err, MESH_E_TIMEOUT, "the client took nothing of the backup for 30 s"), &err);
	else
		produce(b);
}

void backup_resume(struct api_backup *b)
{
	if (b->waits)
		go_on(b);
}

/* ---- the beginning ---- */

static void on_work(struct work *w)
{
	struct api_backup *b = CONTAINER_OF(w, struct api_backup, work);
	b->rc = sealed_writer_init(&b->file, b->passphrase, &b->err);
}

static void on_worked(struct work *w, int status)
{
	struct api_backup *b = CONTAINER_OF(w, struct api_backup, work);
	if (status)
		b->rc = work_fail(&b->err, status, "making the key of the backup");
	b->working = false;
	if (b->closed)
		release(b);
	else if (b->rc)
		finish(b, b->rc, &b->err);
	else
		go_on(b);
}

struct api_backup *backup_open(struct manager *mgr, const char *passphrase, const struct api_backup_ops *ops, void *arg)
{
	struct api_backup *b = XNEW(struct api_backup);
	*b = (struct api_backup){
		.mgr = mgr, .ops = ops, .arg = arg, .passphrase = xstrdup(passphrase), .working = true
	};
	vec_push(&mgr->backups, b);
	(void)uv_timer_init(manager_loop(mgr), &b->timer); /* cannot fail */
	work_start(manager_loop(mgr), &b->work, WORK_CPU, on_work, on_worked);
	log_info("a backup of the swarm is being made index=%llu", (unsigned long long)store_index(mgr->store));
	return b;
}

void backup_close(struct api_backup *b)
{
	release(b);
}

void backups_manager_gone(struct manager *mgr)
{
	for (size_t i = 0; i < mgr->backups.len; i++) {
		struct api_backup *b = mgr->backups.data[i];
		if (b->picture)
			store_picture_drop(mgr->store, TAKE(b->picture));
		b->mgr = NULL;
		if (!b->working)
			go_on(b); /* says so */
	}
	vec_fini(&mgr->backups);
}
