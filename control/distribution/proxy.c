/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/distribution/proxy.h"

#include "base/core/mem.h"
#include "base/net/ip_addr.h"

#define SEPARATORS ", \t\r\n"

/* Cuts the port off "HOST:PORT" or "[ADDRESS]:PORT", and removes the brackets. Returns the host. */
static char *split(char *text, const char **port)
{
	char *end = *text == '[' ? strchr(text, ']') : NULL, *colon = strchr(end ? end : text, ':');
	*port = NULL;
	if (colon && !strchr(colon + 1, ':')) {
		*colon = '\0';
		*port = colon + 1;
	}
	if (end)
		*end = '\0';
	return end ? text + 1 : text;
}

static bool in_network(const char *network, const char *host)
{
	struct ip_addr net, ip;
	unsigned bits;
	return !ip_addr_parse(network, &net, &bits) && !ip_addr_parse(host, &ip, NULL) &&
	       ip_addr_is_v4(&net) == ip_addr_is_v4(&ip) &&
	       ip_addr_same_prefix(&net, &ip, strchr(network, ':') ? bits : bits + 96);
}

static bool in_domain(const char *domain, const char *host)
{
	domain += starts_with(domain, "*.");
	size_t n = strlen(domain), len = strlen(host);
	if (!n || n > len || strcasecmp(host + len - n, domain))
		return false;
	return *domain == '.' || n == len || host[len - n - 1] == '.';
}

static bool names(char *entry, const char *host, const char *port)
{
	struct ip_addr ip;
	const char *only;
	if (streq(entry, "*"))
		return true;
	if (strchr(entry, '/'))
		return in_network(entry, host);
	const char *name = split(entry, &only);
	if (only && *only && !streq(only, port))
		return false;
	return ip_addr_parse(host, &ip, NULL) ? in_domain(name, host) : in_network(name, host);
}

bool proxy_bypassed(const char *no_proxy, const char *host, const char *port)
{
	CLEAN_FREE char *list = xstrdup(no_proxy ? no_proxy : "");
	CLEAN_FREE char *bare = *host == '[' ? xstrndup(host + 1, strcspn(host + 1, "]")) : xstrdup(host);
	bool yes = !strcasecmp(bare, "localhost") || ip_text_is_loopback(bare);
	char *save = NULL;
	for (char *e = strtok_r(list, SEPARATORS, &save); e && !yes; e = strtok_r(NULL, SEPARATORS, &save))
		yes = names(e, bare, port);
	return yes;
}
