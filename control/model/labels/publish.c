/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/publish.h"

#include <ctype.h>

#include "base/core/mem.h"
#include "control/model/objects/service.h"
#include "dataplane/state/listener.h"

#define SEPARATORS ", "

struct bound_port {
	struct ip_addr at;
	unsigned published, target; /* published 0: the cluster chooses */
	int protocol;
};

static bool number_parse(const char *text, unsigned *out)
{
	char *end;
	unsigned long n = strtoul(text, &end, 10);
	*out = (unsigned)n;
	return isdigit((unsigned char)*text) && !*end && n <= 65535;
}

/* Cuts text at its last c, and returns what follows; NULL: it has none. */
static char *cut_last(char *text, char c)
{
	char *at = strrchr(text, c);
	if (at)
		*at++ = '\0';
	return at;
}

static bool bound_port_parse(const char *part, size_t len, struct bound_port *out)
{
	CLEAN_FREE char *text = xstrndup(part, len);
	const char *protocol = cut_last(text, '/'), *target = cut_last(text, ':'), *published = cut_last(text, ':');
	size_t n = strlen(text);
	bool brackets = n > 2 && text[0] == '[' && text[n - 1] == ']';
	if (brackets)
		text[n - 1] = '\0';
	*out = (struct bound_port){ .protocol = streq(protocol, "udp") ? MD_PROTO_UDP : MD_PROTO_TCP };
	return published && (!protocol || streq(protocol, "tcp") || streq(protocol, "udp")) &&
	       number_parse(target, &out->target) && out->target &&
	       (!*published || number_parse(published, &out->published)) && brackets == !!strchr(text, ':') &&
	       !strchr(text, '/') && ip_addr_parse(text + brackets, &out->at, NULL) == 0 && !ip_addr_is_none(&out->at);
}

/* Moves *at to the next part of a label's value, and returns its length; 0: there is none. */
static size_t next_part(const char **at, size_t last_len)
{
	*at += last_len;
	*at += strspn(*at, SEPARATORS);
	return strcspn(*at, SEPARATORS);
}

int md_bound_ports_check(const char *value, struct mesh_err *err)
{
	struct bound_port b;
	if (!next_part(&value, 0))
		return mesh_fail(err, MESH_E_INVALID, "label " MD_LABEL_PORTS ": empty: remove it instead");
	for (size_t len = 0; (len = next_part(&value, len));)
		if (!bound_port_parse(value, len, &b))
			return mesh_fail(err, MESH_E_INVALID,
			                 "label " MD_LABEL_PORTS ": '%.*s' is no address with ports, such as "
			                 "127.0.0.1:8080:80 or [::1]:53:53/udp",
			                 (int)(len < 80 ? len : 80), value);
	return 0;
}

static void add_named(const char *value, const struct md_port *p, struct str_list *out)
{
	struct bound_port b;
	char text[IP_ADDR_TEXT_MAX];
	for (size_t len = 0; (len = next_part(&value, len));)
		if (bound_port_parse(value, len, &b) && b.published == p->published &&
		    md_port_key(b.protocol, b.target) == md_port_key(p->protocol, p->target))
			strs_add_once(out, ip_addr_format(&b.at, text));
}

/* A range of one address loses its prefix. In this label "0.0.0.0" is such a range, and not all of IPv4. */
static void add_ranges(const char *value, struct str_list *out)
{
	char text[IP_ADDR_TEXT_MAX];
	struct ip_addr ip;
	unsigned bits;
	for (size_t len = 0; (len = next_part(&value, len));) {
		CLEAN_FREE char *part = xstrndup(value, len);
		if (ip_addr_parse(part, &ip, &bits) != 0)
			continue;
		bool v4 = ip_addr_is_v4(&ip),
		     zero = streq(ip_addr_format(&ip, text), DP_ALL_IPV4) || ip_addr_is_none(&ip);
		bool plain = zero ? v4 && !bits : bits == (v4 ? 32 : 128);
		CLEAN_FREE char *range = xasprintf("%s/%u", text, bits);
		strs_add_once(out, plain ? text : range);
	}
}

void md_port_addresses(const struct str_map *labels, const struct md_port *p, struct str_list *out)
{
	const char *named = labels ? smap_get(labels, MD_LABEL_PORTS) : NULL;
	const char *ranges = labels ? smap_get(labels, MD_LABEL_ADDRESSES) : NULL;
	if (!labels && p->host_ip)
		strs_add(out, p->host_ip);
	else if (named && p->mode != MD_PUBLISH_HOST)
		add_named(named, p, out);
	else if (ranges && p->mode != MD_PUBLISH_HOST)
		add_ranges(ranges, out);
}

void md_service_port_addresses(const struct md_service *s, size_t i, struct str_list *out)
{
	const struct md_endpoint *e = &s->endpoint;
	md_port_addresses(&s->spec.labels, i < e->spec.ports.n ? &e->spec.ports.v[i] : &e->ports.v[i], out);
}

bool md_port_meets(const struct str_map *labels, const struct md_port *p, const struct str_list *addresses)
{
	CLEAN_STRS struct str_list own = { 0 };
	md_port_addresses(labels, p, &own);
	return dp_addresses_meet(&own, addresses);
}

static void add_node_addresses(const struct md_node_description *d, struct str_list *out)
{
	for (size_t i = 0; i < d->host_addrs.n; i++)
		strs_addf(out, "%.*s", (int)strcspn(d->host_addrs.v[i], "/"), d->host_addrs.v[i]);
	LIST_EACH(&d->addresses, const struct dp_address_status, a)
		if (a->addr)
			strs_add(out, a->addr);
}

const struct md_host_port *md_port_listener(const struct md_node_description *d, const struct md_port *p,
                                            const struct str_list *addresses)
{
	CLEAN_STRS struct str_list own = { 0 };
	LIST_EACH(&d->host_ports, const struct md_host_port, h) {
		if (md_port_key(h->protocol, h->port) != md_port_key(p->protocol, p->published))
			continue;
		if (!own.n)
			add_node_addresses(d, &own);
		if (listener_meets(h->address, addresses, &own))
			return h;
	}
	return NULL;
}

const struct md_host_port *md_service_port_listener(const struct md_node_description *d, const struct md_service *s,
                                                    const struct md_port *p)
{
	CLEAN_STRS struct str_list addresses = { 0 };
	md_service_port_addresses(s, (size_t)(p - s->endpoint.ports.v), &addresses);
	return md_port_listener(d, p, &addresses);
}

bool md_port_is_bound(const struct md_port *p)
{
	return p->host_ip && !streq(p->host_ip, DP_ALL_IPV4);
}
