/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/net/snmp.h"

#include <stdlib.h>
#include <string.h>

uint64_t snmp_count(const char *text, const char *row, const char *name)
{
	const char *names = strstr(text, row), *values = names ? strstr(names + 1, row) : NULL;
	size_t n = strlen(name);
	while (values && (names = strchr(names, ' ')) && (values = strchr(values, ' '))) {
		names++;
		values++;
		if (!strncmp(names, name, n) && (names[n] == ' ' || names[n] == '\n'))
			return strtoull(values, NULL, 10);
	}
	return 0;
}
