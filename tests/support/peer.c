/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Speaks the nodes' protocol to a manager of a lab with a certificate that a test has at hand, and says what it hears.
 *
 *   peer DIR ADDRESS join TOKEN   joins, and keeps the certificate in DIR
 *   peer DIR ADDRESS hold         has a session, as an agent does, until the manager ends it
 *   peer DIR ADDRESS status TASK  says that a task has failed
 *   peer DIR ADDRESS secret ID    wants to run a container that has a secret
 *   peer DIR ADDRESS raft         sends a message of Raft
 *   peer DIR ADDRESS manager      says hello as managers do among themselves
 *   peer DIR ADDRESS flood        says one thing again and again, as fast as it can
 *   peer DIR ADDRESS renew        wants another certificate
 *   peer DIR ADDRESS image NAME   wants an image from a node, at its port 7946
 *   peer DIR ADDRESS volume MOVE,NAME   wants a volume there, in the first pass of a move
 *   stdout  joined ROLE, open, welcomed, ran CODE TEXT, secret DATA, image BYTES, renewed ROLE, closed
 *           REASON, volume sent, volume refused
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/core/version.h"
#include "control/manager/store/store.h"
#include "control/model/wire/hello.h"
#include "control/model/wire/peer.h"
#include "control/model/wire/tasks.h"
#include "control/model/wire/wire.h"
#include "control/net/ca.h"
#include "control/net/confined/process.h"

#define PATIENCE_MS 20000 /* not for hold */

static uv_loop_t loop;
static const char *dir, *address, *what, *arg;
static struct net_conn *conn;
static uv_idle_t more;

static void end(const char *said, const struct mesh_err *err, int rc)
{
	printf("%s %s\n", said, rc ? mesh_err_text(err, rc) : "");
	exit(0);
}

static void send_message(enum wire_kind kind, const void *obj)
{
	struct buf b = { 0 };
	wire_encode(kind, wire_schema(kind), obj, &b);
	(void)net_send(conn, NET_SESSION, 0, b.data, b.len);
	buf_fini(&b);
}

static void send_hello(void)
{
	char name[] = "peer", arch[] = "x86_64", os[] = "linux";
	struct wire_hello h = { .meshd_version = (char *)(uintptr_t)mesh_version };
	h.description.hostname = name;
	h.description.level = store_level_known;
	h.description.platform.architecture = arch;
	h.description.platform.os = os;
	send_message(WIRE_HELLO, &h);
}

static void send_status(void)
{
	struct wire_status s = { 0 };
	struct wire_task_status *t = LIST_ADD(&s.tasks);
	mesh_id_set(t->task.s, arg);
	t->status.timestamp = clock_wall_ns();
	t->status.state = MD_TASK_FAILED;
	send_message(WIRE_STATUS, &s);
	sch_clear(&wire_status_schema, &s);
}

static void send_run(void)
{
	struct wire_run run = { .number = 1, .op = WIRE_RUN_CREATE };
	struct mesh_rng rng;
	char id[65];
	mesh_rng_seed_random(&rng);
	mesh_id_make(&rng, run.task.meta.id);
	mesh_base36_make(&rng, id, 64);
	run.task.desired_state = MD_TASK_RUNNING;
	run.task.spec.container = XNEW(struct md_container_spec);
	run.task.spec.attachment = XNEW(struct md_attachment_spec);
	str_set(&run.task.spec.attachment->container_id, id);
	mesh_id_set(LIST_ADD(&run.task.spec.container->secrets)->secret.s, arg);
	send_message(WIRE_RUN, &run);
	sch_clear(&wire_run_schema, &run);
}

static void on_more(uv_idle_t *)
{
	for (int i = 0; i < 100; i++)
		send_message(WIRE_HEARTBEAT, NULL);
}

/* As a daemon does, this waits for the welcome that completes its join. */
static void on_welcome(const uint8_t *p, size_t n)
{
	struct wire_welcome w = { 0 };
	bool waits = !sch_decode(&wire_welcome_schema, &w, p, n) && w.joining;
	sch_clear(&wire_welcome_schema, &w);
	if (waits)
		return;

	printf("welcomed\n");
	if (!strcmp(what, "status"))
		send_status();
	else if (!strcmp(what, "secret"))
		send_run();
	else if (!strcmp(what, "flood"))
		uv_idle_start(&more, on_more);
}

