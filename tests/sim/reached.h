/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How often the draws have met each case. A property proves nothing about a case that they never meet. */
#pragma once

#include <stdint.h>

#define REACHED(X)                                                                                                     \
	X(starts_on_data)                                                                                              \
	X(starts_on_slot_data)                                                                                         \
	X(wakes_on_image_data)                                                                                         \
	X(wakes_on_data)                                                                                               \
	X(jobs_on_data)                                                                                                \
	X(pods_on_data)                                                                                                \
	X(start_first_on_data)                                                                                         \
	X(waits_for_data)                                                                                              \
	X(forgets)                                                                                                     \
	X(moves)                                                                                                       \
	X(drain_moves)                                                                                                 \
	X(failed_passes)                                                                                               \
	X(sleeps)                                                                                                      \
	X(wakes)                                                                                                       \
	X(wakes_while_stopping)                                                                                        \
	X(wakes_by_split)                                                                                              \
	X(scales_out)                                                                                                  \
	X(scales_in)                                                                                                   \
	X(updates)                                                                                                     \
	X(updates_asleep)                                                                                              \
	X(rollbacks_by_hand)                                                                                           \
	X(rollbacks)                                                                                                   \
	X(pauses)                                                                                                      \
	X(stops_at_the_limit)                                                                                          \
	X(same_deploys)                                                                                                \
	X(same_deploys_autoscaled)                                                                                     \
	X(job_restarts)                                                                                                \
	X(jobs_lost)                                                                                                   \
	X(timed_runs)                                                                                                  \
	X(missed_times)
/* Only the mixed seeds draw these. */
#define REACHED_MIXED(X)                                                                                               \
	X(late_readiness)                                                                                              \
	X(lost_readiness)                                                                                              \
	X(regained_readiness)                                                                                          \
	X(unready_without_traffic)                                                                                     \
	X(ready_stops)                                                                                                 \
	X(member_stops)                                                                                                \
	X(group_stops)                                                                                                 \
	X(group_waits)                                                                                                 \
	X(starts_on_folders)                                                                                           \
	X(starts_on_found_folders)                                                                                     \
	X(waits_for_folders)                                                                                           \
	X(folder_moves)                                                                                                \
	X(standby_passes)                                                                                              \
	X(freezes)                                                                                                     \
	X(thaws)                                                                                                       \
	X(failovers)                                                                                                   \
	X(failovers_with_loss)                                                                                         \
	X(stale_standbys)                                                                                              \
	X(standbys_used)                                                                                               \
	X(reboots)                                                                                                     \
	X(reboots_in_a_queue)                                                                                          \
	X(reboots_of_members)                                                                                          \
	X(reboots_done)
#define REACHED_FIELD(name) uint64_t name;
static struct {
	REACHED(REACHED_FIELD)
	REACHED_MIXED(REACHED_FIELD)
} reached;
