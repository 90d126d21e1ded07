/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/meshd/cluster/tls_listeners.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/node/address.h"
#include "control/net/users/tls_listener.h"
#include "control/net/users/users.h"

/* A manager that has just started may not know yet who was removed meanwhile. */
static const struct md_cluster *cluster(void *arg)
{
	const struct meshd *m = arg;
	return m->manager && m->manager->synced ? store_cluster(m->manager->store) : NULL;
}

static void enter(void *arg, int fd, const struct md_user *who)
{
	struct meshd *m = arg;
	struct api_client client = { .read_only = who && who->read_only };
	if (who)
		snprintf(client.name, sizeof(client.name), "%s", who->name);
	if (who && who->stack)
		snprintf(client.stack, sizeof(client.stack), "%s", who->stack);
	api_serve(m->api, fd, &client);
}

static void refuse(void *arg, int fd, unsigned limit)
{
	struct meshd *m = arg;
	api_serve(m->api, fd, &(struct api_client){ .read_only = true, .over_limit = limit });
}

static const struct tls_listener_ops ops = { cluster, enter, refuse };

int tls_listeners_open(struct meshd *m, struct mesh_err *err)
{
	const struct options *o = m->opt;
	int rc = 0;
	strs_add(&m->api_names, o->hostname);
	strs_add_all(&m->api_names, &o->api_names);
	m->listeners = xcalloc(o->api.n + 1, sizeof(struct tls_listener *));
	for (size_t i = 0; i < o->api.n && !rc; i++)
		rc = tls_listener_open(m->loop, o->api.v[i], &m->api_names, &ops, m, &m->listeners[i], err);
	return rc;
}

void tls_listeners_follow(struct meshd *m)
{
	for (struct tls_listener **l = m->listeners; l && *l; l++)
		tls_listener_check_all(*l);
}

void tls_listeners_close(struct meshd *m)
{
	for (struct tls_listener **l = m->listeners; l && *l; l++)
		tls_listener_close(*l);
	free(TAKE(m->listeners));
	strs_clear(&m->api_names);
}

/* Where clients find this node: by the name that it was given, else by its listening address. */
static char *host_of(const struct meshd *m)
{
	for (size_t i = 0; i < m->opt->api.n; i++) {
		struct sockaddr_storage ss;
		char addr[64];
		bool plain;
		if (tls_listener_parse(m->opt->api.v[i], &plain, &ss, NULL) || plain)
			continue;
		unsigned port = ntohs(ss.ss_family == AF_INET ? ((struct sockaddr_in *)&ss)->sin_port
		                                              : ((struct sockaddr_in6 *)&ss)->sin6_port);
		tls_listener_addr_text(&ss, addr);
		const char *name = m->opt->api_names.n    ? m->opt->api_names.v[0]
		                   : address_is_any(addr) ? m->st.advertise_addr
		                                          : addr;
		char at[300];
		return xasprintf("tcp://%s", net_addr_format(name, port, at, sizeof(at)));
	}
	return xstrdup("");
}

int tls_listeners_user_add(void *arg, struct md_cluster *c, const char *name, const struct api_user_request *r,
                           struct api_user_made *out, struct mesh_err *err)
{
	struct bytes cert = { 0 };
	const struct user_request q = {
		.name = name, .read_only = r->read_only, .valid_ns = r->valid_ns, .key = &r->key
	};
	int64_t expires_at;
	int rc = users_add(c, &q, clock_wall_ns(), &cert, &expires_at, err);
	if (!rc)
		*out = (struct api_user_made){ ca_pem_of(&cert), ca_pem_of(&c->root_cert), host_of(arg), expires_at };
	bytes_set(&cert, NULL, 0);
	return rc;
}

bool tls_listeners_user_remove(void *, struct md_cluster *c, const char *name)
{
	return users_remove(c, name);
}
