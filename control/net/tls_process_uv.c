/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/tls_process.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>

#include "base/core/map.h"
#include "base/core/mem.h"
#include "base/os/confined.h"
#include "control/net/ca.h"

#define STRANGERS_MAX 32 /* each takes 3 MB */
#define TURN_MS 2000
#define LOOK_MS 50

struct tls_process {
	struct tls_process_spec spec;
	struct bytes cert;
	struct monitor monitor;
	struct confined child;
	int outside, inside;
	uv_poll_t client, channel; /* the first until the client speaks */
	uv_timer_t turn;
	unsigned handles;
	bool polls_channel;
	uint64_t started_ms;
};

/* Oldest first. A process has one loop. */
static struct VEC(struct tls_process *) strangers, waiting;

static void leave_queues(struct tls_process *p)
{
	vec_remove_item(&strangers, p);
	vec_remove_item(&waiting, p);
	if (!strangers.len)
		vec_fini(&strangers);
	if (!waiting.len)
		vec_fini(&waiting);
}

static void on_turn(uv_timer_t *t);

static void call_next(void)
{
	if (waiting.len)
		(void)uv_timer_start(&waiting.data[0]->turn, on_turn, 0, 0);
}

void tls_process_keep(struct tls_process *p)
{
	leave_queues(p);
	call_next();
}

static void on_closed(uv_handle_t *h)
{
	struct tls_process *p = h->data;
	if (!--p->handles)
		free(p);
}

/* fault: see confined_lost. lost: the process has not said that it ends. */
static void stop(struct tls_process *p, bool lost, const char *fault)
{
	(void)uv_timer_stop(&p->turn);
	(void)uv_poll_stop(&p->client);
	if (p->polls_channel)
		uv_close((uv_handle_t *)&p->channel, on_closed);
	p->polls_channel = false;
	if (lost)
		(void)confined_lost(&p->child, fault); /* the next connection gets another process */
	else
		confined_stop(&p->child);
	tls_process_keep(p);
}

static void end(struct tls_process *p, const struct mesh_err *why)
{
	stop(p, false, NULL);
	p->spec.ops->on_end(p->spec.arg, why);
}

static void lose(struct tls_process *p, const char *fault)
{
	stop(p, true, fault);
	end(p, &(struct mesh_err){ MESH_E_TLS, "the process " TLS_PROCESS_NAME " of this connection is lost" });
}

/* If this fails, the process has gone, which the channel shows next. */
static void answer(struct tls_process *p, const void *bytes, size_t n)
{
	(void)!channel_send(p->child.channel, bytes, n, NULL, 0);
}

static void on_message(uv_poll_t *h, int status, int events)
{
	struct tls_process *p = h->data;
	CLEAN_FREE uint8_t *message = xrealloc(NULL, MONITOR_MESSAGE_MAX);
	struct monitor_event ev;
	struct mesh_err fault = { 0 };
	(void)events;
	ssize_t n = channel_receive(p->child.channel, message, MONITOR_MESSAGE_MAX, NULL);
	if (n == -EAGAIN && !status)
		return;
	if (n <= 0) {
		lose(p, n == -EMSGSIZE ? "it sent a message that is too long" : NULL);
	} else if (monitor_step(&p->monitor, p->spec.id, message, (size_t)n, &ev, &fault)) {
		lose(p, fault.msg);
	} else if (ev.kind == MONITOR_DONE) {
		monitor_fini(&p->monitor);
		p->spec.ops->on_open(p->spec.arg, TAKE_FD(p->inside), &ev);
		buf_fini(&ev.cert);
	} else if (ev.err.code) {
		end(p, &ev.err);
	} else if (ev.kind == MONITOR_SIGNER) {
		stop(p, false, NULL);
		p->spec.ops->on_signer(p->spec.arg);
	} else if (ev.kind == MONITOR_SIGN) {
		answer(p, p->monitor.given, p->monitor.given_n);
	} else {
		answer(p, &(uint8_t){ p->spec.ops->is_user(p->spec.arg, &ev) }, 1);
	}
}

