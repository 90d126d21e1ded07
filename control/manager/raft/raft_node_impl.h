/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: state and functions shared by the files of the Raft node (raft_node_uv.c), and by nobody else. */
#pragma once

#include "base/core/map.h"
#include "control/blocking/work_uv.h"
#include "control/manager/raft/mark.h"
#include "control/manager/raft/raft.h"
#include "control/manager/raft/raft_node.h"
#include "control/manager/raft/wal.h"

/* One write: an optional snapshot, then records. */
struct step {
	struct wal_snapshot *install;
	struct wal_batch batch;
	uint64_t seq; /* of its last effect */
};
/* Passed to raft_node_propose, not in the log yet. */
struct proposal {
	uint8_t *p;
	size_t n;
	uint64_t came; /* uv_hrtime */
	raft_propose_cb cb;
	void *arg;
};
/* In the log, not applied yet; ordered by index. */
struct waiting {
	uint64_t index, term, came;
	raft_propose_cb cb;
	void *arg;
};
struct op {
	uint64_t ctx;
	raft_propose_cb cb;
	void *arg;
};
/* The arguments of a callback that is called from the loop, later. */
struct outcome {
	raft_propose_cb cb;
	void *arg;
	int status;
	uint64_t index;
	struct mesh_err err;
};

struct raft_node {
	uv_loop_t *loop;
	struct raft_node_config c;
	char *dir;
	struct raft *raft;
	struct wal *wal;
	struct raft_mark mark; /* as on disk; the writer's while it writes */
	int mark_fd;
	bool lost;

	uv_timer_t timer, retry;
	uv_idle_t kick; /* runs once in the next turn of the loop */
	unsigned handles;

	struct VEC(struct step) queue; /* not yet given to the writer */
	struct step step;              /* being written, or to be written again */
	struct work write_req;
	bool writing, step_failed, snap_failed;
	int64_t write_began; /* node_now_ms */
	bool yields;         /* leadership is being handed over because the disk is slow */
	int write_rc;
	struct mesh_err write_err;
	struct mesh_err full; /* why the last write found no space; code 0: it succeeded */
	uint64_t compact_to;  /* segments up to here are removed with the next step */
	uint64_t step_compact;

	struct work spare_req;
	bool sparing, spare_made; /* the log's next segment is being made; was made and is to be passed to wal */
	int spare;

	struct wal_snapshot snap; /* the one being written */
	void *picture;            /* of the state machine, for snap */
	size_t snap_bytes;        /* size of the latest snapshot */
	size_t kept_bytes;        /* size of the log after it */
	struct work snap_req;
	bool snapping;
	int snap_rc;
	struct mesh_err snap_err;
	uint64_t snap_due; /* applied index at which the next snapshot is due */
	/* The last entry given to apply. The core's own count is ahead of it while a batch is applied. */
	uint64_t applied;

	struct VEC(struct proposal) incoming;
	struct VEC(struct waiting) waiting;
	size_t waiting_head;
	struct VEC(struct op) ops;
	uint64_t next_ctx;
	struct raft_node_times times;
	struct VEC(struct outcome) outcomes;

	bool wrote; /* opening: a step was written, so there may be more effects */
	bool opening, pumping, leads, late, fatal, closing;
	void (*close_cb)(void *arg);
	void *close_arg;
	struct buf scratch;
};

static inline int64_t node_now_ms(void)
{
	return (int64_t)(uv_hrtime() / 1000000);
}

/* ---- raft_node_uv.c ---- */
/* Calls node_step_write on a thread, the writer, and then node_step_done. */
void node_write_start(struct raft_node *n);

/* ---- raft_node_results.c: callbacks of proposals and operations ---- */
/* Queues a callback for node_call_outcomes. err may be NULL. */
void node_later(struct raft_node *n, raft_propose_cb cb, void *arg, int status, uint64_t index,
                const struct mesh_err *err);
void node_call_outcomes(struct raft_node *n);
/* Copies why as it is; mesh_fail would append the text of -errno codes again. */
struct mesh_err node_err(int status, const char *why);
/* Fails proposals that are in the log. dropped: no log has them any more, so their outcome is known. */
void node_fail_waiting(struct raft_node *n, int status, const char *why, bool dropped);
/* Fails all proposals and operations. */
void node_fail_all(struct raft_node *n, int status, const char *why);
/* Calls on_leader if this node begins or ceases to lead. */
void node_set_leads(struct raft_node *n, bool leads);
/* Stops the node after an error of the disk. */
void node_die(struct raft_node *n, const struct mesh_err *err);

/* ---- raft_node_disk.c: writes of the log, and snapshots ---- */
/* After wal_open: finds out whether the log is whole. */
void node_mark_open(struct raft_node *n, bool bootstrap);
/* Moves the mark to the end of a whole log. */
void node_mark_end(struct raft_node *n);
void node_step_fini(struct step *s);
/* The last step that is not being written; fresh: a new one. */
struct step *node_step_last(struct raft_node *n, bool fresh);
/* On the writer's thread; while opening, on the loop's. */
int node_step_write(struct raft_node *n);
/* After node_step_write. Sets step_failed if the step must be written again because the disk is full. */
void node_step_done(struct raft_node *n, int rc);
/* Gives the next step to the writer, unless it is busy. */
void node_write_next(struct raft_node *n);
void node_write_retry(struct raft_node *n);
/* If a snapshot is due, prepares it and returns true; then node_snapshot_write on any thread, and node_snapshot_done. */
bool node_snapshot_begin(struct raft_node *n);
void node_snapshot_write(struct raft_node *n);
void node_snapshot_done(struct raft_node *n);

/* ---- raft_node_effects.c ---- */
void node_carry_out(struct raft_node *n, struct raft_fx *fx);
