/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what this node knows of the others for the election (election.h): their last heartbeats, and whether the
 *        kernels of those that hold an address, or have held one, answer probes. Pure.
 * Proof: a heartbeat counts if it is signed, echoes a recent stamp of this node, and is later than the last one. So a
 *        recorded one does nothing, and no clocks have to agree.
 * Units: nanoseconds of a monotonic clock, above 0.
 */
#pragma once

#include "dataplane/parts/addresses/heartbeat.h"
#include "dataplane/probe/liveness.h"

#define CONTACTS_BEAT_NS (1 * NS_PER_SEC)
#define CONTACTS_FRESH_NS (3500 * NS_PER_MS) /* a daemon that was heard so long ago runs */

struct contact_config {
	uint32_t name;
	struct ip_addr addr;
	uint8_t secret[HEARTBEAT_SECRET];
};

struct contact_entry {
	struct heartbeat_entry is;
	uint32_t redirected; /* the holder to which answers for this silent node were last sent */
};

struct contact {
	struct contact_config c;
	struct VEC(struct contact_entry) entries;
	int64_t heard_at; /* 0: never. The time in which this node did not run is added */
	int64_t echo_at;  /* when this node sent what the last heartbeat echoes */
	uint64_t stamp;   /* of the last heartbeat */
	bool watched;     /* it is probed */
	struct liveness l;
	int64_t silent_at;  /* since when its kernel does not answer; 0: it does, or is not probed */
	int64_t refused_at; /* when it last left an offer of an address unanswered */
	bool due, asks;     /* a heartbeat to it */
	uint64_t stranger;  /* the stamp of a heartbeat that proved nothing, to be echoed once; 0: none */
};

/* All zero but self and offset is a new one. */
struct contacts {
	uint32_t self;
	uint64_t offset;                  /* of stamps; random for each start */
	struct VEC(struct contact *) all; /* by name */
	int64_t stamped_at, beat_at;
};
void contacts_fini(struct contacts *p);
/* Keeps what is known of those that stay. */
void contacts_set(struct contacts *p, const struct contact_config *v, size_t n);
struct contact *contacts_find(const struct contacts *p, uint32_t name);
/* NULL: it has said nothing about this address. */
struct contact_entry *contact_entry(const struct contact *p, uint64_t address);
bool contact_is_fresh(const struct contact *p, int64_t now);
/* Is it silent, but not for long enough to give up its connections? */
bool contact_is_suspected(const struct contact *p, int64_t now);

/* Foreign bytes. True: a node is back, or has taken or released an address. */
bool contacts_hear(struct contacts *p, const uint8_t *bytes, size_t n, int64_t now);
void contacts_answered(struct contacts *p, uint32_t name, int64_t rtt, int64_t now);
/* This node did not run for so long: that says nothing about the others. */
void contacts_paused(struct contacts *p, int64_t gap, int64_t now);
/* All get a heartbeat at the next contacts_send(). */
void contacts_tell(struct contacts *p);

struct contacts_io {
	/* False: the probe has not left, by a fault of this machine. */
	bool (*probe)(void *arg, const struct contact_config *to);
	void (*send)(void *arg, const struct contact_config *to, const uint8_t *p, size_t n);
	void *arg;
};
/* Sends the probes that are due, and finds silent nodes. All that has arrived must have been passed in. */
void contacts_probe(struct contacts *p, const struct contacts_io *io, int64_t now);
/* Sends the heartbeats that are due, with the entries of own. */
void contacts_send(struct contacts *p, struct heartbeat *own, const struct contacts_io *io, int64_t now);
/* When one of the two has work. */
int64_t contacts_due(const struct contacts *p);
