/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  decides which streams get a TCP shortcut, and tests which nodes one reaches (docs/internals/tcp-shortcut.md).
 *        All effects go through struct offer_ops.
 * Units: times are ns of the monotonic clock; nodes are IPv4 addresses in network order.
 */
#pragma once

#include "base/core/buf.h"
#include "base/os/clock.h"
#include "dataplane/state/hset.h"
#include "base/core/id.h"
#include "bpf/abi.h"

#define OFFERS_TEST_NS (10 * NS_PER_SEC)   /* between two tests of a node */
#define OFFERS_KEEP_NS (10 * NS_PER_SEC)   /* an idle or failed shortcut is removed after this time */
#define OFFERS_FAILURES 3                  /* of streams to a node, after which its shortcuts pause */
#define OFFERS_PAUSE_NS (120 * NS_PER_SEC) /* doubled each time, up to 32 times that */
#define OFFERS_TRIES 3                     /* steps without an answer, after which a test has failed */

/* How bulk TCP goes to a node. All but the first are reasons for the tunnel. */
enum way {
	WAY_SHORTCUT,
	WAY_UNTESTED,
	WAY_BLOCKED,
	WAY_UNABLE,
	WAY_REFUSED,
	WAY_OFFLOADED,
	WAY_DEVICE,
	WAY_ENCRYPTED,
	WAY_FAILING,
	WAY_MAX
};

struct offer_ops {
	void (*send_offer)(void *arg, const struct abi_offer *offer, uint64_t token);
	void (*send_segment)(void *arg, const struct abi_offer *offer, uint64_t token);
	/* These three are about the table "shortcuts". */
	void (*set)(void *arg, const struct abi_offer *offer, enum abi_shortcut_state state);
	struct abi_shortcut (*get)(void *arg, const struct abi_stream *stream);
	void (*del)(void *arg, const struct abi_stream *stream);
};

struct offers {
	const struct offer_ops *ops;
	void *arg;
	struct mesh_rng rng;
	struct abi_stream test; /* as probe_stream() returns it */
	struct hset nodes, streams, tokens;
	uint16_t ports; /* counts the labels */
};
void offers_init(struct offers *o, const struct offer_ops *ops, void *arg, const struct abi_stream *test,
                 const struct mesh_rng *rng);
void offers_fini(struct offers *o); /* memory only */

/*
 * Call it for each node before each step. way: WAY_UNTESTED if any stream may take a shortcut, WAY_OFFLOADED if only
 * answers to clients may, WAY_DEVICE if none may.
 */
void offers_node(struct offers *o, uint32_t node, const char *name, enum way way);
/* Call it once a second. */
void offers_step(struct offers *o, int64_t now);
/* The programs have reported a stream. */
void offers_bulk(struct offers *o, const struct abi_stream *stream, int64_t now);
void offers_hear(struct offers *o, enum abi_probe_kind kind, uint64_t token, int64_t now);

/* Which streams could get a shortcut to some node? */
enum abi_shortcuts_for offers_scope(const struct offers *o);
/*
 * Writes the way to each node and its reason into an empty buffer, for people. first: the way while no node
 * has one. port: that of the tunnels.
 */
void offers_describe(const struct offers *o, enum way first, unsigned port, struct buf *out);
