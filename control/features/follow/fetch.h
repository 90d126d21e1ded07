/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the input of "meshctl stack follow-job", and what its end changes in the store. Pure.
 * Input:  JSON with the members of md_repository, and Stack, Folder (a mount point), HostKeys, Key and Logins (the texts of
 *         secrets), Contents (those of FileSecrets, by path and in base64), Deploy (false: it only polls), Commit (the last
 *         one), and MissingImages (for lack of which it has failed). With Limited, every commit but Approved has the limits of a
 *         stack's key, and may build only the repositories of MayBuild.
 * Output: JSON with Commit, HostKeys, Error, Final (another attempt at this commit would end alike), and Arrived (all those
 *         images exist now). Forbidden says that the commit asks for more than those limits, and Built has the images that it
 *         builds. Standard error is the log.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/stacks/follow.h"
#include "control/model/stacks/release.h"

#define FOLLOW_LOG_MAX (16u << 10)
/* A commit gets at most this many releases, because a node may keep failing to pull an image that the leader finds. */
#define FOLLOW_ATTEMPTS 5

struct follow_result {
	char *commit, *host_keys, *error, *log;
	bool final, arrived, forbidden;
	struct str_list bases, built;
};
extern const struct schema follow_result_schema;

/* Returns true if a commit is to be built and released. In all other states the job only polls. */
bool follow_builds(const struct md_follow_status *st);
/* The pause after a restore holds a stack until its owner asks to follow it again. */
bool follow_is_held(const struct store *s, const struct md_follow *f);
[[nodiscard]] int follow_job_input(const struct store *s, const struct md_follow *f, const char *folder,
                                   struct buf *out, struct mesh_err *err);
/* Stores the result of a job that was started for the present state of f. A poll without news changes nothing. */
void follow_job_ended(struct store_tx *tx, const struct md_follow *f, const struct follow_result *r);
/* Stores how the release of the commit has ended, if it has. */
void follow_await_release(struct store_tx *tx, const struct md_follow *f);
/* Returns NULL if the store keeps no release of the stack. */
const struct md_release *follow_newest_release(const struct store *s, const char *stack);
