/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/unknown.h"

#include <stdio.h>

#include "base/os/clock.h"

#define SEARCH_NS (100 * NS_PER_MS) /* a resolver library tries the next search domain within this time */

bool dns_is_like_a_service(const char *name)
{
	return !strchr(starts_with(name, "tasks.") ? name + 6 : name, '.');
}

/* Search domains multiply the names with dots, so those make room first. b may be NULL. */
static bool goes_before(const struct dns_unknown *a, const struct dns_unknown *b)
{
	return !b || (a->like_service == b->like_service ? a->at < b->at : b->like_service);
}

void dns_unknown_note(struct dns_unknowns *all, const char *task, const char *name, int64_t now)
{
	struct dns_unknown *oldest = NULL, *oldest_own = NULL;
	size_t own = 0;
	if (!*name || strlen(name) >= sizeof(all->v->name) || streq(name, "localhost"))
		return;
	for (size_t i = 0; i < all->n; i++) {
		struct dns_unknown *u = &all->v[i];
		oldest = goes_before(u, oldest) ? u : oldest;
		if (strcmp(u->task.s, task) != 0)
			continue;
		if (strcmp(u->name, name) == 0) {
			u->at = now;
			u->count++;
			return;
		}
		oldest_own = goes_before(u, oldest_own) ? u : oldest_own;
		own++;
	}
	struct dns_unknown *u = own >= DNS_UNKNOWN_TASK_MAX ? oldest_own
	                        : all->n < DNS_UNKNOWN_MAX  ? &all->v[all->n++]
	                                                    : oldest;
	*u = (struct dns_unknown){ .at = now, .count = 1, .like_service = dns_is_like_a_service(name) };
	snprintf(u->task.s, sizeof(u->task.s), "%s", task);
	snprintf(u->name, sizeof(u->name), "%s", name);
}

/* Is longer the name itself, or the name with a domain? */
static bool extends(const char *longer, const char *name)
{
	size_t n = strlen(name);
	return !strncmp(longer, name, n) && (!longer[n] || longer[n] == '.');
}

void dns_unknown_forget(struct dns_unknowns *all, const char *task, const char *name, int64_t now)
{
	for (size_t i = all->n; i-- > 0;) {
		const struct dns_unknown *u = &all->v[i];
		if (*u->name != *name || strcmp(u->task.s, task) != 0)
			continue;
		bool searched = now - u->at < SEARCH_NS && (extends(u->name, name) || extends(name, u->name));
		if (searched || streq(u->name, name))
			all->v[i] = all->v[--all->n];
	}
}
