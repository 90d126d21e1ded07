/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/asked.h"

#include "base/map.h"
#include "base/mem.h"
#include "control/model/json.h"

#define T struct md_asked_config
static const struct sch_field config_fields[] = {
	SF(1, STRS, "ExposedPorts", exposed, 0),    SF(2, STRS, "Volumes", volumes, 0),
	SF(3, BOOL, "AttachStdin", attach_in, 0),   SF(4, BOOL, "AttachStdout", attach_out, 0),
	SF(5, BOOL, "AttachStderr", attach_err, 0),
};
#undef T
SCHEMA(md_asked_config_schema, md_asked_config, config_fields);

#define T struct md_asked
static const struct sch_field asked_fields[] = {
	SF_OBJ(1, MD_ASKED_CONFIG, config, &md_asked_config_schema, 0),
	SF(2, STRS, "Binds", binds, 0),
	SF(3, STRS, "SecurityOpt", security, 0),
	SF(4, MAP, "Tmpfs", tmpfs, 0),
	SF(5, I64, "CpuPeriod", cpu_period, 0),
	SF(6, OPT_I64, "MemorySwappiness", swappiness, 0),
};
#undef T
SCHEMA(md_asked_schema, md_asked, asked_fields);

void md_asked_parse(const char *host_config, struct md_asked *out)
{
	*out = (struct md_asked){ 0 };
	if (host_config && md_json_decode(&md_asked_schema, out, host_config, strlen(host_config), NULL, NULL))
		sch_clear(&md_asked_schema, out);
}

void md_asked_of(const struct md_task *t, struct md_asked *out)
{
	md_asked_parse(t->spec.attachment ? t->spec.attachment->host_config : NULL, out);
}

/* seen: a range such as 1-65535 comes as single ports. */
static void add_ports(struct str_list *out, struct map *seen, const struct str_list *ports)
{
	for (size_t i = 0; ports && i < ports->n; i++) {
		CLEAN_FREE char *port = xasprintf("%s%s", ports->v[i], strchr(ports->v[i], '/') ? "" : "/tcp");
		if (!map_put(seen, port, out))
			strs_add(out, port);
	}
}

void md_exposed_ports(const struct md_task *t, const struct str_list *of_image, struct str_list *out)
{
	struct md_asked asked;
	struct map seen = { 0 };
	md_asked_of(t, &asked);
	add_ports(out, &seen, of_image);
	add_ports(out, &seen, &asked.config.exposed);
	map_fini(&seen);
	sch_clear(&md_asked_schema, &asked);
}
