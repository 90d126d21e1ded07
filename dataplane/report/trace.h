/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   packets that "meshctl trace" and "meshctl drops" show: which ones, and what became of each, as plain objects.
 *         Pure.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/map.h"
#include "dataplane/state/state.h"

#define DP_WATCHERS_MAX 16
#define DP_NOTES_MAX 32
struct dp_place {
	struct ip_addr ip;
	uint16_t port; /* 0 = any, or none */
};
/* What somebody watches: packets between the two sides, either way; an empty side is anybody. */
struct dp_filter {
	struct VEC(struct dp_place) from, to;
	struct VEC(uint64_t) netns; /* of from's tasks here: a socket that connects has no address yet */
	int protocol;               /* IPPROTO_*, 0 = any */
	bool packets;               /* what passes the filter */
	bool drops;                 /* and all drops, of anybody */
};
void dp_filter_fini(struct dp_filter *f);
/* Does f watch a dropped packet between these places? As in the programs, only an address's last four bytes count. */
bool dp_filter_has_drop(const struct dp_filter *f, int protocol, const struct dp_place *a, const struct dp_place *b);

/* "10.0.0.1", "10.0.0.1:80". MESH_E_INVALID. */
[[nodiscard]] int dp_place_parse(const char *text, struct dp_place *out);

/* One packet at one hook. Texts are static. */
struct dp_packet {
	uint64_t mono_ns, netns;
	uint16_t watchers;
	const char *hook, *verdict, *reason, *text;
	struct dp_place from, to, new_from, new_to; /* as it came, as it went */
	struct ip_addr node, target;                /* other end of the tunnel; the task its frame is for */
	uint32_t vni, ifindex, out_ifindex, length;
	uint16_t ethertype;
	uint8_t protocol, tcp, ttl;
	const char *notes[DP_NOTES_MAX];
	size_t n_notes;
};
/* The same with names, for people. */
struct dp_event {
	int64_t time;
	char *hook, *verdict, *reason, *text;
	char *protocol, *flags;              /* "tcp", "SYN ACK" */
	char *from, *to, *new_from, *new_to; /* "10.0.0.1:80"; new ones empty when nothing was rewritten */
	char *from_name, *to_name;           /* task or service behind the address as it came */
	char *to_host;                       /* of a drop: the name for which the sender was given that address */
	char *target;                        /* task that is to get it */
	char *peer;                          /* node at the other end of the tunnel */
	char *device, *out_device, *network;
	uint32_t vni, length, ttl;
	bool encrypted; /* between the two nodes */
	uint64_t lost;  /* verdict "lost": how many events were lost; reason says where */
	uint64_t count; /* hook "counter": so many packets were dropped, whose addresses are not known; else 0 */
	struct str_list notes;
	uint32_t watchers; /* not in JSON */
};
struct dp_events {
	SCH_LIST(struct dp_event) list;
};
extern const struct schema dp_event_schema, dp_events_schema;
/* Makes e, which is zeroed, report n lost events. reason: one word for where they were lost; text: a sentence. */
void dp_event_set_lost(struct dp_event *e, uint64_t n, const char *reason, const char *text);
