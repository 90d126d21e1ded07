/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  a move of volumes from one node to another: the stored object, the leader's orders to both nodes, and the
 *        reports of the receiving one. control/features/volumes/moves/machine.c has the state machine.
 * Order: a node gets its whole list of orders in each new session and after each change, and stores nothing of it.
 */
#pragma once

#include "base/core/map.h"
#include "control/model/objects/volume_stamp.h"

enum md_move_state : int {
	MD_MOVE_COPYING,   /* passes run while the tasks do */
	MD_MOVE_PAUSED,    /* the tasks were stopped in vain too often; a user has to resume it */
	MD_MOVE_STOPPING,  /* the tasks were told to stop */
	MD_MOVE_FINISHING, /* they have ended, and the last pass runs */
	MD_MOVE_STARTING,  /* the new copy is in use, and the successors start */
	MD_MOVE_DONE,
	MD_MOVE_CANCELLED, /* the old copy is still in use */
	MD_MOVE_STATE_MAX
};
extern const struct sch_enum md_move_state_names;

struct md_move {
	struct md_meta meta;
	struct str_list volumes; /* all that its tasks and their pods need on one node */
	node_id from, to;
	bool drain; /* the leader began it because from is drained */
	enum md_move_state state;
	int64_t since;                                /* when the state or the pass began */
	uint32_t pass;                                /* only grows; 0: none was ordered yet */
	bool passed;                                  /* the pass has ended, well or not */
	uint64_t total_bytes, done_bytes, sent_bytes; /* of the pass, as in struct wire_moved */
	char *waits;                                  /* for what, if it does */
	char *error;                                  /* of the last attempt; why it was cancelled */
	uint32_t failures;                            /* attempts in a row that failed */
	int64_t away_ns;                              /* from the order to stop until the successors ran */
	/* internal: */
	uint32_t rounds;      /* passes in a row that succeeded */
	uint64_t sent_before; /* by the pass before this one */
	uint32_t stops;       /* how often the tasks were stopped in vain */
	int64_t stopped_at, retry_at;
	uint64_t generation; /* of the copies that the pass makes */
};

/* Does the old copy still count, and may the move go on? */
static inline bool md_move_open(const struct md_move *m)
{
	return m->state < MD_MOVE_STARTING;
}
/* May no task run on its volumes? */
static inline bool md_move_holds(const struct md_move *m)
{
	return m->state == MD_MOVE_STOPPING || m->state == MD_MOVE_FINISHING;
}

/*
 * An order to both nodes. While it is listed, from lets to read the volumes, and to keeps what it has received. to runs one
 * pass for each number. A higher number, or the end of the order, ends the pass that runs.
 */
struct wire_move {
	char id[MESH_ID_LEN + 1];
	struct str_list volumes;
	node_id from, to;
	char *from_addr, *to_addr; /* without a port */
	uint32_t pass;
	bool last; /* nothing may use the volumes on from; to makes its copies volumes before it reports the end */
	/* The copies that from must have, and what those on to become. */
	struct md_stamps sent, received;
	/*
	 * Not 0: to keeps standbys, and fetches the files of one moment so often, also without a leader. Such an order has no
	 * stored move and the pass 1. to reports the end of each pass.
	 */
	int64_t every_ns;
	struct str_map paths; /* This maps the volumes that are folders to their paths. */
	bool counted;         /* both nodes stamp the passes that make a copy (stamp.h) */
};
/* What a node needs of its struct md_fence. */
struct wire_fence {
	uint64_t generation;
	bool armed; /* the leader relies on it already */
	struct str_list volumes;
	struct str_list witnesses; /* their addresses */
	uint64_t released;
	struct str_list thawed; /* ids of the tasks that go on after that freeze; the others are killed */
};
struct wire_moves {
	SCH_LIST(struct wire_move) moves;
	struct str_list kept;    /* volumes of this node that services need, also those without a task */
	struct str_list old;     /* volumes of this node that another node's copy has superseded */
	struct str_list last;    /* those of them whose successor is out of reach, so that they may be the last copy */
	struct str_list folders; /* The node is to list these paths as volumes, once they exist. */
	struct str_list looks;   /* The node is to report what it has at these paths. */
	struct md_stamps stamps; /* those that the node has yet to write to its disk */
	struct wire_fence fence;
};
/* About once a second during a pass, and at its end. */
struct wire_moved {
	char id[MESH_ID_LEN + 1];
	uint32_t pass;
	bool done;                        /* the copy is verified and on disk */
	uint64_t total_bytes, done_bytes; /* of all files, and of those that were compared or copied */
	uint64_t sent_bytes;              /* what differed */
	char *error;                      /* the pass has failed */
};

extern const struct schema md_move_schema, wire_move_schema, wire_fence_schema, wire_moves_schema, wire_moved_schema;
/* Frees a map of node id -> struct wire_moves. */
void wire_moves_map_fini(struct map *orders);
