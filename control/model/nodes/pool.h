/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a pool of machines that follows the load, as it is stored (docs/internals/pools.md). */
#pragma once

#include "control/model/objects/common.h"

#define MD_POOL_MAX 1000 /* machines */
#define MD_LABEL_MACHINE "mesh.machine."
#define MD_LABEL_POOL MD_LABEL_MACHINE "pool" /* of a node */

struct md_pool_spec {
	char *name, *driver;
	struct str_map options; /* of the driver */
	struct str_map labels;  /* of the nodes */
	uint32_t min, max;
	int64_t down;          /* a machine goes when it has not been needed for so long */
	int64_t replace_after; /* or has been down for so long; 0: a disk that cannot be asked is never deleted */
	char *credentials;     /* the name of a secret with the driver's variables; may be NULL */
	bool paused;
	char *public_key, *private_key; /* for ssh */
};

/* What a driver says of a machine (docs/reference/machine-drivers.md). */
struct md_instance {
	char *id, *name, *token, *state;
	char *address, *private_address, *user, *socket;
};

enum md_machine_state : int {
	MD_MACHINE_CREATING,
	MD_MACHINE_JOINING,
	MD_MACHINE_READY,
	MD_MACHINE_DRAINING, /* its node is paused, and its tasks get successors */
	MD_MACHINE_STOPPING, /* its node is drained */
	MD_MACHINE_REMOVING, /* it is no node any more */
	MD_MACHINE_DOWN,
	MD_MACHINE_FAILED,  /* its creation was given up, and the provider may have it all the same */
	MD_MACHINE_UNKNOWN, /* it is no node, and the cluster does not know what its disk has */
	MD_MACHINE_STATE_MAX
};
extern const struct sch_enum md_machine_state_names;

/* What a user has asked for. */
enum md_removal : int { MD_REMOVAL_NONE, MD_REMOVAL_REQUESTED, MD_REMOVAL_FORCED, MD_REMOVAL_MAX };

struct md_machine {
	struct md_instance instance; /* name and token are stored before the provider hears of them */
	node_id node;
	enum md_machine_state state;
	int64_t created_at, since;
	char *reason;
	enum md_removal removal;
	uint32_t failures; /* of the state's job */
	uint64_t turn;     /* internal: names this state and attempt within the pool */
};

struct md_pool {
	struct md_meta meta;
	struct md_pool_spec spec;
	char *tag; /* of the cluster, at the provider */
	SCH_LIST(struct md_machine) machines;
	struct md_node_description
		*template; /* what a new machine will report; NULL: the driver has not answered yet */
	enum md_removal removal;
	char *message;           /* why it has not the size that the load asks for */
	struct str_list waiting; /* ids of the services that wait for room that its machines would give */
	char *list_error;
	/* Of the last attempts to get a machine: */
	char *error;
	uint32_t failures;
	int64_t retry_at;
	uint64_t turns; /* internal: the last md_machine.turn */
};
extern const struct schema md_pool_spec_schema, md_instance_schema, md_machine_schema, md_pool_schema;
