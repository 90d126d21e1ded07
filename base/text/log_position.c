/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/log_position.h"

void log_position_rewind(struct log_position *p)
{
	p->rewound = true;
	p->tail = false;
	p->skip = p->count;
}

bool log_position_advance(struct log_position *p, int64_t time_ns)
{
	if (p->rewound && time_ns < p->time_ns)
		return false;
	if (p->rewound && time_ns == p->time_ns && p->skip) {
		p->skip--;
		return false;
	}
	uint64_t before = time_ns == p->time_ns ? p->count : 0;
	*p = (struct log_position){ .time_ns = time_ns, .count = p->tail ? UINT32_MAX : before + 1 };
	return true;
}
