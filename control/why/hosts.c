/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/why/hosts.h"

#include "base/net/ip_addr.h"
#include "control/manager/exposure/inside.h"
#include "control/why/inquiry.h"

#define HOST_MAX 253

/* A comma or a star would make the advice allow more than this host. */
static bool is_host_name(const char *text)
{
	size_t n = text ? strlen(text) : 0;
	return n && n <= HOST_MAX && strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-_.") == n;
}

static bool opens_by_name(const struct store *s, const char *addr)
{
	CLEAN_VEC struct dp_inside inside = cluster_inside_ranges(s);
	struct ip_addr ip;
	return !ip_addr_parse(addr, &ip, NULL) && !dp_inside_has(&inside, &ip);
}

const char *why_host_entry(struct inquiry *q, const char *host, const char *addr, uint16_t port)
{
	if (!is_host_name(host) || !opens_by_name(q->s, addr))
		return NULL;
	return port ? why_text(q, "dns:%s:%u", host, port) : why_text(q, "dns:%s", host);
}

const char *why_host_entry_at(struct inquiry *q, const char *host, const char *place)
{
	struct ip_addr ip;
	const char *colon = strrchr(place, ':');
	if (!colon || !ip_addr_parse(place, &ip, NULL))
		return why_host_entry(q, host, place, 0);

	const char *begin = place + (*place == '[');
	const char *end = *place == '[' ? strchrnul(begin, ']') : colon;
	CLEAN_FREE char *addr = xstrndup(begin, (size_t)(end - begin));
	return why_host_entry(q, host, addr, (uint16_t)strtoul(colon + 1, NULL, 10));
}

bool why_has_entry(const char *value, const char *entry)
{
	if (!entry)
		return false;

	size_t all_ports = strlen("dns:") + strcspn(entry + strlen("dns:"), ":");
	for (const char *p = value; *p;) {
		p += strspn(p, ", ");
		size_t n = strcspn(p, ", ");
		if ((n == all_ports || n == strlen(entry)) && !strncmp(p, entry, n))
			return true;
		p += n;
	}
	return false;
}
