/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  when a node freezes the tasks whose standbys may take over (docs/internals/volumes.md), and the files by which the
 *        daemon and mesh-fence talk. fence_watch_step is pure.
 * Files: in RUN/fence. Each has one writer, but for the rename of "frozen" and the removal of "released" and "armed".
 *
 *   order      the daemon's: "GENERATION ARMED RELEASED", and the address of each witness
 *   tunnel     the daemon's: dp_tunnel_format
 *   volumes/   the daemon's: an empty file for each volume of the order
 *   tasks/     the daemon's: for each task with such a volume "TEXT FILE": that text in that file freezes it
 *   ending/    the daemon's: the pid of each of those that has had its stop signal. It is spared while it has no network.
 *   thawed     the daemon's: the generation whose freeze the owner has ended
 *   lock       mesh-fence has it while it runs
 *   successor  a second mesh-fence locks the byte FENCE_WAITS while it waits for "lock", and FENCE_READY once it hears the
 *              witnesses. The daemon then kills the first one.
 *   armed      the generation that mesh-fence enforces
 *   frozen     the generation under which it has frozen the tasks. It keeps them so, also when the witnesses are back.
 *   released   "frozen" gets this name when the order releases it. The daemon then thaws or kills each task, and removes it.
 *
 * Units: ns, of a clock that goes on while the machine sleeps.
 */
#pragma once

#include <stddef.h>

#include "base/os/clock.h"

#define FENCE_PROGRAM "mesh-fence"
#define FENCE_DIR "fence"
#define FENCE_ORDER "order"
#define FENCE_TUNNEL "tunnel"
#define FENCE_VOLUMES "volumes"
#define FENCE_TASKS "tasks"
#define FENCE_ENDING "ending"
#define FENCE_THAWED "thawed"
#define FENCE_LOCK "lock"
#define FENCE_SUCCESSOR "successor"
#define FENCE_ARMED "armed"
#define FENCE_FROZEN "frozen"
#define FENCE_RELEASED "released"

enum fence_byte { FENCE_WAITS, FENCE_READY };

#define FENCE_WITNESSES_MAX 32
#define FENCE_ROUND_NS (250 * NS_PER_MS)  /* between probes */
#define FENCE_SILENCE_NS (6 * NS_PER_SEC) /* after which a witness is silent; a loss of 5 s changes nothing */

/* What the owner must know before "meshctl volume thaw". */
#define FENCE_THAW_CHECK                                                                                               \
	"make sure that no standby has taken over, and that no manager runs which cannot reach this node"

/* Of one generation. */
struct fence_watch {
	size_t witnesses;
	int64_t began;
	int64_t heard[FENCE_WITNESSES_MAX]; /* when the last probe that it has answered was sent; 0: never */
	bool armed;                         /* most nodes have answered once, or the leader relies on that */
};

bool fence_most_are_silent(const struct fence_watch *w, int64_t now);
/* Arms the watch when it may. True: most nodes are silent, so the tasks must freeze. */
bool fence_watch_step(struct fence_watch *w, int64_t now);
/* The number that a file begins with; 0: there is no such file. */
uint64_t fence_read_number(const char *path);
/* Has the network namespace of the process no route, and no IPv6 address but that of its loopback? False for pid 0. */
bool fence_is_offline(uint64_t pid);
