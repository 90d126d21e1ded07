/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the input of "meshctl stack follow-job", and what its end changes in the store. Pure.
 * Input:  JSON with the members of md_repository, and Stack, Folder (a mount point), HostKeys, Key and Logins (the texts of
 *         secrets), and Deploy (false: it only polls).
 * Output: JSON with Commit, HostKeys, Error, and Final (another attempt at this commit would end alike). Standard error
 *         is the log.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/stacks/follow.h"
#include "control/model/stacks/release.h"

#define FOLLOW_LOG_MAX (16u << 10)

struct follow_result {
	char *commit, *host_keys, *error, *log;
	bool final;
};
extern const struct schema follow_result_schema;

int follow_job_input(const struct store *s, const struct md_follow *f, const char *folder, struct buf *out,
                     struct mesh_err *err) MESH_MUST_CHECK;
/* The job was started for the present state of f. A poll without news changes nothing. */
void follow_job_ended(struct store_tx *tx, const struct md_follow *f, const struct follow_result *r);
/* Stores how the release of the commit has ended. False: it still runs. */
bool follow_await_release(struct store_tx *tx, const struct md_follow *f);
/* commit NULL: of any. NULL: none is kept. */
const struct md_release *follow_newest_release(const struct store *s, const char *stack, const char *commit);
