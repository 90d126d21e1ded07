/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: copies files into and out of containers as tar archives, also of containers that do not run. */
#pragma once

#include "control/agent/core/callback.h"
#include "control/image/images.h"

struct agent_files;
enum agent_files_verb { FILES_STAT, FILES_GET, FILES_EXPORT, FILES_PUT };
struct agent_files_spec {
	enum agent_files_verb verb;
	const char *path;
	bool keep;  /* put: fail rather than replace a directory by a file or a file by a directory */
	bool owned; /* put: files belong to the container's user; otherwise to the owner in the archive */
};
struct agent_files_head { /* target: of a symbolic link, the path it leads to */
	unsigned mode;
	int64_t size, mtime;
	const char *name, *target;
};
struct agent_files_ops {
	/* Once, before data. */
	void (*on_head)(void *arg, const struct agent_files_head *h);
	bool (*on_data)(void *arg, const uint8_t *p, size_t n); /* false: stop; agent_files_resume continues */
	void (*on_drain)(void *arg);                            /* put: write again */
	/* Once, last; the struct agent_files is freed after it. MESH_E_NOT_FOUND: no such path. */
	void (*on_end)(void *arg, int code, const struct mesh_err *err);
};
/* Calls no callback before it returns. */
[[nodiscard]] int agent_files_open(struct agent *a, const char *container, const struct agent_files_spec *spec,
                                   const struct agent_files_ops *ops, void *arg, struct agent_files **out,
                                   struct mesh_err *err);
/* The archive; n = 0 ends it. false: the bytes are taken, but wait for on_drain before the next. */
bool agent_files_write(struct agent_files *f, const void *p, size_t n);
void agent_files_resume(struct agent_files *f);
/* Cancels; no callback follows. Do not call it after on_end. */
void agent_files_close(struct agent_files *f);

/* An archive of images (docker save), in the same way. */
[[nodiscard]] int agent_images_open(struct agent *a, const struct str_list *refs, const struct agent_files_ops *ops,
                                    void *arg, struct agent_files **out, struct mesh_err *err);
/* An archive of one image for another node (images_share_args). */
[[nodiscard]] int agent_image_share(struct agent *a, const struct images_share *want, const struct agent_files_ops *ops,
                                    void *arg, struct agent_files **out, struct mesh_err *err);
