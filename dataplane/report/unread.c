/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/report/unread.h"

#include <sys/param.h>

/* The queue of a busy program is never empty either, but its data is not the same. */
static bool has_same_data(const struct unread_socket *now, const struct unread_socket *before)
{
	return now->cookie == before->cookie && now->read == before->read && now->bytes >= before->bytes;
}

void unread_follow(struct unread_sockets *now, const struct unread_sockets *before, uint64_t elapsed_ms)
{
	VEC_EACH(now, struct unread_socket, s)
		VEC_EACH(before, const struct unread_socket, earlier)
			if (has_same_data(s, earlier))
				s->waited_ms = MAX(s->waited_ms, earlier->waited_ms + elapsed_ms);
}
