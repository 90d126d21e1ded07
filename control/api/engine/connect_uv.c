/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The node's end of meshctl port-forward: connects a client to a port inside a container (base/net/relay.h). The client
 * closes first, after RELAY_END, so nothing on the way to it drops bytes that it has not read.
 */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/net/relay.h"
#include "control/agent/task/events.h"
#include "control/api/engine/containers.h"
#include "control/api/http/duplex.h"
#include "dataplane/dp.h"

/* How long after its start a container may need for its first port, and for further ones. */
#define FIRST_PORT_NS (30 * NS_PER_SEC)
#define MORE_PORTS_NS (3 * NS_PER_SEC)
#define PORTS_NAMED 8

struct connection {
	struct api *api;
	struct duplex *client;
	struct relay relay;
	uv_poll_t poll;
	bool connected, ended;
	bool complete; /* it has ended without an error */
	bool full;     /* the client takes no more for now */
};

static void finish(struct connection *c, int code, const struct mesh_err *err)
{
	CLEAN_BUF struct buf frame = { 0 };
	const char *text = code ? mesh_err_text(err, code) : "";
	(void)uv_poll_stop(&c->poll);
	c->ended = true;
	c->complete = !code;
	relay_frame(&frame, RELAY_END, text, strlen(text));
	(void)duplex_write_framed(c->client, frame.data, frame.len); /* the last write: room does not matter */
	duplex_hold(c->client, false);
}

static void on_socket(uv_poll_t *poll, int status, int events);

static void watch(struct connection *c)
{
	bool waits = !c->connected || c->relay.blocked, reads = !c->full && !c->relay.fin_out;
	duplex_hold(c->client, waits);
	(void)uv_poll_start(&c->poll, (waits ? UV_WRITABLE : 0) | (reads ? UV_READABLE : 0), on_socket);
}

static void pass_on(struct connection *c)
{
	CLEAN_BUF struct buf frame = { 0 };
	struct mesh_err err = { 0 };
	if (c->ended || !c->connected)
		return;
	int rc = relay_write(&c->relay, &err);
	if (!rc && !c->full)
		rc = relay_read(&c->relay, &frame, &err);
	if (frame.len)
		c->full = !duplex_write_framed(c->client, frame.data, frame.len);
	if (rc || c->relay.ended || (c->relay.fin_in && c->relay.fin_out))
		finish(c, rc, &err);
	else
		watch(c);
}

static void on_socket(uv_poll_t *poll, int status, int events)
{
	struct connection *c = CONTAINER_OF(poll, struct connection, poll);
	(void)status, (void)events; /* reading and writing report the socket's error */
	c->connected = true;
	pass_on(c);
}

static void on_input(void *arg, const uint8_t *p, size_t n)
{
	struct connection *c = arg;
	if (!n) {
		(void)uv_poll_stop(&c->poll);
		c->ended = true;
		duplex_end(c->client);
	} else if (!c->ended) {
		buf_put(&c->relay.in, p, n);
		pass_on(c);
	}
}

static void on_drained(void *arg)
{
	struct connection *c = arg;
	c->full = false;
	pass_on(c);
}

static void on_poll_closed(uv_handle_t *h)
{
	CLEAN_FREE struct connection *c = CONTAINER_OF((uv_poll_t *)h, struct connection, poll);
	buf_fini(&c->relay.in);
	api_handle_closed(c->api);
}

static void on_closed(void *arg, bool)
{
	struct connection *c = arg;
	uv_close((uv_handle_t *)&c->poll, on_poll_closed);
	if (c->complete)
		close(c->relay.fd);
	else
		relay_reset(c->relay.fd);
}

/* Takes fd. */
static void begin(struct req *r, int fd, bool udp)
{
	static const struct duplex_ops ops = { on_input, on_drained, on_closed };
	const int on = 1;
	struct connection *c = XNEW(struct connection);
	*c = (struct connection){ .api = r->api, .relay = { .fd = fd, .datagrams = udp } };
	int rc = uv_poll_init(r->api->loop, &c->poll, fd);
	if (rc) {
		close(fd);
		free(c);
		req_fail(r, rc, NULL);
		return;
	}
	api_handle_opened(r->api);
	(void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)); /* it fails for UDP */
	c->client = req_duplex(r, &(struct duplex_spec){ .framed = true }, &ops, c);
	if (c->client)
		watch(c);
	else
		on_closed(c, false);
}

/* 503 tells the client to ask again. */
static void refuse(struct req *r, const struct agent_container *c, const char *port,
                   const struct dp_listen_sockets *others)
{
	CLEAN_STRS struct str_list ports = { 0 };
	CLEAN_BUF struct buf named = { 0 };
	for (size_t i = 0; i < others->len && ports.n < PORTS_NAMED; i++) {
		CLEAN_FREE char *number = xasprintf("%u", others->data[i].port);
		strs_add_once(&ports, number);
	}
	for (size_t i = 0; i < ports.n; i++)
		buf_printf(&named, "%s %s", i ? "," : "; it listens on", ports.v[i]);
	bool starts = clock_wall_ns() - c->started_at < (ports.n ? MORE_PORTS_NS : FIRST_PORT_NS);
	req_error(r, starts ? 503 : 409, "nothing in container %s listens on port %s%s", c->name, port,
	          buf_str(&named));
}

static void dial(struct req *r, const struct agent_container *c, uint16_t port, bool udp)
{
	CLEAN_FREE char *text = xasprintf("%u/%s", port, udp ? "udp" : "tcp");
	CLEAN_SMAP struct str_map attributes = { 0 };
	struct dp_listen_sockets others = { 0 };
	struct mesh_err err = { 0 };
	int fd = dp_dial(c->pid, udp ? IPPROTO_UDP : IPPROTO_TCP, port, &others);
	if (fd == -ECONNREFUSED) {
		refuse(r, c, text, &others);
	} else if (fd < 0) {
		req_fail(r, mesh_fail(&err, fd, "port %s of container %s", text, c->name), &err);
	} else {
		smap_set(&attributes, "port", text);
		if (r->user)
			smap_set(&attributes, "user", r->user);
		agent_container_event(api_agent(r->api), c->id, "port-forward", &attributes);
		begin(r, fd, udp);
	}
	vec_fini(&others);
}

void api_container_connect(struct req *r)
{
	const char *protocol = req_query(r, "protocol");
	struct agent_container c;
	int64_t port = 0;
	if (req_number(r, "port", 0, &port, NULL) || port < 1 || port > UINT16_MAX ||
	    (protocol && !streq(protocol, "tcp") && !streq(protocol, "udp"))) {
		req_error(r, 400, "port must be a number from 1 to 65535, and protocol tcp or udp");
		return;
	}
	if (!req_container(r, &c))
		return;
	if (c.pid <= 0)
		req_error(r, 409, "container %s is not running", c.name);
	else if (!req_header(r, "Upgrade"))
		req_reply_empty(r, 204);
	else
		dial(r, &c, (uint16_t)port, streq(protocol, "udp"));
}
