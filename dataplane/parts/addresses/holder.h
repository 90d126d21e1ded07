/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   runs the election (election.h), and makes the kernel follow it.
 * Owner:  the addresses of the cluster on links, the tables of passing.h, and the file RUN/address-terms.
 * Thread: its own, because the data plane's may be busy for longer than a takeover may take. The functions return at
 *         once, but for holder_stop(), and may be called from any thread.
 */
#pragma once

#include <netinet/tcp.h>

#include "dataplane/parts/addresses/election.h"
#include "dataplane/parts/addresses/site.h"
#include "dataplane/probe/probe.h"
#include "dataplane/report/statuses.h"

/* For so long after a move, clients that missed the announcement may still begin connections at the former holder. */
#define HOLDER_KEEP_MIN_NS (5 * NS_PER_SEC)
/* Sockets in these states need their packets. In TIME_WAIT the client has closed, too. */
#define HOLDER_OPEN_STATES (~(1u << TCP_LISTEN | 1u << TCP_TIME_WAIT | 1u << TCP_CLOSE) & 0xfffu)
/* The kernel walks all connections of the machine to list them. The pause after that is so many times as long. */
#define HOLDER_WALK_PAUSE 50

struct holder_address {
	char id[MESH_ID_LEN + 1];
	struct election_address a; /* without term */
	struct site site;
	int held_on;      /* the link that had it at the last look; 0: none */
	char problem[96]; /* why this node cannot take packets for it; "": it can */
};
struct holder_addresses VEC(struct holder_address);

/* All that the holder knows of the cluster and of the machine. */
struct holder_view {
	struct prober_config tunnel;
	struct VEC(struct contact_config) contacts;
	struct holder_addresses addresses;
};

struct holder_config {
	const char *mark, *run_dir; /* borrowed until holder_stop() */
	uint32_t self;
	int wake_fd; /* an eventfd, written when holder_news() has news */
};
struct holder;
[[nodiscard]] int holder_start(const struct holder_config *c, struct holder **out, struct mesh_err *err);
/* What the kernel has stays. NULL is fine. */
void holder_stop(struct holder *h);
/* Takes v. */
void holder_set(struct holder *h, struct holder_view *v);
/* Have the connections of host_mode.h ended? Until then it asks for the packets of addresses that it has held. */
void holder_tasks_done(struct holder *h, bool done);
/* The faults are those of struct election. While it abstains it acts as if it had resigned. */
void holder_proxy_fault(struct holder *h, enum dp_fault fault, enum dp_fault certain, bool abstains);
/* From now on it takes no address, and hands over those that it holds. */
void holder_resign(struct holder *h);
/* The node leaves the cluster: holder_stop() tells the others, which then take its addresses at once. */
void holder_quit(struct holder *h);
/* Replaces statuses if they have changed, and then returns true. Appends to redirects. */
bool holder_news(struct holder *h, struct dp_address_statuses *statuses, struct election_redirects *redirects);
/* Has no padding. */
struct holder_place {
	struct ip_addr address;
	struct ip_addr node; /* the tunnel's end at its holder; none: this node, or none is known */
	bool here;
	bool yields; /* as in struct instance */
};
struct holder_places VEC(struct holder_place);
/* Replaces places if they have changed, and then returns true. */
bool holder_places(struct holder *h, struct holder_places *places);
/* Removes the tables and the file, while no holder runs. */
void holder_remove(const char *mark, const char *run_dir);