static void on_open(void *, struct net_conn *c, const struct net_peer *)
{
	struct peer_hello h = { .member = 7, .level = store_level_known };
	struct buf b = { 0 };
	conn = c;
	printf("open\n");
	if (!strcmp(what, "raft")) {
		(void)net_send(c, NET_RAFT, 0, "message", 7);
	} else if (!strcmp(what, "manager")) {
		peer_encode(PEER_HELLO, &h, &b);
		(void)net_send(c, NET_PEER, 0, b.data, b.len);
		buf_fini(&b);
	} else if (!strcmp(what, "image")) {
		struct wire_call call = { .what = (char *)(uintptr_t)what };
		strs_add(&call.args, arg);
		sch_encode(&wire_call_schema, &call, &b);
		(void)net_send(c, NET_CALL, 1, b.data, b.len);
		buf_fini(&b);
		strs_clear(&call.args);
	} else if (!strcmp(what, "volume")) {
		struct wire_call call = { .what = (char *)(uintptr_t)what, .since = 1 };
		CLEAN_FREE char *move = xstrndup(arg, strcspn(arg, ","));
		strs_add(&call.args, move);
		strs_add(&call.args, arg + strlen(move) + 1);
		sch_encode(&wire_call_schema, &call, &b);
		(void)net_send(c, NET_CALL, 1, b.data, b.len);
		buf_fini(&b);
		strs_clear(&call.args);
	} else {
		send_hello();
	}
}

static void on_frame(void *, struct net_conn *, uint16_t type, uint32_t, const uint8_t *p, size_t n)
{
	union {
		struct wire_assign assign;
		struct wire_ran ran;
	} m = { 0 };
	static size_t bytes;
	if (type == NET_PEER)
		end("heard", NULL, 0);
	if (!strcmp(what, "volume")) {
		printf("volume %s\n", type == NET_END ? "refused" : "sent");
		exit(0);
	}
	bytes += type == NET_DATA ? n : 0;
	if (type == NET_END) {
		printf("image %zu\n", bytes);
		exit(0);
	}
	if (type != NET_SESSION || !n)
		return;
	if (p[0] == WIRE_WELCOME) {
		on_welcome(p + 1, n - 1);
	} else if (p[0] == WIRE_RAN && !sch_decode(&wire_ran_schema, &m.ran, p + 1, n - 1)) {
		printf("ran %lld %s\n", (long long)m.ran.code, m.ran.text ? m.ran.text : "");
		exit(0);
	} else if (p[0] == WIRE_ASSIGN && !sch_decode(&wire_assign_schema, &m.assign, p + 1, n - 1)) {
		for (size_t i = 0; i < m.assign.tasks.n; i++)
			for (size_t k = 0; k < m.assign.tasks.v[i].secrets.n; k++)
				printf("secret %s\n", m.assign.tasks.v[i].secrets.v[k].spec.name);
		sch_clear(&wire_assign_schema, &m.assign);
	}
}

static void on_close(void *, struct net_conn *, const struct mesh_err *err)
{
	end("closed", err, err->code ? err->code : MESH_E_CLOSED);
}

static void on_certificate(void *, int code, const struct ca_joined *j, const struct mesh_err *err)
{
	struct mesh_err why = { 0 };
	if (code)
		end("closed", err, code);
	if (net_identity_save(j->identity, dir, &why))
		end("closed", &why, why.code);
	printf("%s %s\n", strcmp(what, "join") ? "renewed" : "joined", j->manager ? "manager" : "worker");
	exit(0);
}

static void on_late(uv_timer_t *)
{
	end("still open", NULL, 0);
}

int main(int argc, char **argv)
{
	tls_process_enter();
	static const struct net_conn_ops ops = { on_open, on_frame, NULL, on_close };
	struct net_identity *id = NULL;
	struct mesh_err err = { 0 };
	char host[256];
	uint16_t port;
	uv_timer_t late;
	if (argc < 4)
		return 2;
	setvbuf(stdout, NULL, _IOLBF, 0);
	dir = argv[1];
	address = argv[2];
	what = argv[3];
	arg = argc > 4 ? argv[4] : "";
	uv_loop_init(&loop);
	uv_idle_init(&loop, &more);
	uv_timer_init(&loop, &late);
	if (strcmp(what, "hold"))
		uv_timer_start(&late, on_late, PATIENCE_MS, 0);
	if (!strcmp(what, "join")) {
		ca_join(&loop, address, arg, &(struct ca_found_at){ 0 }, on_certificate, NULL);
	} else {
		int rc = net_identity_load(dir, &id, &err);
		if (!rc)
			rc = net_addr_parse(address, 2377, host, sizeof(host), &port, &err);
		if (!rc && !strcmp(what, "renew"))
			ca_renew(&loop, id, address, on_certificate, NULL);
		else if (!rc)
			rc = net_connect(&loop, id, host, port, port != 7946 ? NET_EXPECT_MANAGER : NULL, &ops, NULL,
			                 &conn, &err);
		if (rc)
			end("closed", &err, rc);
	}
	uv_run(&loop, UV_RUN_DEFAULT);
	return 0;
}
