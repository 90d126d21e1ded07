/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the commands of meshctl backup that have files of their own, and what they share. */
#pragma once

#include "cli/core/command.h"

extern const struct command backup_job_command, backup_restore_command;

#define REPOSITORY_FLAG { "repository", 0, F_STR, "url", NULL, "restic's repository, such as s3:https://HOST/BUCKET" }
#define ENV_FILE_FLAG                                                                                                  \
	{ "env-file", 0, F_STR, "file", NULL, "File with RESTIC_PASSWORD and the repository's credentials" }
