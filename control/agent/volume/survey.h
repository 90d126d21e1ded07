/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: lists this node's volumes and other data for the managers, and measures the volumes. The disk is read on a thread. */
#pragma once

#include "control/agent/agent.h"
#include "control/agent/volume/folder_watch.h"
#include "control/model/wire/wire.h"

/* found is borrowed and sorted by name; NULL: the directory of the volumes cannot be read. */
typedef void (*agent_survey_fn)(void *arg, const struct wire_volumes *found);
struct survey_spec {
	/* A volume that is not measured by then has the size -1, as have all whose data is outside their own directory. */
	int64_t patience_ns;
	const struct str_list *looks; /* The survey says what is at these paths. It may be NULL. */
	/* With this, it keeps the proofs of folders up to date. One survey at a time borrows it. It may be NULL. */
	struct folder_watch *watch;
	size_t files_max; /* A volume with more files is not measured either. 0 is no limit. */
};
/* Calls cb once, possibly before it returns. */
void agent_survey_volumes(struct agent *a, const struct survey_spec *spec, agent_survey_fn cb, void *arg);
