/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads restic's standard error, as versions 0.14 to 0.18 write it. Pure. */
#pragma once

enum restic_failure {
	RESTIC_FAILURE_NONE,
	RESTIC_FAILURE_OTHER,
	RESTIC_FAILURE_LOCKED,
	RESTIC_FAILURE_FOLDER_DENIED,
	RESTIC_FAILURE_WRONG_PASSWORD,
	RESTIC_FAILURE_EXISTS,
	RESTIC_FAILURE_FULL,
	RESTIC_FAILURE_DAMAGED, /* A check has found wrong or missing data. A download that fails is no damage. */
};

/*
 * Returns the sentence with which restic has failed, or NULL if it has written none. The caller frees it.
 * errors must be all that restic has written, because the first lines of a check may explain the later ones.
 */
char *failure_sentence(const char *errors);
/* sentence is the result of failure_sentence. */
enum restic_failure failure_kind(const char *errors, const char *sentence);
/* Returns the error after which restic has last said that it tries again, or NULL. The caller frees it. */
char *failure_retried(const char *errors);
/* Does restic try again what cannot succeed, because a quota is used up or a snapshot may not be removed? */
bool failure_is_lasting(const char *errors);
/* Has a server failed to store a pack without saying why? A full rclone answers so. */
bool failure_may_be_full(const char *errors);
