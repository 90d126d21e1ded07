/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * STATE/dataplane.state: a snapshot, then every delta since, each behind its length. A delta is saved before it is
 * applied to the kernel, so that a restarted daemon never takes the kernel back to an older state. No fsync: no task
 * survives a power loss.
 */
#pragma once

#include "dataplane/state/desired.h"

struct journal {
	char *path;
	int fd;      /* open at its end; -1: the next change writes it anew */
	size_t left; /* bytes until it is rewritten */
};
void journal_init(struct journal *j, const char *state_dir);
void journal_fini(struct journal *j);
void journal_load(const struct journal *j, struct desired *desired);
/* Takes delta: applies it to desired, and saves it. */
void journal_apply(struct journal *j, struct desired *desired, struct dp_delta *delta);
