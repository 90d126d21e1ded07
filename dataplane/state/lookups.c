/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/lookups.h"

#include "base/os/clock.h"
#include "base/text/prom.h"

#define LATELY_NS (300 * NS_PER_SEC)
#define FAILED_IN_ROW_MIN 3

#define T name_server
static SCHEMA(SF(1, STR, "Address", address, 0),
              SF(2, U64, "Answers", answers, 0),
              SF(3, U64, "Losses", losses, 0),
              SF(4, I64, "NeededNs", needed_ns, 0),
              SF(5, I64, "SilentNs", silent_ns, 0));
#undef T

#define T service_lookups
SCHEMA(SF(1, STR, "ID", id, 0),
       SF(2, U64, "Cluster", cluster, 0),
       SF(3, U64, "Found", found, 0),
       SF(4, U64, "Unknown", unknown, 0),
       SF(5, U64, "Failed", failed, 0),
       SF_LIST(6, "Servers", servers, name_server, 0),
       SF(7, U64, "FailedInRow", failed_in_row, 0),
       SF(8, I64, "FailingNs", failing_ns, 0),
       SF(9, I64, "FailedNs", failed_ns, 0),
       SF(10, STR, "Server", server, 0),
       SF(11, U32, "Rcode", rcode, 0),
       SF(12, STR, "Name", name, 0));
#undef T

#define T node_lookups
SCHEMA(SF_LIST(1, "Servers", servers, name_server, 0),
       SF_LIST(2, "Services", services, service_lookups, 0));
#undef T

bool name_server_is_silent(const struct name_server *s)
{
	return s->silent_ns && s->needed_ns && s->needed_ns < LATELY_NS;
}

const struct name_server *name_servers_silent(const struct name_servers *all)
{
	LIST_EACH(all, const struct name_server, s)
		if (name_server_is_silent(s))
			return s;
	return NULL;
}

bool lookups_fail(const struct service_lookups *l)
{
	return l->failed_in_row >= FAILED_IN_ROW_MIN && l->failed_ns < LATELY_NS;
}

/* ---- Prometheus ---- */

#define LOOKUPS "mesh_dns_lookups_total"
#define QUERIES "mesh_dns_server_queries_total"
#define SERVER_UP "mesh_dns_server_up"

static void write_lookups(struct buf *out, const struct service_lookups *l)
{
	prom_u64(out, LOOKUPS, l->cluster, "service", l->name, "result", "cluster", PROM_END);
	prom_u64(out, LOOKUPS, l->found, "service", l->name, "result", "found", PROM_END);
	prom_u64(out, LOOKUPS, l->unknown, "service", l->name, "result", "unknown", PROM_END);
	prom_u64(out, LOOKUPS, l->failed, "service", l->name, "result", "failed", PROM_END);
}

static void write_queries(struct buf *out, const char *service, const struct name_server *s)
{
	prom_u64(out, QUERIES, s->answers, "service", service, "server", s->address, "result", "answered", PROM_END);
	prom_u64(out, QUERIES, s->losses, "service", service, "server", s->address, "result", "lost", PROM_END);
}

/* Nothing is known of a server that has never been asked. */
static void write_up(struct buf *out, const char *service, const struct name_server *s)
{
	if (s->answers || s->silent_ns)
		prom_u64(out, SERVER_UP, !s->silent_ns, "service", service, "server", s->address, PROM_END);
}

static void write_servers(struct buf *out, const struct node_lookups *all,
                          void (*write)(struct buf *out, const char *service, const struct name_server *s))
{
	LIST_EACH(&all->servers, const struct name_server, s)
		write(out, "", s);
	LIST_EACH(&all->services, const struct service_lookups, l)
		for (size_t i = 0; l->name && i < l->servers.n; i++)
			write(out, l->name, &l->servers.v[i]);
}

void lookups_prom(const struct node_lookups *all, struct buf *out)
{
	prom_family(out, LOOKUPS, "counter", "Lookups of a service's tasks, by their result.");
	LIST_EACH(&all->services, const struct service_lookups, l)
		if (l->name)
			write_lookups(out, l);

	prom_family(out, QUERIES, "counter", "Queries to an upstream name server, by whether it has answered.");
	write_servers(out, all, write_queries);
	prom_family(out, SERVER_UP, "gauge", "1 if an upstream name server answers, 0 if it does not.");
	write_servers(out, all, write_up);
}
