/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   sends a container's log from its files to the receiver of its driver (docs/internals/containers.md). The
 *         files are the only queue: records that are rotated away before they are sent are counted, and reported to the
 *         receiver. A file beside the log has the number of the last record sent, so that another sender can go on.
 * Thread: sender_run needs one of its own. The other functions are called by one other thread.
 */
#pragma once

#include <stdatomic.h>

#include "control/agent/logs/message.h"

/* Shared by the senders of a driver. */
struct sender_counts {
	atomic_uint_fast64_t sent, dropped; /* records */
	atomic_uint failing;                /* senders whose receiver takes nothing now */
};

enum sender_phase {
	SENDER_FOLLOW,  /* more may be written */
	SENDER_FINISH,  /* it ends when all is sent */
	SENDER_REMOVED, /* the same, but it drops the rest when the receiver has taken nothing for give_up_ns */
};

struct sender_conf {
	const char *file;
	const struct md_driver *driver;
	const struct md_log_source *source;
	struct sender_counts *counts;
	int stop_fd; /* once it is readable the sender ends, and keeps the rest for the next */
	int64_t give_up_ns;
};
struct sender;
/* Copies what it needs of c, except counts. */
[[nodiscard]] int sender_new(const struct sender_conf *c, struct sender **out, struct mesh_err *err);
/* Blocks until its phase or stop_fd ends it. It may be called again. */
void sender_run(struct sender *s);
void sender_set_phase(struct sender *s, enum sender_phase phase);
/* The log has grown. */
void sender_wake(struct sender *s);
/* Why the receiver takes nothing now; NULL: it does. The caller frees. */
char *sender_trouble(struct sender *s);
/* Not during sender_run. */
void sender_free(struct sender *s);

/* How many records of a log have not been sent? */
uint64_t sender_unsent(const char *file);
/* The number for the next record of a log that nobody writes now. A power cut may have taken records that were sent. */
uint64_t sender_next_number(const char *file);
