/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  turns the records of a capture into the blocks of a pcapng file, and counts each task's packets. Pure.
 * Owner: the struct owns all that it holds (pcapng_fini).
 */
#pragma once

#include "base/core/map.h"
#include "base/net/capture.h"

struct pcapng_interface {
	char *name;
	uint32_t number;
	uint64_t packets, dropped;
};

struct pcapng {
	struct buf blocks; /* These whole blocks wait for the output. */
	size_t written;    /* The output has so many bytes of them. */
	struct VEC(struct pcapng_interface *) interfaces;
	struct map by_task;
};

/* Begins with the file's header. */
void pcapng_init(struct pcapng *p);
void pcapng_fini(struct pcapng *p);

/* Returns the task's interface. It gets this name if it is new. */
struct pcapng_interface *pcapng_interface(struct pcapng *p, const char *task, const char *name);
/* Takes a packet or a count of dropped ones. MESH_E_PROTOCOL: its task has no interface. */
[[nodiscard]] int pcapng_add(struct pcapng *p, const struct capture_record *r);
/* Adds the statistics of all interfaces. */
void pcapng_finish(struct pcapng *p, uint64_t now_ns);

static inline size_t pcapng_waiting(const struct pcapng *p)
{
	return p->blocks.len - p->written;
}

/* The output has taken n more bytes. */
void pcapng_advance(struct pcapng *p, size_t n);
/* Counts the packets that still wait as dropped. Returns the number of bytes that the output has of an unfinished block. */
size_t pcapng_discard(struct pcapng *p);
