/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/proxy/source.h"

#include <string.h>

#include "dataplane/state/proxy_fds.h"

#define PREFIX_BYTES 12

bool source_is_task(const struct in6_addr *client, const struct in6_addr *dialled)
{
	return memcmp(client, dialled, PREFIX_BYTES) == 0;
}

bool source_bind(int fd, const struct in6_addr *client)
{
	const int on = 1;
	uint32_t hash = 2166136261u; /* FNV-1a */
	for (size_t i = 0; i < sizeof(client->s6_addr); i++)
		hash = (hash ^ client->s6_addr[i]) * 16777619u;
	struct sockaddr_in from = { .sin_family = AF_INET };
	from.sin_addr.s_addr = htonl((uint32_t)PROXY_CLIENTS_NET << 24 | ((hash ^ hash >> 24) & 0xffffff));
	/* A port that bind() chooses could not be used again during TIME_WAIT. */
	return !setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof(on)) &&
	       !bind(fd, (struct sockaddr *)&from, sizeof(from));
}
