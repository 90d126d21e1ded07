/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/shared/fence.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/os/io.h"

/* This node counts too, and hears itself. */
bool fence_most_are_silent(const struct fence_watch *w, int64_t now)
{
	size_t silent = 0;
	for (size_t i = 0; i < w->witnesses; i++)
		silent += !w->heard[i] || now - w->heard[i] > FENCE_SILENCE_NS;
	return silent * 2 > w->witnesses + 1;
}

bool fence_watch_step(struct fence_watch *w, int64_t now)
{
	bool silent = fence_most_are_silent(w, now);

	w->armed = w->armed || (w->witnesses && !silent);
	return w->armed && silent && now - w->began > FENCE_SILENCE_NS;
}

uint64_t fence_read_number(const char *path)
{
	CLEAN_FILE FILE *f = fopen(path, "re");
	uint64_t number;
	return f && fscanf(f, "%" SCNu64, &number) == 1 ? number : 0;
}

/* Has /proc/PID/net/NAME a line that does not begin with skip? True also if it cannot be read. */
static bool has_rows(uint64_t pid, const char *name, const char *skip)
{
	char line[256];
	snprintf(line, sizeof(line), "/proc/%" PRIu64 "/net/%s", pid, name);
	CLEAN_FILE FILE *f = fopen(line, "re");
	while (f && fgets(line, sizeof(line), f))
		if (strncmp(line, skip, strlen(skip)))
			return true;
	return !f;
}

bool fence_is_offline(uint64_t pid)
{
	return pid && !has_rows(pid, "route", "Iface") &&
	       (access("/proc/self/net/if_inet6", F_OK) ||
	        !has_rows(pid, "if_inet6", "00000000000000000000000000000001"));
}
