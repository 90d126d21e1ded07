/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/report/trace.h"

#include "base/os/clock.h"

#define T dp_event
SCHEMA(SF(1, TIME, "Time", time, SCH_ALWAYS),
       SF(2, STR, "Hook", hook, SCH_ALWAYS),
       SF(3, STR, "Verdict", verdict, SCH_ALWAYS),
       SF(4, STR, "Reason", reason, 0),
       SF(5, STR, "ReasonText", text, 0),
       SF(6, STR, "Protocol", protocol, SCH_ALWAYS),
       SF(7, STR, "Flags", flags, 0),
       SF(8, STR, "From", from, SCH_ALWAYS),
       SF(9, STR, "To", to, SCH_ALWAYS),
       SF(10, STR, "NewFrom", new_from, 0),
       SF(11, STR, "NewTo", new_to, 0),
       SF(12, STR, "FromName", from_name, 0),
       SF(13, STR, "ToName", to_name, 0),
       SF(14, STR, "Target", target, 0),
       SF(15, STR, "Peer", peer, 0),
       SF(16, STR, "Device", device, 0),
       SF(17, STR, "OutDevice", out_device, 0),
       SF(18, STR, "Network", network, 0),
       SF(19, U32, "VNI", vni, 0),
       SF(20, U32, "Length", length, SCH_ALWAYS),
       SF(21, U32, "TTL", ttl, 0),
       SF(22, STRS, "Notes", notes, 0),
       SF(23, U32, "Watchers", watchers, SCH_INTERNAL),
       SF(24, U64, "Lost", lost, 0),
       SF(25, BOOL, "Encrypted", encrypted, 0),
       SF(26, U64, "Count", count, 0),
       SF(27, STR, "ToHost", to_host, 0));
#undef T
#define T dp_events
SCHEMA(SF_LIST(1, "Events", list, dp_event, SCH_ALWAYS));
#undef T

void dp_event_set_lost(struct dp_event *e, uint64_t n, const char *reason, const char *text)
{
	e->time = clock_wall_ns();
	e->lost = n;
	str_set(&e->hook, "");
	str_set(&e->protocol, "");
	str_set(&e->from, "");
	str_set(&e->to, "");
	str_set(&e->verdict, "lost");
	str_set(&e->reason, reason);
	str_set(&e->text, text);
}

void dp_filter_fini(struct dp_filter *f)
{
	vec_fini(&f->from);
	vec_fini(&f->to);
	vec_fini(&f->netns);
}

/* A side without places is anybody. */
static bool is_on_side(const struct dp_place *side, size_t n, const struct dp_place *p)
{
	for (size_t i = 0; i < n; i++)
		if (memcmp(side[i].ip.b + 12, p->ip.b + 12, 4) == 0 && (!side[i].port || side[i].port == p->port))
			return true;
	return !n;
}

static bool leads(const struct dp_filter *f, const struct dp_place *from, const struct dp_place *to)
{
	return is_on_side(f->from.data, f->from.len, from) && is_on_side(f->to.data, f->to.len, to);
}

bool dp_filter_has_drop(const struct dp_filter *f, int protocol, const struct dp_place *a, const struct dp_place *b)
{
	if (f->drops)
		return true;
	if (!f->packets || (f->protocol && f->protocol != protocol))
		return false;
	return leads(f, a, b) || leads(f, b, a);
}

int dp_place_parse(const char *text, struct dp_place *out)
{
	char host[IP_ADDR_TEXT_MAX];
	const char *colon = strchr(text, ':');
	size_t n = colon ? (size_t)(colon - text) : strlen(text);
	char *end;
	if (n >= sizeof(host))
		return MESH_E_INVALID;
	memcpy(host, text, n);
	host[n] = '\0';
	unsigned long port = colon ? strtoul(colon + 1, &end, 10) : 0;
	if (colon && (!colon[1] || *end || !port || port > 65535))
		return MESH_E_INVALID;
	out->port = (uint16_t)port;
	int rc = ip_addr_parse(host, &out->ip, NULL);
	return rc || strchr(host, '/') || !ip_addr_is_v4(&out->ip) ? MESH_E_INVALID : 0;
}
