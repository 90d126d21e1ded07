/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl dashboard: starts the server, prints links, and waits. */
#include "cli/core/poller.h"
#include "cli/dashboard/dashboard.h"

#include <errno.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>

#include "base/os/fs.h"
#include "cli/commands.h"
#include "cli/context/store.h"
#include "cli/core/dial.h"
#include "cli/core/ssh.h"
#include "cli/core/tls.h"

#define REVIEW_NS NS_PER_SEC
#define PEM_BYTES (1u << 20)
#define NAMES_MAX 32 /* addresses of a machine that its certificate gets */

/* ---- where it listens ---- */

static int bind_to(const struct addrinfo *a, unsigned *port)
{
	CLEAN_CLOSE int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	struct sockaddr_storage bound;
	socklen_t size = sizeof(bound);
	char text[NI_MAXSERV];

	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int)) ||
	    bind(fd, a->ai_addr, a->ai_addrlen) || listen(fd, SOMAXCONN) ||
	    getsockname(fd, (struct sockaddr *)&bound, &size))
		return -errno;
	if (getnameinfo((struct sockaddr *)&bound, size, NULL, 0, text, sizeof(text), NI_NUMERICSERV))
		return -EINVAL;
	*port = (unsigned)atoi(text);
	return TAKE_FD(fd);
}

/* Returns the socket. *port 0: the kernel chooses it. */
static int listen_at(const char *name, unsigned *port, struct mesh_err *err)
{
	struct addrinfo hints = { .ai_socktype = SOCK_STREAM }, *list = NULL;
	CLEAN_FREE char *service = xasprintf("%u", *port);
	int rc = getaddrinfo(name, service, &hints, &list);

	if (rc)
		return mesh_fail(err, MESH_E_INVALID, "cannot listen on %s: %s", name, gai_strerror(rc));
	int fd = bind_to(list, port);
	freeaddrinfo(list);
	return fd < 0 ? mesh_fail(err, fd, "cannot listen on port %s of %s", service, name) : fd;
}

static void add_name(struct str_list *names, const char *name)
{
	CLEAN_FREE char *host = xasprintf(strchr(name, ':') ? "[%s]" : "%s", name);
	char same[256];
	unsigned port;

	if (guard_split_host(host, same, &port) && !strs_has(names, name))
		strs_add(names, name);
}

static void add_own_names(struct str_list *names)
{
	struct ifaddrs *all = NULL;
	char text[NI_MAXHOST] = "";

	if (!gethostname(text, sizeof(text) - 1))
		add_name(names, text);
	if (getifaddrs(&all))
		return;
	for (const struct ifaddrs *a = all; a && names->n < NAMES_MAX; a = a->ifa_next) {
		int family = a->ifa_addr ? a->ifa_addr->sa_family : AF_UNSPEC;
		if ((family == AF_INET || family == AF_INET6) &&
		    !getnameinfo(a->ifa_addr, sizeof(struct sockaddr_in6), text, sizeof(text), NULL, 0, NI_NUMERICHOST))
			add_name(names, text);
	}
	freeifaddrs(all);
}

/* The first name is that of the printed links. */
static int listen_for_team(struct cli *c, struct dashboard *d, struct mesh_err *err)
{
	const char *given = flag_str(c, "listen");
	const struct str_list *names = flag_list(c, "name");
	CLEAN_FREE char *whole = xasprintf("%s%s", *given == ':' ? "0.0.0.0" : "", given);
	char name[256];

	if (!guard_split_host(whole, name, &d->port) || !strchr(strchr(whole, ']') ?: whole, ':'))
		return mesh_fail(err, MESH_E_USAGE, "--listen %s: expected ADDRESS:PORT or :PORT, such as :8443",
		                 given);
	for (size_t i = 0; i < names->n; i++) {
		add_name(&d->site.names, names->v[i]);
		if (!strs_has(&d->site.names, names->v[i]))
			return mesh_fail(err, MESH_E_USAGE, "--name %s: expected a host name or an address",
			                 names->v[i]);
	}
	if (streq(name, "0.0.0.0") || streq(name, "::"))
		add_own_names(&d->site.names);
	else
		add_name(&d->site.names, name);
	add_name(&d->site.names, "localhost");
	return listen_at(name, &d->port, err);
}

