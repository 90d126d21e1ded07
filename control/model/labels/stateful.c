/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/stateful.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/core/mem.h"
#include "control/model/objects/task.h"

bool md_member_ports_parse(const char *text, struct md_member_ports *out)
{
	out->n = 0;
	if (streq(text, "none"))
		return true;

	while (text && out->n < MD_MEMBER_PORTS_MAX && isdigit((unsigned char)*text)) {
		char *end;
		unsigned long port = strtoul(text, &end, 10);
		if (!port || port > UINT16_MAX)
			return false;

		out->v[out->n++] = (uint16_t)port;
		if (*end != ',')
			return !*end;
		text = end + 1;
	}
	return false;
}

bool md_is_stateful(const struct str_map *labels)
{
	return streq(smap_get(labels, MD_LABEL_STATEFUL), "true");
}

const char *md_hostname_template(const struct md_task_spec *spec, const struct str_map *labels)
{
	const char *own = spec->container ? spec->container->hostname : NULL;

	if (own && *own)
		return own;
	if (!md_is_stateful(labels))
		return "";

	/* On the host's network nothing would resolve the name, so the task keeps that of its machine. */
	LIST_EACH(&spec->networks, const struct md_network_config, on)
		if (streq(on->target, "host"))
			return "";
	return "{{.Service.Name}}-{{.Task.Slot}}";
}
