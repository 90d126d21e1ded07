/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what the configuration of HAProxy expects of the one who starts it: files in its working directory, and
 *       listening sockets that it inherits. Each process gets the same ones, but a runtime socket of its own,
 *       which gets its name when the process answers. HAProxy writes no file.
 */
#pragma once

#define DOOR_CONFIG_FILE "haproxy.cfg"
#define DOOR_ROUTES_FILE "routes.map"
#define DOOR_BANS_FILE "bans.map"
#define DOOR_MARKS_FILE "marks.map"
#define DOOR_SCRIPT_FILE "wait.lua"
#define DOOR_OPTIONS_FILE "options.lua"
#define DOOR_CERTS_FILE "certs.list"
#define DOOR_CERTS_DIR "certs"
#define DOOR_ROOTS_FILE DOOR_CERTS_DIR "/root-%s.pem" /* The name has the mark of the file's text. */

/* These are Unix stream sockets. Only HAProxy's user may connect to the last two, because they trust their callers. */
#define DOOR_RUNTIME_SOCKET "runtime.sock"
#define DOOR_NEXT_SOCKET "next.sock" /* A process that stops passes its last requests to the newest one. */
#define DOOR_TLS_SOCKET "tls.sock"   /* While a name is passed through, TLS of the other names ends here. */

/*
 * This is tcp_wmem in the proxy's network namespace, which has only the connections to tasks. HAProxy stops reading a
 * whole connection of HTTP/2 while one task takes nothing, so the kernel holds an upload that waits for a thread.
 */
#define DOOR_TCP_WMEM "4096 16777216 16777216"

/* HAProxy answers a request for this URI itself, and does not log it. */
#define DOOR_PROBE_HOST "door.invalid"
#define DOOR_PROBE_URI "http://" DOOR_PROBE_HOST "/"
/* This header asks for a route, as "HOST/PATH/". HAProxy answers 204 if it has the route, and otherwise 410. */
#define DOOR_PROBE_HEADER "x-route"

/* The sockets of IPv6 have IPV6_V6ONLY. */
enum door_fd {
	DOOR_FD_HTTP = 3,
	DOOR_FD_HTTPS,
	DOOR_FD_HTTP6,
	DOOR_FD_HTTPS6,
	DOOR_FD_RUNTIME,
	DOOR_FD_NEXT,
	DOOR_FD_TLS,
	DOOR_FD_MAX
};
