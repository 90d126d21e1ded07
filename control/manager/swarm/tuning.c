/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/swarm/tuning.h"

#include "control/model/objects/cluster.h"

#define TICK_MS 50
#define ELECTION_TICKS 10
#define HEARTBEAT_TICKS 1
#define ELECTION_TICKS_MAX 1200
#define HEARTBEATS_MIN 3 /* in an election time: one that is lost or late must not start an election */
#define SNAPSHOT_ENTRIES 10000
#define SLOW_ENTRIES 500
#define ENTRIES_MAX (UINT64_C(1) << 40) /* more is never reached, and sums of indexes stay small */
#define OLD_SNAPSHOTS_MAX 1000

struct ticks {
	int64_t election, heartbeat;
};

static struct ticks ticks_of(const struct md_raft_config *c)
{
	return (struct ticks){ c->election_tick ? c->election_tick : ELECTION_TICKS,
		               c->heartbeat_tick ? c->heartbeat_tick : HEARTBEAT_TICKS };
}

static bool ticks_work(struct ticks t)
{
	return t.heartbeat > 0 && t.election <= ELECTION_TICKS_MAX && t.heartbeat <= t.election / HEARTBEATS_MIN;
}

int tuning_check(const struct md_cluster_spec *want, const struct md_cluster_spec *now, struct mesh_err *err)
{
	static const struct md_cluster_spec none;
	now = now ? now : &none;
	struct ticks t = ticks_of(&want->raft), had = ticks_of(&now->raft);
	uint64_t old = want->raft.keep_old_snapshots.v;
	if (!ticks_work(t) && (t.election != had.election || t.heartbeat != had.heartbeat))
		return mesh_fail(err, MESH_E_INVALID,
		                 "Raft.ElectionTick %lld, Raft.HeartbeatTick %lld: HeartbeatTick must be at least 1, "
		                 "and ElectionTick at least %d times that and at most %d (a tick is %d ms)",
		                 (long long)t.election, (long long)t.heartbeat, HEARTBEATS_MIN, ELECTION_TICKS_MAX,
		                 TICK_MS);
	if (old > OLD_SNAPSHOTS_MAX && old != now->raft.keep_old_snapshots.v)
		return mesh_fail(err, MESH_E_INVALID,
		                 "Raft.KeepOldSnapshots (--max-snapshots): at most %d; each takes as much disk space "
		                 "as the swarm's objects",
		                 OLD_SNAPSHOTS_MAX);
	return 0;
}

struct raft_tuning tuning_raft(const struct md_cluster_spec *spec)
{
	static const struct md_raft_config none;
	const struct md_raft_config *c = spec ? &spec->raft : &none;
	struct ticks t = ticks_work(ticks_of(c)) ? ticks_of(c) : ticks_of(&none);
	uint64_t every = c->snapshot_interval ? c->snapshot_interval : SNAPSHOT_ENTRIES;
	uint64_t slow = c->log_entries_for_slow_followers, old = c->keep_old_snapshots.v;
	/* Every swarm has the defaults stored, so they leave the manager to choose what costs less. */
	if (!slow || slow == SLOW_ENTRIES)
		slow = every / 4 > SLOW_ENTRIES ? every / 4 : SLOW_ENTRIES;
	return (struct raft_tuning){ .election_ms = (unsigned)t.election * TICK_MS,
		                     .heartbeat_ms = (unsigned)t.heartbeat * TICK_MS,
		                     .snapshot_entries = every < ENTRIES_MAX ? every : ENTRIES_MAX,
		                     .snapshot_exact = every != SNAPSHOT_ENTRIES,
		                     .keep_entries = slow,
		                     .keep_snapshots = old <= OLD_SNAPSHOTS_MAX ? (unsigned)old : 0 };
}
