/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/created/only_copies.h"

#include "cli/core/api.h"

static bool is_current(const json_t *copy)
{
	return streq(js(copy, "State"), "in use") || streq(js(copy, "State"), "unused");
}

static bool is_kept_elsewhere(const json_t *volume, const json_t *copy, bool drains)
{
	const json_t *other;
	size_t i;

	if (jb(copy, "Shared"))
		return true;
	if (is_current(copy))
		return drains && json_array_size(jo(copy, "Services"));
	json_array_foreach(jo(volume, "Copies"), i, other)
		if (is_current(other) && streq(js(other, "NodeState"), "ready"))
			return !jb(copy, "Diverged");
	return false;
}

void only_copies(const json_t *volumes, const json_t *usage, const char *node, bool drains, struct str_list *out)
{
	CLEAN_STRS struct str_list safe = { 0 };
	const json_t *v, *copy;
	size_t i, k;

	json_array_foreach(jo(volumes, "Volumes"), i, v)
		json_array_foreach(jo(v, "Copies"), k, copy) {
			if (!streq(js(copy, "NodeID"), node))
				continue;
			/* A copy in use may have got data since its node last reported it. */
			if (is_kept_elsewhere(v, copy, drains))
				strs_add(&safe, js(v, "Name"));
			else if (!jb(copy, "Empty") || (!usage && streq(js(copy, "State"), "in use")))
				strs_add_once(out, js(v, "Name"));
		}
	json_array_foreach(jo(usage, "Volumes"), i, v)
		if (ji(v, "UsageData.Size") && !strs_has(&safe, js(v, "Name")))
			strs_add_once(out, js(v, "Name"));
}
