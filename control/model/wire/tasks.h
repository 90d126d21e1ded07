/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the messages of a session that carry tasks or their status. */
#pragma once

#include "control/model/objects/secret.h"
#include "control/model/objects/task.h"
#include "control/model/wire/wire.h"

struct wire_task_status {
	task_id task;
	struct md_task_status status;
};
struct wire_status {
	SCH_LIST(struct wire_task_status) tasks;
	struct str_list called; /* ids of services that have clients at this node and no task */
	struct str_list pushed; /* names of stacks whose webhooks this node has accepted */
	struct str_list reached,
		unreached; /* ids of nodes that the leader misses: those that answer probes, and those that do not */
	bool farewell;     /* The node ends this session on purpose. */
};

/* A task with its secrets and configs. */
struct wire_task {
	struct md_task task;
	SCH_LIST(struct md_secret) secrets;
	SCH_LIST(struct md_config) configs;
};
struct wire_assign {
	uint64_t version;
	bool snapshot; /* first part of a complete state: the node deletes whatever its parts do not have */
	bool more;     /* more parts follow; they are applied together */
	SCH_LIST(struct wire_task) tasks;
	struct str_list removed; /* task ids */
	struct dp_delta net;     /* its version and snapshot fields are not used */
	struct door_delta door;
};

struct wire_run {
	uint64_t number;
	uint32_t op;
	struct md_task task; /* CREATE: whole; RENAME: id and name; else the id */
};
