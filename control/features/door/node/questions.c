/* SPDX-License-Identifier: GPL-2.0-or-later */
/* These hooks answer what the daemon and other features ask about the door. They change nothing. */
#include "control/features/door/node/door.h"

#include <netinet/in.h>
#include <sys/param.h>

#include "control/features/door/helpers/supervisor/door.h"
#include "control/model/objects/node.h"

void door_hook_describe(void *self, struct md_node_description *out)
{
	str_set(&out->proxy_problem, door_problem(self));
}

void door_hook_check(void *self, struct findings *out)
{
	const struct door *d = self;
	if (door_proxy_major(d->proxy) == 2)
		finding_add(out, FINDING_INFO, FOUND_HAPROXY, NULL,
		            "if a service needs that: HAProxy 3.0, as Debian 13 has it, or a published port",
		            "with HTTP/2, HAProxy 2 cancels a gRPC call or an upload that is answered before its end; "
		            "it does not compress streams");
}

static bool is_door_port(unsigned port)
{
	return port == DOOR_HTTP_PORT || port == DOOR_HTTPS_PORT;
}

static bool holds_ports(const struct door *d)
{
	return d->supervisor && !d->node.portless;
}

static bool has_opened(const struct door *d, const struct dp_host_port *p)
{
	if (!p->inode)
		return false;

	for (size_t i = 0; i < DOOR_PORT_SOCKETS; i++)
		if (d->sockets[i] == p->inode)
			return true;
	return false;
}

const char *door_hook_listener(void *self, const struct dp_host_port *p)
{
	const struct door *d = self;
	if (p->protocol != IPPROTO_TCP || !is_door_port(p->port))
		return NULL;

	/* A socket that the node saw before the supervisor had it keeps the name of another process. */
	if (holds_ports(d) || streq(p->process, DOOR_PROGRAM) || has_opened(d, p))
		return "the front door";
	return NULL;
}

const char *door_hook_health(void *self, unsigned port)
{
	const struct door *d = self;
	if (!is_door_port(port))
		return NULL;
	if (!d->state.routes.count && !holds_ports(d))
		return NULL;

	if (d->verdict.serves && !d->node.portless)
		return d->problems[PROBLEM_LINK] ?: "";
	return door_problem(d) ?: "the proxy starts";
}

const struct door_state *door_hook_routes(void *self)
{
	const struct door *d = self;
	return &d->state;
}

pid_t door_hook_process(void *self)
{
	const struct door *d = self;
	return d->attachment == ATTACH_DONE ? d->pid : 0;
}

int door_hook_ask_route(void *self, const char *route)
{
	const struct door *d = self;
	int fd = door_probe_route(d->dir, route);
	return MAX(fd, 0);
}

int door_hook_route_answer(void *, int fd)
{
	int rc = door_probe_route_result(fd);
	return rc < 0 ? rc : 1;
}
