/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the effects that pools ask for, and their results. Each job can be repeated, also while an earlier leader's runs.
 * Input:  "meshctl machine pool job" reads JSON with the members of md_pool_spec, and Verb, Tag, Describe, Machine (an
 *         md_instance) and Credentials (the secret's text).
 * Output: the JSON of struct pool_result.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/nodes/pool.h"
#include "control/model/wire/wire.h"

enum pool_verb {
	POOL_LIST,
	POOL_CREATE,
	POOL_JOIN,
	POOL_REMOVE,
	POOL_CLEAN,  /* lists, and removes what the cluster's machines shared if none is left */
	POOL_SURVEY, /* asks the node what its disk has */
	POOL_VERB_MAX
};
extern const char *const pool_verb_names[POOL_VERB_MAX];

struct pool_result {
	char *error;
	bool refused;                          /* the job has certainly created nothing */
	SCH_LIST(struct md_instance) machines; /* all of the pool, or the created one */
	struct md_node_description *template;  /* with Describe */
	struct str_map options;                /* with Describe */
	node_id node;
	struct wire_volumes disk;
};
extern const struct schema pool_result_schema;

struct pool_job {
	char key[24]; /* no other job of this leader has it */
	enum pool_verb verb;
	char pool[MESH_ID_LEN + 1];
	struct md_instance machine; /* empty for jobs of the whole pool */
	node_id node;
	int64_t began;              /* pools.clock */
	struct pool_result *result; /* NULL: it has not ended */
};

[[nodiscard]] int pool_job_input(const struct store *s, const struct pool_job *job, struct buf *out,
                                 struct mesh_err *err);
/* Reads a child's output. Output that lacks what the verb promises becomes a result with an error. */
void pool_job_output(enum pool_verb verb, const void *p, size_t n, struct pool_result *out);
