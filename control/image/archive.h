/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds and reads the members of a tar archive, or the files of an OCI layout, without unpacking the archive. */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"

struct archive_member {
	char *name, *link; /* link: the member that a link leads to */
	char type;         /* as in tar: '0' file, '1' hard link, '2' symbolic link, 'S' sparse file */
	int64_t offset, size;
};
struct archive {
	char *path; /* of the archive, or of the layout's directory */
	bool layout;
	struct archive_member *v; /* members of the archive; a layout has none here */
	size_t n;
};
struct archive_place { /* the part of a file that has a member's data */
	char *path;
	int64_t offset, size;
};

/* list: the output of "mesh-layer list" (helpers/layer/layer.h). */
[[nodiscard]] int archive_read_list(struct archive *b, const char *list, size_t n, struct mesh_err *err);
void archive_clear(struct archive *b);
bool archive_find(const struct archive *b, const char *name,
                  struct archive_place *out); /* the caller frees out->path */
/* Appends the data of a member to out. MESH_E_INVALID: not found, or larger than 4 MiB. */
[[nodiscard]] int archive_read(const struct archive *b, const char *name, struct buf *out, struct mesh_err *err);
