/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/doctor/orders.h"

#include <stdio.h>

static const char *const verb_text[] = { "open", "insist", "fetch", "listen", "ask", "echo" };
static const struct sch_enum verb_names = { verb_text, DOCTOR_VERB_MAX };
static const char *const end_text[] = { "untried", "opened", "refused", "silent", "stalled", "failed" };
const struct sch_enum doctor_end_names = { end_text, DOCTOR_END_MAX };

#define T doctor_result
static SCHEMA(SF(1, U32, "Number", number, 0),
              SF_ENUM(2, "End", end, &doctor_end_names, SCH_ALWAYS),
              SF(3, STR, "Error", error, 0),
              SF(4, STR, "Local", local, 0));
#undef T
#define T doctor_drop
static SCHEMA(SF(1, STR, "From", from, 0),
              SF(2, STR, "To", to, 0),
              SF(3, STR, "Reason", reason, 0),
              SF(4, STR, "Text", text, 0));
#undef T
#define T doctor_news
SCHEMA(SF(1, BOOL, "Done", done, 0),
       SF_LIST(2, "Results", results, doctor_result, 0),
       SF_LIST(3, "Drops", drops, doctor_drop, 0));
#undef T

void doctor_order_format(const struct doctor_order *o, struct buf *out)
{
	char address[IP_ADDR_TEXT_MAX];
	if (o->verb == DOCTOR_ASK) {
		buf_printf(out, "ask %u %s", o->number, o->route);
		return;
	}
	buf_printf(out, "%s %u %s %u %s", verb_text[o->verb], o->number, ip_addr_format(&o->address, address), o->port,
	           o->container);
}

int doctor_order_parse(const char *text, struct doctor_order *out)
{
	char verb[16], address[IP_ADDR_TEXT_MAX];
	unsigned port;
	int at = 0;
	*out = (struct doctor_order){ 0 };
	if (sscanf(text, "ask %9u %n", &out->number, &at) == 1) {
		out->verb = DOCTOR_ASK;
		out->route = text + at;
		return *out->route && !strpbrk(out->route, " \r\n") ? 0 : MESH_E_INVALID;
	}
	if (sscanf(text, "%15s %9u %45s %5u %64s", verb, &out->number, address, &port, out->container) < 4 || !port ||
	    port > UINT16_MAX)
		return MESH_E_INVALID;
	out->port = (uint16_t)port;
	out->verb = sch_enum_parse(&verb_names, verb);
	if (out->verb < 0 || out->verb == DOCTOR_ASK || (out->verb == DOCTOR_LISTEN && !*out->container))
		return MESH_E_INVALID;
	return ip_addr_parse(address, &out->address, NULL);
}

const char *doctor_place(const struct ip_addr *ip, unsigned port, char out[DOCTOR_PLACE_MAX])
{
	char text[IP_ADDR_TEXT_MAX];
	snprintf(out, DOCTOR_PLACE_MAX, ip_addr_is_v4(ip) ? "%s:%u" : "[%s]:%u", ip_addr_format(ip, text), port);
	return out;
}
