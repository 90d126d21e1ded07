/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: says what the words of a task's log mean, so that a node can send that without the words. Pure. */
#pragma once

#include "control/why/facts.h"

enum why_verdict why_verdict_of(const struct why_error *e);
/* Returns whether the program has logged nothing since a fatal error at its start. */
bool why_start_has_failed(const struct why_task *facts);
/* Replaces all that the task's programs have written by these verdicts. */
void why_keep_verdicts(struct why_task *facts);
