/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what would be lost with a copy of a volume, or with a node's disk. Every deletion that relies on another copy asks
 *       here. Data counts unless there is proof that it is kept elsewhere, and what is not known counts as data.
 * Pure: no state.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/volumes/volumes.h"
#include "control/model/wire/wire.h"

struct evidence {
	const struct store *s; /* It is NULL if no manager can be asked. */
	/* Maps node ids to the struct wire_volumes that each has sent last. If it is NULL, the stored reports count. */
	const struct map *disks;
	const struct wire_volumes *own; /* This is a later answer of the node in question, or NULL. */
	struct str_list going;          /* The nodes with these ids go too, so their copies prove nothing. */
};

enum copy_verdict {
	COPY_ONLY,      /* The copy is not an old one, or no other copy is in use. */
	COPY_UNPROVEN,  /* The copy in use is out of reach, or is changing. */
	COPY_REPLACED,  /* The copy in use is well, but may lack files of this one. */
	COPY_REDUNDANT, /* The copy in use is well, and has gone on from this one's files. */
};
/* Says how far the copy in use makes up for c, which may be NULL. */
enum copy_verdict loss_of_copy(const struct evidence *e, const struct md_volume *v, const struct md_volume_copy *c);

#define LOSS_KINDS(X)                                                                                                  \
	X(VOLUME, "volume")                                                                                            \
	X(TASK_VOLUME, "task volume") /* This anonymous volume ends with its task. */                                  \
	X(BIND, "bind")                                                                                                \
	X(CONTAINER, "container")                                                                                      \
	X(IMAGE, "image")                                                                                              \
	X(UNKNOWN, "unknown") /* The node has said too little for a list. */                                           \
	X(UNASKED, "unasked") /* Only the stored reports of the node's disk are known. */                              \
	X(SILENT, "silent")   /* The node has reported its disk, and cannot be asked any more. */
enum loss_kind {
#define X(id, text) LOSS_##id,
	LOSS_KINDS(X)
#undef X
		LOSS_KIND_MAX
};
extern const char *const loss_kind_names[LOSS_KIND_MAX];

struct loss {
	enum loss_kind kind;
	char *name;   /* It is NULL if nothing is known. */
	char *reason; /* An example is "it has data of volume rows". */
	int64_t size; /* It is -1 if the size is not known. */
	bool moves;   /* A drain tries to move the data. */
};
struct losses VEC(struct loss);
void losses_fini(struct losses *l);
#define CLEAN_LOSSES __attribute__((cleanup(losses_fini)))

/* Adds all that would be lost with the node's disk, and last what is not known. Without a store, n is NULL. */
void loss_of_node(const struct evidence *e, const struct md_node *n, struct losses *out);
