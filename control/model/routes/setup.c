/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/routes/setup.h"

#include "base/core/mem.h"
#include "base/net/ban.h"
#include "control/model/log/driver.h"

/* control/model calls this folder, so this folder cannot use its md_driver_schema. */
#define T md_driver
static SCHEMA_AS(log_schema, SF(1, STR, "Name", name, 0), SF(2, MAP, "Options", options, 0));
#undef T
#define T md_door_setup
SCHEMA(SF(1, STRS, "TrustedProxies", trusted_proxies, 0),
       SF(2, STRS, "ProxyProtocolFrom", proxy_protocol, 0),
       SF_SUB(3, PTR, "AccessLog", access_log, md_driver, &log_schema, 0),
       SF(4, U32, "MaxHeaderBytes", header_bytes, 0));
#undef T

static int tidy_ranges(struct str_list *ranges, const char *what, struct mesh_err *err)
{
	if (ranges->n > MD_DOOR_RANGES_MAX)
		return mesh_fail(err, MESH_E_INVALID, "%s: more than %d ranges", what, MD_DOOR_RANGES_MAX);
	for (size_t i = 0; i < ranges->n; i++) {
		char text[BAN_TEXT_MAX];
		struct ban range;
		if (ban_parse(ranges->v[i] ? ranges->v[i] : "", &range, err))
			return mesh_wrap(err, MESH_E_INVALID, "%s", what);
		str_set(&ranges->v[i], ban_format(&range, text));
	}
	return 0;
}

static int tidy_log(struct md_door_setup *s, struct mesh_err *err)
{
	CLEAN_STRS struct str_list faults = { 0 };
	enum md_log_kind kind = md_log_kind_of(s->access_log);
	if (kind == MD_LOG_NONE)
		sch_free(&log_schema, TAKE(s->access_log));
	if (!s->access_log)
		return 0;
	if (kind == MD_LOG_LOCAL)
		return mesh_fail(err, MESH_E_INVALID,
		                 "access log: other programs cannot read the files of the driver local: use json-file");
	md_log_faults(s->access_log, &faults);
	if (faults.n)
		return mesh_fail(err, MESH_E_INVALID, "access log: %s", faults.v[0]);
	if (kind == MD_LOG_JSON_FILE)
		str_set(&s->access_log->name, md_log_names[kind]);
	return 0;
}

uint32_t md_door_header_bytes(const struct md_door_setup *s)
{
	bool valid = s && s->header_bytes >= MD_DOOR_HEADERS_MIN && s->header_bytes <= MD_DOOR_HEADERS_MAX;
	return valid ? s->header_bytes : MD_DOOR_HEADERS_DEFAULT;
}

int md_door_setup_tidy(struct md_door_setup *s, struct mesh_err *err)
{
	if (s->header_bytes && s->header_bytes != md_door_header_bytes(s))
		return mesh_fail(err, MESH_E_INVALID, "the size of headers must be 16k to 64k, or 0 for the default");
	if (tidy_ranges(&s->trusted_proxies, "trusted proxies", err) ||
	    tidy_ranges(&s->proxy_protocol, "senders of the PROXY protocol", err))
		return MESH_E_INVALID;
	return tidy_log(s, err);
}
