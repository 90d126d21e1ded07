/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what follows from the silence of a node (docs/internals/liveness.md). Private to the dispatcher.
 * Pure:  the caller passes heartbeats, the other nodes' words and the time.
 * Units: ns, of the dispatcher's clock.
 */
#pragma once

#include "control/manager/dispatcher/dispatcher.h"
#include "control/manager/dispatcher/world.h"

#define PRESENCE_NEVER INT64_MAX

/* A node moves forward through these until it is heard again. */
enum presence_stage {
	PRESENCE_HEARD,
	PRESENCE_MISSED, /* the other nodes probe it */
	PRESENCE_AWAY,   /* it gets no new tasks, and nothing waits for its acknowledgements */
	PRESENCE_DOWN,
};

/* A witness of the node's fence has said without a break that the node does not answer probes. */
struct testimony {
	int64_t since, until; /* of its first word; until when its last one counts */
};

struct presence {
	bool connected;
	bool closed;      /* the other end closed the connection, or this leader never had one */
	bool left;        /* it has left the cluster */
	int64_t heard_at; /* of the last message or, after that, of the close; PRESENCE_NEVER: it never connected */
	enum presence_stage stage;
	/* Of the present silence: */
	int64_t reached_until;  /* another node's word that it answers probes counts until then */
	node_id missed_by;      /* the last node that said it does not */
	int64_t missed_until;   /* that word counts until then */
	int64_t seconded_until; /* the same for the last such word of another node */
	bool reached, unreached;
	bool answers;        /* Its machine has answered probes, and has not been silent for long since. */
	int64_t answered_at; /* of the last word that says so */
	bool unprobed;       /* The first results of the probes may still come. */
	bool lasting;        /* it is longer than a loss that connections must survive */
	bool hurried;        /* a service asks for new tasks before that */
	bool was_unreached, came_back;
	int64_t excused_until;
	bool excused;
	int64_t refused_until; /* Its last call, which was refused for its version, counts until then. */
	bool refused;          /* Such a call counted at the last step. */
	uint64_t fence;        /* the generation whose witnesses these are */
	struct testimony testimonies[MD_WITNESSES_MAX];
	int64_t gone_ns; /* as in struct md_absence */
};

/* The leader's suspicion of its own network. All zero: there is none. */
struct doubt {
	int64_t until;
};

struct presence_now {
	int64_t now;
	size_t heard; /* number of nodes that are not missed */
	bool doubts;  /* the leader suspects itself */
	bool too_old; /* The version that the store has for the node would be refused. */
	bool drains;
	int64_t patience; /* the shortest mesh.replace.after of the node's tasks; PRESENCE_NEVER: none has one */
};

void presence_heard(struct presence *p, int64_t now);
/* The node was refused for its version. True: presence_step has news. */
bool presence_refused(struct presence *p, const struct disp_config *c, int64_t now);
/* Does the leader miss its heartbeats? */
bool presence_missed(const struct presence *p, const struct disp_config *c, int64_t now);
/* Another node says whether this one answers its probes. True: presence_step may have news. */
bool presence_probed(struct presence *p, const struct disp_config *c, const node_id *by, bool answers, int64_t now);
/* Weighs the same word for the node's fence. True: presence_judge may have news. */
bool presence_testify(struct presence *p, const struct disp_config *c, const struct md_fence *fence, const node_id *by,
                      bool answers, int64_t now);
/* Updates gone_ns. Returns when to call it again. */
int64_t presence_judge(struct presence *p, const struct disp_config *c, const struct md_fence *fence, int64_t now);
/* Gives a missed node time to connect again. */
void presence_excuse(struct presence *p, const struct disp_config *c, int64_t now);
/* Updates stage, excused and what follows from the probes. Returns when to call it again. */
int64_t presence_step(struct presence *p, const struct disp_config *c, const struct presence_now *in);
enum world_node presence_traffic(const struct presence *p);

enum doubt_state { DOUBT_NONE, DOUBT_LASTS, DOUBT_RELIEVED /* most nodes have just come back */ };
/* nodes: all that are not down. missed: those of them that the leader misses. */
enum doubt_state doubt_step(struct doubt *d, const struct disp_config *c, size_t nodes, size_t missed, int64_t now);
