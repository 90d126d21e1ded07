/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a member, which is a slot of a service with the label mesh.stateful, and the addresses that all its tasks get.
 *       It is an object of its own, so that the service's version does not change with it.
 */
#pragma once

#include "control/model/objects/task.h"

struct md_member {
	struct md_meta meta;
	service_id service; /* The service may be deleted a moment before its members. */
	uint64_t slot;      /* It is 0 for a global service. */
	node_id node;       /* This is the slot of a global service, and empty for others. */
	/* They have no aliases, and none is on the ingress network. */
	SCH_LIST(struct md_attachment) attachments;
	task_id holder; /* Only this task may use the addresses. It may have ended, be deleted, or be empty. */
};

extern const struct schema md_member_schema;

/* A member's id follows from its slot. node counts only if slot is 0. Both return out. */
const char *md_member_id(const char *service, uint64_t slot, const char *node, char out[MESH_ID_LEN + 1]);
const char *md_member_id_of(const struct md_task *t, char out[MESH_ID_LEN + 1]);
/* Returns NULL if m is NULL or has no address on the network with this id. */
const struct md_attachment *md_member_attachment(const struct md_member *m, const char *network);
/* Is the address of a task's attachment that of the member? m may be NULL. */
bool md_member_has_address(const struct md_member *m, const struct md_attachment *at);
