/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: packs a file or folder into the parts of an archive (base/spec/shipped.h). It follows no link, and keeps what git
 *       keeps: contents, symbolic links, and whether a file is a program. So the same files give the same parts.
 */
#pragma once

#include <jansson.h>

#include "base/core/err.h"
#include "base/core/map.h"
#include "base/core/schema.h"

/* The archives of one release. It starts zeroed, and needs pack_fini. */
struct pack {
	json_t *parts;    /* {name of a config: its data in base64} */
	json_t *archives; /* {path: [names of its parts]} */
	size_t bytes;
	struct str_list left_out; /* the files and folders that pack_source.only has kept out */
};
void pack_fini(struct pack *p);

struct pack_source {
	const char *stack, *path; /* path: for messages, and to pack it only once */
	int fd;
	const struct map *only; /* the paths below it that count, folders too, each with a leading slash; NULL: all */
};
/* Sets "Parts" in answer, unless it is a folder that has only files such as .gitkeep, or neither file nor folder. */
[[nodiscard]] int pack_add(struct pack *p, const struct pack_source *from, json_t *answer, struct mesh_err *err);
/* Gives the parts that a plan of compose_plan names their contents. */
void pack_fill_plan(const struct pack *p, const char *stack, json_t *plan);