static int run(struct tls_process *p)
{
	CLEAN_BUF struct buf setup = { 0 };
	int pair[2];
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair))
		return -errno;
	p->inside = pair[0];
	int rc = confined_start(&p->child, CONFINED_SELF, TLS_PROCESS_NAME, (int[]){ p->outside, pair[1] }, 2);
	close(pair[1]);
	if (!rc)
		rc = uv_poll_init(p->turn.loop, &p->channel, p->child.channel);
	if (rc)
		return rc;
	p->channel.data = p;
	p->polls_channel = true;
	p->handles++;
	buf_put(&setup, &p->monitor.setup, sizeof(p->monitor.setup));
	buf_put(&setup, p->cert.p, p->cert.n);
	answer(p, setup.data, setup.len);
	return uv_poll_start(&p->channel, UV_READABLE, on_message);
}

/* Only the first that waits gets this call. The connections that this node makes do not wait. */
static void on_turn(uv_timer_t *t)
{
	struct tls_process *p = t->data;
	if (p->spec.server && strangers.len >= STRANGERS_MAX) {
		struct tls_process *oldest = strangers.data[0];
		(void)uv_timer_start(t, on_turn, LOOK_MS, 0);
		if (uv_now(t->loop) - oldest->started_ms >= TURN_MS)
			end(oldest, &(struct mesh_err){ MESH_E_EXHAUSTED,
			                                "too many connections have shown no certificate yet" });
		return;
	}
	tls_process_keep(p);
	if (p->spec.server)
		vec_push(&strangers, p);
	p->started_ms = uv_now(t->loop);
	int rc = run(p);
	if (rc) {
		struct mesh_err why = MESH_ERR(rc, "cannot start " TLS_PROCESS_NAME);
		end(p, &why);
	}
}

static void on_client_speaks(uv_poll_t *h, int status, int events)
{
	struct tls_process *p = h->data;
	char byte;
	(void)status, (void)events;
	(void)uv_poll_stop(h);
	if (recv(p->outside, &byte, 1, MSG_PEEK | MSG_DONTWAIT) != 1) {
		end(p, &(struct mesh_err){ MESH_E_CLOSED, "the other end hung up during the TLS handshake" });
		return;
	}
	vec_push(&waiting, p);
	call_next();
}

int tls_process_start(uv_loop_t *loop, int fd, const struct tls_process_spec *spec, struct tls_process **out,
                      struct mesh_err *err)
{
	CLEAN_FREE struct tls_process *p = XNEW(struct tls_process);
	CLEAN_CLOSE int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
	int rc = copy < 0 ? -errno : uv_poll_init(loop, &p->client, copy);
	if (rc)
		return mesh_fail(err, rc, "cannot start " TLS_PROCESS_NAME);
	p->spec = *spec;
	p->spec.id = spec->id ? net_identity_ref(spec->id) : NULL;
	p->outside = TAKE_FD(copy);
	p->inside = -1;
	bytes_set(&p->cert, spec->cert->p, spec->cert->n);
	monitor_init(&p->monitor, spec->server, !spec->id, spec->key);
	(void)uv_timer_init(loop, &p->turn); /* cannot fail */
	p->client.data = p->turn.data = p;
	p->handles = 2;
	if (spec->server)
		(void)uv_poll_start(&p->client, UV_READABLE,
		                    on_client_speaks); /* only one handle has this descriptor */
	else
		(void)uv_timer_start(&p->turn, on_turn, 0, 0);
	*out = TAKE(p);
	return 0;
}

void tls_process_close(struct tls_process *p)
{
	if (!p)
		return;
	stop(p, false, NULL);
	uv_close((uv_handle_t *)&p->client, on_closed);
	uv_close((uv_handle_t *)&p->turn, on_closed);
	close(p->outside);
	mesh_clean_close(&p->inside);
	monitor_fini(&p->monitor);
	bytes_set(&p->cert, NULL, 0);
	net_identity_free(p->spec.id);
}
