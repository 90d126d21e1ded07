/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  remembers names that tasks have asked for in vain, until they resolve. The entries outlast their tasks, because
 *        a task often ends for such a name.
 * Pure:  the time is a parameter. The table has a fixed size; the entry that was asked for longest ago makes room.
 */
#pragma once

#include "base/core/id.h"
#include "base/core/map.h"

#define DNS_UNKNOWN_MAX 256
#define DNS_UNKNOWN_TASK_MAX 8 /* so that one task does not push out the names of others */

struct dns_unknown {
	task_id task;
	char name[128];
	bool like_service;
	uint64_t count;
	int64_t at; /* when it was last asked for */
};
struct dns_unknowns {
	struct dns_unknown v[DNS_UNKNOWN_MAX];
	size_t n;
};

/* "db", "tasks.db" */
bool dns_is_like_a_service(const char *name);
void dns_unknown_note(struct dns_unknowns *all, const char *task, const char *name, int64_t now);
/* The name has resolved. Its forms with and without a search domain go too, if they were tried just before. */
void dns_unknown_forget(struct dns_unknowns *all, const char *task, const char *name, int64_t now);
