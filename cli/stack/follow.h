/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the commands with which a stack follows a repository and reports its releases. */
#pragma once

#include "cli/core/command.h"

extern const struct command stack_follow_command, stack_following_command, stack_unfollow_command, stack_notify_command;
extern const struct command stack_approve_command;
/* The leader runs this one, for each poll and each commit (control/features/follow/fetch.h). */
extern const struct command stack_follow_job_command;
