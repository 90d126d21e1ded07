/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/release/adopted.h"

#include "cli/adopt/plan/survey.h"

static void keep_mount(json_t *spec, const json_t *had)
{
	CLEAN_FREE char *with_slash = xasprintf("%s/", js(had, "Target"));
	json_t *all = jarray(spec, SPEC_MOUNTS);
	json_t *m = list_find(all, "Target", js(had, "Target")) ?: list_find(all, "Target", with_slash);

	if (!m)
		json_array_append_new(all, json_deep_copy(had));
	else if (streq(js(m, "Type"), "volume") && !*js(m, "Source"))
		json_object_set(m, "Source", jo(had, "Source"));
}

static void keep_port(json_t *spec, const json_t *had)
{
	EACH(p, jo(spec, "EndpointSpec.Ports"))
		if (!jf(p, "PublishedPort") && jf(p, "TargetPort") == jf(had, "TargetPort") &&
		    !streq(js(p, "PublishMode"), "host") &&
		    streq(js(p, "Protocol"), "udp") == streq(js(had, "Protocol"), "udp")) {
			json_object_set(p, "PublishedPort", jo(had, "PublishedPort"));
			return;
		}
}

static void keep_constraints(json_t *spec, const json_t *running, const json_t *kept)
{
	bool names_a_node = false;

	EACH(rule, jo(spec, SPEC_CONSTRAINTS)) {
		const json_t *renamed = list_find(jo(kept, "Renamed"), "From", js(rule, ""));
		if (renamed)
			json_string_set(rule, js(renamed, "To"));
		const char *text = js(rule, "");
		names_a_node |= (strstr(text, "node.hostname") || strstr(text, "node.id")) && strstr(text, "==");
	}
	EACH(rule, jo(kept, "Constraints"))
		if (!names_a_node && list_find(jo(running, SPEC_CONSTRAINTS), "", js(rule, "")))
			jadd_once(jarray(spec, SPEC_CONSTRAINTS), js(rule, ""));
}

void adopted_keep(json_t *spec, const json_t *running)
{
	const char *label = js(running, "Labels." ADOPTED_LABEL);
	JSON_CLEAN kept = json_loads(label, 0, NULL);

	if (!kept)
		return;
	jset(spec, "Labels." ADOPTED_LABEL, json_string(label));
	EACH(m, jo(running, SPEC_MOUNTS))
		if (list_find(jo(kept, "Mounts"), "", js(m, "Target")))
			keep_mount(spec, m);
	EACH(p, jo(kept, "Ports"))
		keep_port(spec, p);
	keep_constraints(spec, running, kept);
}
