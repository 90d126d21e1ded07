/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the leader's decisions about moves of volumes: it begins those of a drain (drain.c), and takes each through its
 *        states (machine.c). It is part of the orchestrator's step, and changes tasks through the orchestrator.
 * Pure:  (store, reports, now) -> changes in a transaction. Losing what is only in memory can delay a move.
 * Tasks: a move gives each of its tasks a successor on the target, marked by md_task.move. The orchestrator does not see
 *        it while the old task should run, and does not start it while it has the mark.
 */
#pragma once

#include "control/manager/orchestrator/step/state.h"
#include "control/model/volumes/move.h"

struct mover_id {
	char s[MESH_ID_LEN + 1];
};
struct mover {
	struct orch *orch;
	struct map heard; /* This maps the id of a move to its struct mover_heard. */
	bool pending;     /* A step is due. */
	bool drains;      /* The next step looks for data on drained nodes. */
	/* The rest is valid during a step. */
	struct store_tx *tx;
	const struct store *s;
	int64_t now, wake;
	struct VEC(struct mover_id) ids; /* This lists all moves, oldest first, including those of this step. */
};

void mover_fini(struct mover *mv);
void mover_event(struct mover *mv, const struct store_event *ev);
/* The last step's transaction was refused. */
void mover_retry(struct mover *mv);
/* Takes a node's report, unless it is about a move to another node. now is on the clock of the steps. */
void mover_report(struct mover *mv, const struct store *s, const char *node, const struct wire_moved *r, int64_t now);

/* Begins and ends the moves of drains, before the services are checked. It changes no task. */
void mover_begin(struct mover *mv, struct store_tx *tx);
/*
 * Advances the moves, after the services are checked and before tasks are placed. Returns when to call it again, or
 * INT64_MAX if nothing is due before the next change.
 */
int64_t mover_step(struct mover *mv);

/* ---- questions of the orchestrator, between mover_begin and the end of the step ---- */

/* Is it a successor that its slot must not count yet? */
bool mover_hides(const struct mover *mv, const struct md_task *t);
/* Is the node, which may be NULL, drained, and may the task run there all the same because its data has not left? */
bool mover_keeps(const struct mover *mv, const struct md_task *t, const struct md_node *n);
/* Returns the open move of a volume, or NULL. */
const struct md_move *mover_moving(const struct mover *mv, const char *volume);
/* Returns the move for whose end a new task has to wait, or NULL. */
const struct md_move *mover_holds(const struct mover *mv, const struct md_task *t);

/* ---- between this folder's files ---- */

struct mover_heard {
	struct wire_moved last;
	int64_t at;
};
static inline const struct md_move *mover_move(const struct mover *mv, size_t i)
{
	return store_tx_get(mv->tx, STORE_MOVE, mv->ids.data[i].s);
}
/* Returns a node's error as one line of limited length, for terminals. The caller frees it. */
char *mover_clean_text(const char *text);
void machine_decide(struct mover *mv, const struct md_move *m);