static int listen_on_loopback(struct cli *c, struct dashboard *d, struct mesh_err *err)
{
	if (flag_int(c, "port") > UINT16_MAX)
		return mesh_fail(err, MESH_E_USAGE, "--port must be below 65536");
	d->port = (unsigned)flag_int(c, "port");
	add_name(&d->site.names, "127.0.0.1");
	add_name(&d->site.names, "localhost");
	add_name(&d->site.names, "::1");
	return listen_at("127.0.0.1", &d->port, err);
}

static int read_pem(const char *path, char **out, struct mesh_err *err)
{
	struct buf text = { 0 };
	int rc = fs_read(path, PEM_BYTES, &text, err);

	*out = buf_take_str(&text);
	return rc;
}

static int start(struct cli *c, struct dashboard *d, struct mesh_err *err)
{
	static char *cert, *key;
	CLEAN_CLOSE int fd = d->site.tls ? listen_for_team(c, d, err) : listen_on_loopback(c, d, err);
	int rc = fd < 0 ? fd : 0;

	if (!rc && flag_given(c, "tls-cert"))
		rc = read_pem(flag_str(c, "tls-cert"), &cert, err) ?: read_pem(flag_str(c, "tls-key"), &key, err);
	else if (!rc && d->site.tls)
		rc = team_certificate(c, &d->site.names, &cert, &key, err);
	return rc ? rc : server_start(TAKE_FD(fd), cert, key, &dashboard_routes, d, err);
}

/* ---- links ---- */

static char *address_of(const struct dashboard *d)
{
	const char *name = d->site.names.v[0];

	return xasprintf(strchr(name, ':') ? "%s://[%s]:%u" : "%s://%s:%u", d->site.tls ? "https" : "http", name,
	                 d->port);
}

/* Browsers send no server what follows "#", so a program that previews the link does not use it up. */
static char *link_for(const struct dashboard *d, uid_t uid)
{
	CLEAN_FREE char *address = address_of(d);
	char code[SECRET_TEXT];

	sessions_invite(d->sessions, uid, clock_mono_ns(), code);
	return xasprintf("%s/#enter=%s", address, code);
}

static void print_link(const struct dashboard *d)
{
	CLEAN_FREE char *link = link_for(d, ANY_UID);

	printf("%s\n", link);
	fflush(stdout);
}

static void greet(struct cli *c, const struct dashboard *d)
{
	CLEAN_FREE char *address = address_of(d);

	if (d->site.tls) {
		/* A link with this process's rights would stay in the log of a service. */
		fprintf(stderr,
		        "The dashboard of %s is at %s\nEach user of the cluster gets a link that works once with:\n"
		        "  meshctl dashboard --link %s\n",
		        d->host, address, address);
		if (!flag_given(c, "tls-cert"))
			fprintf(stderr, "Browsers trust it once they have the cluster's ca.pem (meshctl swarm ca).\n");
		printf("%s\n", address);
		fflush(stdout);
		return;
	}
	/* Every user of this machine can read the arguments of a browser, so that link is bound to this user. */
	CLEAN_FREE char *own = flag_bool(c, "no-open") ? NULL : link_for(d, getuid());
	fprintf(stderr, "The dashboard of %s%s %s\nThis link works once. Enter prints another, Ctrl-C ends it.\n",
	        d->host, d->read_only ? " (read-only)" : "",
	        own && browser_open(own) ? "opens in your browser." : "runs.");
	fflush(stderr);
	print_link(d);
}

/* ---- running ---- */

static void on_signal(int)
{
	ssh_share_end();
	_exit(0);
}

/* In the background of a shell, a read of the terminal fails instead of stopping the server. */
static void take_signals(void)
{
	signal(SIGPIPE, SIG_IGN);
	signal(SIGTTIN, SIG_IGN);
	signal(SIGINT, on_signal);
	signal(SIGTERM, on_signal);
	if (signal(SIGHUP, on_signal) == SIG_IGN)
		signal(SIGHUP, SIG_IGN);
}

/* Configs are closed to read-only users. */
static int learn_rights(struct cli *c, struct dashboard *d, struct mesh_err *err)
{
	int rc = api_ping(c, err);

	if (rc)
		return rc;
	snprintf(d->prefix, sizeof(d->prefix), "%s", api_prefix(c));
	/* The daemon refuses such a user before it asks the leader, so another answer need not be waited for. */
	struct http_request req = { .method = "GET", .path = "/configs/-", .timeout_ms = 5000 };
	rc = api_call(c, &req, NULL, NULL);
	d->read_only = flag_bool(c, "read-only") || rc == MESH_E_FORBIDDEN;
	return 0;
}

