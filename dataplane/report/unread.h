/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  finds data that a task's program leaves unread in the sockets at which it takes clients. The kernel tells only
 *        how much waits, so samples that follow each other show for how long.
 * Owner: the caller frees a list with vec_fini.
 */
#pragma once

#include <sys/types.h>

#include "base/core/map.h"

#define UNREAD_SOCKETS_MAX 256 /* A sample has at most so many sockets. */

struct unread_socket {
	uint64_t cookie;
	uint16_t port;
	bool udp;
	uint32_t bytes;
	uint64_t read;      /* This grows when the program reads. For UDP it counts the datagrams of the whole task. */
	uint64_t waited_ms; /* The data is known to have waited so long. */
	uint64_t answered_ms; /* The task has sent nothing for so long on its open connections at this port. */
};
struct unread_sockets VEC(struct unread_socket);

/* Appends the sockets with data in the network namespace of pid, unless that is the caller's. Any thread; blocks. */
[[nodiscard]] int dp_unread(pid_t pid, struct unread_sockets *out);

/* Adds to the waiting times of now what the sample before it shows, which is so much older. Pure. */
void unread_follow(struct unread_sockets *now, const struct unread_sockets *before, uint64_t elapsed_ms);
