/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the names of VLAN links. Pure. */
#pragma once

#include <stdlib.h>
#include <string.h>

#define VLAN_ID_MAX 4094

/* Returns 10 for "eth0.10", and sets *trunk_len to the length of "eth0". 0: the name has another form. */
static inline unsigned vlan_of_name(const char *name, int *trunk_len)
{
	const char *dot = strrchr(name, '.');
	if (!dot || dot == name || dot[1 + strspn(dot + 1, "0123456789")])
		return 0;
	unsigned long id = strtoul(dot + 1, NULL, 10);
	*trunk_len = (int)(dot - name);
	return id <= VLAN_ID_MAX ? (unsigned)id : 0;
}
