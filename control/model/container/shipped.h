/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads which files a release ships to a container (base/spec/shipped.h). Pure. */
#pragma once

#include "base/spec/shipped.h"
#include "control/model/objects/container_spec.h"

/* The strings belong to the spec. */
struct md_shipped {
	const char *target;
	bool read_only;
	const char *parts;  /* each name follows a blank */
	const char *folder; /* The files are written into this path of the node. If it is NULL, the task gets a copy. */
	bool is_file;       /* That path is a single file. */
};

/* Finds the nth mount of shipped files. False: there are fewer. c may be NULL. */
bool md_shipped_at(const struct md_container_spec *c, size_t n, struct md_shipped *out);
/* Are shipped files written into the source of this mount of c? */
bool md_shipped_fills(const struct md_container_spec *c, const struct md_mount *m);
/* Is this config a part of an archive, and so no file of the container? */
bool md_shipped_is_part(const struct md_container_spec *c, const struct md_config_ref *r);
