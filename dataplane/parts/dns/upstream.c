/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/upstream.h"

#include "dataplane/parts/dns/dns.h"
#include <netinet/in.h>
#include <sys/param.h>

#include "base/core/buf.h"

#define TIMEOUT_MAX_S 30 /* resolv.conf(5) has this limit. */

/* Returns the end of the link's name, or NULL. */
static const char *parse_link(const char *text, struct dns_upstream *out)
{
	size_t n = strcspn(text, "#/ \t");
	if (!n || n >= sizeof(out->link))
		return NULL;

	memcpy(out->link, text, n);
	return text + n;
}

static int parse_port(const char *text, struct dns_upstream *out)
{
	char *end;
	unsigned long port = strtoul(text, &end, 10);
	if (end == text || *end || !port || port > 65535)
		return MESH_E_INVALID;

	out->port = (uint16_t)port;
	return 0;
}

int dns_upstream_parse(const char *text, struct dns_upstream *out)
{
	char host[IP_ADDR_TEXT_MAX];
	size_t n = strcspn(text, "#%/ \t");
	if (n >= sizeof(host))
		return MESH_E_INVALID;
	memcpy(host, text, n);
	host[n] = '\0';
	memset(out, 0, sizeof(*out));
	out->port = DNS_PORT;

	const char *rest = text[n] == '%' && strchr(host, ':') ? parse_link(text + n + 1, out) : text + n;
	if (!rest || (*rest && (*rest != '#' || parse_port(rest + 1, out))))
		return MESH_E_INVALID;
	return ip_addr_parse(host, &out->ip, NULL);
}

char *dns_upstream_text(const struct dns_upstream *u)
{
	char ip[IP_ADDR_TEXT_MAX];
	struct buf text = { 0 };

	buf_printf(&text, "%s%s%s", ip_addr_format(&u->ip, ip), *u->link ? "%" : "", u->link);
	if (u->port != DNS_PORT)
		buf_printf(&text, "#%u", u->port);
	return buf_take_str(&text);
}

socklen_t dns_upstream_sockaddr(const struct dns_upstream *u, struct sockaddr_storage *ss)
{
	memset(ss, 0, sizeof(*ss));
	if (ip_addr_is_v4(&u->ip)) {
		struct sockaddr_in *in = (struct sockaddr_in *)ss;
		in->sin_family = AF_INET;
		in->sin_port = htons(u->port);
		memcpy(&in->sin_addr, u->ip.b + 12, 4);
		return sizeof(*in);
	}
	struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)ss;
	in6->sin6_family = AF_INET6;
	in6->sin6_port = htons(u->port);
	in6->sin6_scope_id = u->ifindex;
	memcpy(&in6->sin6_addr, u->ip.b, 16);
	return sizeof(*in6);
}

void dns_upstreams_add(struct dns_upstreams *u, const char *text)
{
	if (u->n < DNS_UPSTREAMS_MAX && dns_upstream_parse(text, &u->v[u->n]) == 0)
		u->n++;
}

void dns_upstreams_take_options(struct dns_upstreams *u, const char *line)
{
	static const char name[] = "timeout:";

	for (const char *word = line; *word && *word != '\n'; word += strspn(word, " \t")) {
		if (starts_with(word, name)) {
			long seconds = strtol(word + strlen(name), NULL, 10);
			u->timeout_s = (unsigned)MIN(MAX(seconds, 1), TIMEOUT_MAX_S);
		}
		word += strcspn(word, " \t\n");
	}
}

static void parse_line(const char *line, size_t n, struct dns_upstreams *out)
{
	static const char word[] = "nameserver";
	char text[64];
	size_t at = sizeof(word) - 1;
	if (n <= at || memcmp(line, word, at) != 0 || (line[at] != ' ' && line[at] != '\t'))
		return;
	while (at < n && (line[at] == ' ' || line[at] == '\t'))
		at++;
	size_t len = 0;
	while (at + len < n && line[at + len] != ' ' && line[at + len] != '\t' && line[at + len] != '\r')
		len++;
	if (!len || len >= sizeof(text))
		return;
	memcpy(text, line + at, len);
	text[len] = '\0';
	dns_upstreams_add(out, text);
}

void dns_resolv_conf_parse(const char *text, struct dns_upstreams *out)
{
	out->n = 0;
	out->timeout_s = 0;
	while (*text) {
		size_t n = strcspn(text, "\n");
		if (starts_with(text, "options ") || starts_with(text, "options\t"))
			dns_upstreams_take_options(out, text);
		else
			parse_line(text, n, out);
		text += n + (text[n] == '\n');
	}
	if (!out->n)
		dns_upstreams_add(out, "127.0.0.1");
}
