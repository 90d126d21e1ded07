/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what a container run by hand was asked for and the task's spec has no field for. It is read from the JSON of
 *        the request (md_attachment_spec.host_config), which managers and earlier releases keep without reading it.
 * Owner: sch_clear(&md_asked_schema, &x) frees it.
 */
#ifndef CONTROL_MODEL_ASKED_H
#define CONTROL_MODEL_ASKED_H

#include "control/model/model.h"

#define MD_ASKED_CONFIG "Config" /* the member of that JSON that is no member of HostConfig */

struct md_asked_config {
	struct str_list exposed; /* "80/tcp" */
	struct str_list volumes; /* paths of anonymous volumes */
	bool attach_in, attach_out, attach_err;
};
struct md_asked {
	struct md_asked_config config;
	struct str_list binds, security;
	struct str_map tmpfs; /* path -> options */
	int64_t cpu_period;   /* microseconds; 0: the default */
	struct opt_i64 swappiness;
};
extern const struct schema md_asked_schema, md_asked_config_schema;

/* host_config: NULL leaves out empty. */
void md_asked_parse(const char *host_config, struct md_asked *out);
/* Empty for the task of a service. */
void md_asked_of(const struct md_task *t, struct md_asked *out);
/* Adds the ports that a container exposes, "80/tcp", once each: its own, and those of its image (nullable). */
void md_exposed_ports(const struct md_task *t, const struct str_list *of_image, struct str_list *out);

#endif
