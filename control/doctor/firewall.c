/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/doctor/firewall.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/core/mem.h"

static char *without_counter(const char *rule, size_t n)
{
	char *text = xstrndup(rule, n < FIREWALL_RULE_MAX ? n : FIREWALL_RULE_MAX),
	     *counter = strstr(text, "counter packets ");
	int end = 0;
	if (counter && sscanf(counter, "counter packets %*[0-9] bytes %*[0-9] %n", &end) == 0)
		memmove(counter, counter + end, strlen(counter + end) + 1);
	return text;
}

char *firewall_rule_text(const char *listing, const char *table, uint64_t handle)
{
	CLEAN_FREE char *head = xasprintf("table %s {", table);
	CLEAN_FREE char *tail = xasprintf(" # handle %" PRIu64, handle);
	size_t end = strlen(tail);
	bool inside = false;
	for (size_t n; *listing; listing += n + strspn(listing + n, "\n\t")) {
		n = strcspn(listing, "\n");
		if (starts_with(listing, "table "))
			inside = starts_with(listing, head);
		else if (inside && n > end && memcmp(listing + n - end, tail, end) == 0)
			return without_counter(listing, n - end);
	}
	return NULL;
}