[[noreturn]] static void serve(const struct dashboard *d)
{
	struct poller poller = { .interval_ns = REVIEW_NS };
	char typed[256];
	ssize_t n;

	while (!d->site.tls && (n = read(0, typed, sizeof(typed))) > 0)
		if (memchr(typed, '\n', (size_t)n))
			print_link(d);
	for (;;) {
		poller_sleep(&poller);
		if (d->site.tls)
			team_review(d);
	}
}

static int check_flags(const struct cli *c, struct mesh_err *err)
{
	static const char *const needs[][2] = { { "name", "listen" },
		                                { "tls-cert", "listen" },
		                                { "tls-cert", "tls-key" },
		                                { "tls-key", "tls-cert" },
		                                { "user", "link" } };
	static const char *const conflicts[][2] = { { "listen", "port" }, { "link", "listen" }, { "link", "port" } };

	for (size_t i = 0; i < ARRAY_SIZE(needs); i++)
		if (flag_given(c, needs[i][0]) && !flag_given(c, needs[i][1]))
			return mesh_fail(err, MESH_E_USAGE, "--%s needs --%s", needs[i][0], needs[i][1]);
	for (size_t i = 0; i < ARRAY_SIZE(conflicts); i++)
		if (flag_given(c, conflicts[i][0]) && flag_given(c, conflicts[i][1]))
			return mesh_fail(err, MESH_E_USAGE, "--%s conflicts with --%s", conflicts[i][0],
			                 conflicts[i][1]);
	return 0;
}

static int run_dashboard(struct cli *c, struct mesh_err *err)
{
	static struct dashboard d;
	int rc = check_flags(c, err);

	if (rc)
		return rc;
	if (flag_given(c, "link"))
		return team_link(c, flag_str(c, "link"), flag_str(c, "user"), flag_bool(c, "read-only"), err);
	d = (struct dashboard){ .root = c->root,
		                .host = c->host,
		                .context = tls_chosen() ? context_current(c) : NULL,
		                .site.tls = flag_given(c, "listen"),
		                .since = clock_mono_ns(),
		                .sessions = sessions_new() };
	take_signals();
	dial_allow_many();
	ssh_share_begin(c->host);
	rc = learn_rights(c, &d, err);
	if (!rc)
		rc = start(c, &d, err);
	if (rc) {
		ssh_share_end();
		return rc;
	}
	greet(c, &d);
	serve(&d);
}

static const struct flag flags[] = {
	{ "link", 0, F_STR, "url", NULL, "Print a link to the team's dashboard at this address" },
	{ "listen", 0, F_STR, "address", NULL, "Serve the cluster's users over TLS, at ADDRESS:PORT or :PORT" },
	{ "name", 0, F_LIST, "host", NULL, "With --listen: a name by which browsers reach this machine" },
	{ "no-open", 0, F_BOOL, NULL, NULL, "Only print the link, and start no browser" },
	{ "port", 0, F_UINT, NULL, NULL, "The port on 127.0.0.1 (default: a free one)" },
	{ "read-only", 0, F_BOOL, NULL, NULL, "Allow only looking" },
	{ "tls-cert", 0, F_STR, "file", NULL, "With --listen: a certificate (default: one that the cluster signs)" },
	{ "tls-key", 0, F_STR, "file", NULL, "The key of --tls-cert" },
	{ "user", 0, F_STR, "name", NULL, "With --link: the user whom it is for (default: you)", "user" },
};

const struct command cmd_dashboard = {
	.name = "dashboard",
	.summary = "Show the cluster in a browser",
	.more = "meshctl serves the page on 127.0.0.1 and reaches the cluster as it always does,\n"
		"with your rights. Entry is by a link that works once.\n"
		"\n"
		"With --listen it serves a team over TLS. Each user of the cluster asks for a\n"
		"link with --link, and has the rights of that user.",
	FLAGS(flags),
	.run = run_dashboard,
	.example = "  meshctl dashboard\n"
		   "  meshctl -H ssh://root@n1 dashboard\n"
		   "  meshctl dashboard --listen :8443 --name mesh.example.org\n"
		   "  meshctl dashboard --link https://mesh.example.org:8443",
};
