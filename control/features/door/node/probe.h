/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: asks this node's proxy: one HTTP request, and an empty connection to each of its ports, which it must accept
 *       and close. They reach no task, and HAProxy logs none of them. Nothing here blocks.
 */
#pragma once

#define DOOR_PROBE_PORTS 2

/* A zeroed probe is closed. */
struct door_probe {
	bool open;
	int request, ports[DOOR_PROBE_PORTS]; /* These are sockets. A port without a connection has -1. */
};

/* Starts a probe. It stays closed if the daemon gets no socket, which says nothing about the proxy. */
void door_probe_open(struct door_probe *p, const char *dir);
bool door_probe_answered(const struct door_probe *p);
void door_probe_close(struct door_probe *p);

/* Asks whether the proxy has a route for "HOST/PATH/". Returns the socket of the answer, or -1. */
int door_probe_route(const char *dir, const char *route);
/*
 * Returns 0 if the proxy has the route, -ENOENT if it has not, and -ENOTSUP if it cannot tell.
 * Returns -EAGAIN if no answer has come yet, and -ECONNRESET if none will come.
 */
int door_probe_route_result(int fd);
