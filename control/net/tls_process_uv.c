/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/tls_process.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>

#include "base/core/map.h"
#include "base/core/mem.h"
#include "base/os/confine.h"
#include "base/os/log.h"
#include "control/net/ca.h"
#include "control/net/fork_server.h"
#include "control/net/pace.h"

struct tls_process {
	struct tls_process_spec spec;
	struct bytes cert;
	struct monitor monitor;
	struct confined child;
	uv_loop_t *loop;
	int outside, inside;       /* the first until the process has it */
	uv_poll_t client, channel; /* the first until the client speaks */
	unsigned refs;             /* the owner and the open handles */
	bool polls_channel;
	bool stranger; /* it counts towards the limit */
};

/* A process has one loop. */
static struct VEC(struct tls_process *) waiting;
static unsigned strangers;

static void on_forked(void *arg, int code, const struct confined *process, int inside);

static void admit_waiting(void)
{
	while (waiting.len && strangers < TLS_STRANGERS_MAX) {
		struct tls_process *p = waiting.data[0];
		vec_remove(&waiting, 0);
		p->stranger = true;
		strangers++;
		fork_server_request(p->loop, p->outside, on_forked, p);
	}
	if (!waiting.len)
		vec_fini(&waiting);
}

void tls_process_keep(struct tls_process *p)
{
	if (p->stranger)
		strangers--;
	p->stranger = false;
	admit_waiting();
}

static void release(struct tls_process *p)
{
	if (!--p->refs)
		free(p);
}

static void on_closed(uv_handle_t *h)
{
	release(h->data);
}

static void close_outside(struct tls_process *p)
{
	if (p->outside < 0)
		return;
	uv_close((uv_handle_t *)&p->client, on_closed);
	close(TAKE_FD(p->outside));
}

static void close_channel_poll(struct tls_process *p)
{
	if (p->polls_channel)
		uv_close((uv_handle_t *)&p->channel, on_closed);
	p->polls_channel = false;
}

static void stop(struct tls_process *p)
{
	vec_remove_item(&waiting, p);
	fork_server_cancel(p);
	pace_cancel(p);

	close_outside(p);
	close_channel_poll(p);
	fork_server_kill(p->loop, &p->child);
	tls_process_keep(p);
}

static void end(struct tls_process *p, const struct mesh_err *why)
{
	stop(p);
	p->spec.ops->on_end(p->spec.arg, why);
}

/* fault: see confined_lost. */
static void lose(struct tls_process *p, const char *fault)
{
	close_channel_poll(p);
	fork_server_lost(p->loop, &p->child, fault);
	end(p, &(struct mesh_err){ MESH_E_TLS, "the process " TLS_PROCESS_NAME " of this connection is lost" });
}

/* If this fails, the process has gone, which the channel shows next. */
static void answer(struct tls_process *p, const void *bytes, size_t n)
{
	(void)channel_send(p->child.channel, bytes, n, NULL, 0);
}

static void take_message(void *arg)
{
	struct tls_process *p = arg;
	CLEAN_FREE uint8_t *message = xrealloc(NULL, MONITOR_MESSAGE_MAX);
	struct monitor_event ev;
	struct mesh_err fault = { 0 };
	ssize_t n = channel_receive(p->child.channel, message, MONITOR_MESSAGE_MAX, NULL);
	if (n == -EAGAIN)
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
		/* The process shares the socket's flags, so it must have ended before the owner sets them. */
		close_channel_poll(p);
		confined_stop(&p->child);
		stop(p);
		p->spec.ops->on_signer(p->spec.arg);
	} else if (ev.kind == MONITOR_SIGN) {
		answer(p, p->monitor.given, p->monitor.given_n);
	} else {
		answer(p, &(uint8_t){ p->spec.ops->is_user(p->spec.arg, &ev) }, 1);
	}
}

/* The last message costs nothing, and its reason must not come after the end of the plain bytes. */
static void on_readable(uv_poll_t *h, int status, int)
{
	struct tls_process *p = h->data;
	bool open = p->inside < 0;
	if (open || status)
		take_message(p);
	else
		pace_add(p->loop, take_message, p);
}

/* The process reads nothing of the other end before this message, so the daemon can kill it by then. */
static int send_setup(struct tls_process *p)
{
	CLEAN_BUF struct buf setup = { 0 };
	int rc = uv_poll_init(p->loop, &p->channel, p->child.channel);
	if (rc)
		return rc;
	p->channel.data = p;
	p->polls_channel = true;
	p->refs++;

	buf_put(&setup, &p->monitor.setup, sizeof(p->monitor.setup));
	buf_put(&setup, p->cert.p, p->cert.n);
	answer(p, setup.data, setup.len);
	return uv_poll_start(&p->channel, UV_READABLE, on_readable);
}

static void on_forked(void *arg, int code, const struct confined *process, int inside)
{
	struct tls_process *p = arg;
	close_outside(p);
	if (!code) {
		p->child = *process;
		p->inside = inside;
		code = send_setup(p);
	}

	if (code) {
		struct mesh_err why = MESH_ERR(code, "cannot start " TLS_PROCESS_NAME);
		if (code == -EAGAIN)
			(void)mesh_wrap(&why, code, "user %d has reached a limit of processes (ulimit -Hu, TasksMax)",
			                CONFINE_TLS);
		log_warn("a connection is closed reason=\"%s\"", why.msg);
		end(p, &why);
	}
}

static void on_client_speaks(uv_poll_t *h, int, int)
{
	struct tls_process *p = h->data;
	char byte;
	(void)uv_poll_stop(h);
	if (recv(p->outside, &byte, 1, MSG_PEEK | MSG_DONTWAIT) != 1) {
		end(p, &(struct mesh_err){ MESH_E_CLOSED, "the other end hung up during the TLS handshake" });
		return;
	}
	vec_push(&waiting, p);
	admit_waiting();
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
	p->loop = loop;
	p->client.data = p;
	p->refs = 2;
	if (spec->server)
		(void)uv_poll_start(&p->client, UV_READABLE,
		                    on_client_speaks); /* only one handle has this descriptor */
	else
		fork_server_request(loop, p->outside, on_forked, p);
	*out = TAKE(p);
	return 0;
}

void tls_process_close(struct tls_process *p)
{
	if (!p)
		return;
	stop(p);
	mesh_clean_close(&p->inside);
	monitor_fini(&p->monitor);
	bytes_set(&p->cert, NULL, 0);
	net_identity_free(p->spec.id);
	release(p);
}
