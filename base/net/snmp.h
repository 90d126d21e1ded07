/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads the kernel's counters as /proc/net/snmp and /proc/net/netstat have them: a line of names, then one of values. Pure. */
#pragma once

#include <stdint.h>

/* row: "Tcp: ". 0: there is no such counter. */
uint64_t snmp_count(const char *text, const char *row, const char *name);
