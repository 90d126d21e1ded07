/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lab/driver/request.h"

#include <string.h>

#include "cli/core/api.h"
#include "cli/core/units.h"
#include "cli/machine/driver/answer.h"

/* Returns what is wrong with it, or NULL. */
static const char *take_option(struct lab_request *r, const char *key, const char *value)
{
	struct lab_machine *m = &r->machine;

	if (streq(key, "lab")) {
		snprintf(r->lab, sizeof(r->lab), "%s", value);
		return lab_name_valid(value) ? NULL : "must have only a-z, 0-9 and -, at most 32";
	}
	if (streq(key, "cpus")) {
		bool ok = !parse_nano_cpus(value, &m->nano_cpus, NULL) && m->nano_cpus >= 1000000 &&
		          m->nano_cpus <= 1000000000000;
		return ok ? NULL : "must be a number from 0.001 to 1000";
	}
	if (streq(key, "memory")) {
		bool ok = !parse_bytes(value, &m->memory_bytes, NULL) && m->memory_bytes >= 1 << 20 &&
		          m->memory_bytes <= 1LL << 40;
		return ok ? NULL : "must be a size from 1m to 1t";
	}
	if (streq(key, "quota")) {
		bool ok = *value && strlen(value) < 9 && !value[strspn(value, "0123456789")];
		r->quota = ok ? atoi(value) : 0;
		return ok ? NULL : "must be a number of machines";
	}
	if (streq(key, "data-plane")) {
		snprintf(m->data_plane, sizeof(m->data_plane), "%s", value);
		return streq(lab_data_plane(value, 1) ?: "auto", value) ? NULL : "must be auto, ebpf or nft";
	}
	if (streq(key, "ipv6")) {
		r->ipv6 = parse_bool(value) > 0;
		return parse_bool(value) >= 0 ? NULL : "must be true or false";
	}
	return "unknown; there are cpus, data-plane, ipv6, lab, memory and quota";
}

int lab_request_parse(const json_t *json, bool create, struct lab_request *out, struct mesh_err *err)
{
	struct lab_machine *m = &out->machine;
	const char *key;
	json_t *value;

	*out = (struct lab_request){ .quota = LAB_NODES_MAX };
	if (!driver_tag_valid(js(json, "Cluster")))
		return mesh_fail(err, MESH_E_INVALID, "the request must be a JSON object with a tag as Cluster");
	snprintf(m->cluster, sizeof(m->cluster), "%s", js(json, "Cluster"));
	json_object_foreach(jo(json, "Options"), key, value) {
		const char *wrong = take_option(out, key, json_string_value(value) ?: "");
		if (wrong)
			return mesh_fail(err, MESH_E_INVALID, "option '%s': %s", key, wrong);
	}
	if (!create)
		return 0;
	if (!driver_name_valid(js(json, "Name")) || !driver_token_valid(js(json, "Token")) ||
	    strlen(js(json, "Pool")) >= sizeof(m->pool))
		return mesh_fail(err, MESH_E_INVALID, "the request has no valid Name, Token or Pool");
	snprintf(m->name, sizeof(m->name), "%s", js(json, "Name"));
	snprintf(m->token, sizeof(m->token), "%s", js(json, "Token"));
	snprintf(m->pool, sizeof(m->pool), "%s", js(json, "Pool"));
	return 0;
}
