/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: builds DNS queries without the code under test. */
#pragma once

#include <stdint.h>
#include <string.h>

/* Writes a query of class IN that asks for recursion to m, and returns its length. */
static inline size_t make_query(uint8_t *m, uint16_t id, const char *name, uint16_t type)
{
	size_t n = 12;
	memcpy(m, (uint8_t[]){ (uint8_t)(id >> 8), (uint8_t)id, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0 }, 12);
	for (const char *p = name; *p;) {
		size_t len = strcspn(p, ".");
		m[n++] = (uint8_t)len;
		memcpy(m + n, p, len);
		n += len;
		p += len + (p[len] == '.');
	}
	memcpy(m + n, (uint8_t[]){ 0, (uint8_t)(type >> 8), (uint8_t)type, 0, 1 }, 5);
	return n + 5;
}
