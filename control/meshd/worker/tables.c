/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/tables.h"

#include "control/meshd/worker/network.h"

#define MORE_FLOWS                                                                                                     \
	"restart meshd with a larger --flows, which keeps open connections; or spread the tasks over more nodes"
#define MORE_NODES "send the clients to more nodes, or restart meshd with a larger --flows"
/* At boot, a setting of /etc/sysctl.d is skipped unless its module is loaded by then. */
#define MORE_CONNTRACK                                                                                                 \
	"raise net.netfilter.nf_conntrack_max with sysctl. To keep the value, put it in /etc/sysctl.d, and the line "  \
	"nf_conntrack in /etc/modules-load.d/conntrack.conf"
#define FEWER_SERVICES "remove services that are not needed, or attach them to fewer networks"
#define FEWER_TASKS "run fewer tasks, or attach them to fewer networks"

struct meaning {
	const char *table, *holds, *when_full, *mend;
};

static const struct meaning meanings[] = {
	{ "flows", "open connections through published ports", "the busiest services here get no new ones",
	  MORE_FLOWS },
	{ "passed_flows", "connections to tasks on other nodes",
	  "new ones of the busiest services are refused or may break", MORE_NODES },
	{ "passed_syns", "handshakes with tasks on other nodes",
	  "new ones of the busiest services are refused or may break", MORE_NODES },
	{ "datagrams", "UDP flows through published ports", "new ones of the busiest services may change their task",
	  MORE_NODES },
	{ "conntrack", "connections that the kernel tracks", "the kernel drops new ones", MORE_CONNTRACK },
	{ "services", "services on their networks", "new services get no traffic from here", FEWER_SERVICES },
	{ "slot_tables", "the services' choices of tasks", "new services get no traffic from here", FEWER_SERVICES },
	{ "vips", "virtual addresses", "new services get no traffic from here", FEWER_SERVICES },
	{ "backends", "tasks of services", "new tasks get no traffic from here", FEWER_TASKS },
	{ "endpoints", "addresses of tasks", "new tasks get no traffic from here", FEWER_TASKS },
	{ "ifaces", "interfaces of tasks", "no more tasks start here", "spread the tasks over more nodes" },
	{ "ports", "published ports", "new ports are not served here", "publish fewer ports, or use host names" },
	{ "nodes", "nodes", "new nodes are not reached from here", "remove nodes that are gone: meshctl node rm" },
};

static const struct meaning *meaning_of(const char *table)
{
	static const struct meaning other = { "", "entries", "it takes no new ones", "put less load on this node" };

	for (size_t i = 0; i < ARRAY_SIZE(meanings); i++)
		if (streq(meanings[i].table, table))
			return &meanings[i];
	return &other;
}

void tables_assess(const struct dp_fills *fills, struct findings *out)
{
	LIST_EACH(fills, const struct dp_fill, f) {
		if (!dp_is_nearly_full(f))
			continue;

		const struct meaning *m = meaning_of(f->table);
		CLEAN_FREE char *whose = *f->service ? xasprintf(", and %s has the most", f->service) : xstrdup("");
		struct finding *found = finding_add(out, FINDING_WARNING, FOUND_TABLE, NULL, m->mend,
		                                    "the table %s (%s) has %llu of %llu entries%s; when it is full, %s",
		                                    f->table, m->holds, (unsigned long long)f->used,
		                                    (unsigned long long)f->max, whose, m->when_full);
		if (*f->service)
			found->item = xstrdup(f->service);
	}
}

void tables_check(const struct meshd *m, struct findings *out)
{
	struct dp_fills fills;

	network_fills(m->network, &fills);
	tables_assess(&fills, out);
}
