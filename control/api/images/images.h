/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the handlers of image requests share. */
#pragma once

#include "control/api/images/handlers.h"

/* NULL when this node has no image store. */
struct images *api_images(struct api *a);
/* Counts the containers of the image with this id, those that have ended included. */
int64_t api_image_containers(struct api *a, const char *id);
/* tags: the names to show. containers, shared: -1 when not asked for. minor: of struct req. */
void view_image_summary(struct jw *w, struct images *im, const struct image *i, const struct str_list *tags,
                        int64_t containers, int64_t shared, int minor);

/* id: of the image, or the name that it was pulled or pushed by. The event has the image's labels. */
void image_event(struct api *a, const char *action, const char *id, const char *name);
/*
 * Writes what was removed as the engine does, and adds an event for each image. id: the image that lost names; NULL:
 * there were several.
 */
void images_gone_write(struct jw *w, struct api *a, const struct images_gone *g, const char *id);

/* A manager's call "prune-images" (control/model/wire/wire.h) on this node. w gets the answer of /images/prune. */
[[nodiscard]] int api_images_prune_call(struct api *a, const struct str_list *args, struct jw *w, struct mesh_err *err);

/*
 * The answer to a pull, push or load. Its stream begins with the first line of progress, so an earlier failure is
 * answered with an HTTP error.
 */
struct image_reply;
/*
 * key: the JSON key of progress lines, "status" or "stream". name: of the image; NULL for a load. push: it is a push,
 * not a pull.
 */
struct image_reply *image_reply_new(struct req *r, const char *key, const char *name, bool push);
/* If the client goes away before image_reply_done, images_abandon is called with job_arg. */
void image_reply_watch(struct image_reply *b, void *job_arg);
void image_reply_progress(void *arg, const struct images_line *line);
void image_reply_done(void *arg, int code, const struct image *i, const struct mesh_err *err);
/* Loads the archive and answers r. */
void image_load_reply(struct req *r, const char *path, enum images_origin origin);
/* False: this node has no image store, and r was answered with that error. */
bool need_images(struct req *r);

/*
 * Applies a line of a Dockerfile (CMD, ENV, ...) to an image's "config", for the option -c of docker commit and docker
 * import.
 */
[[nodiscard]] int image_config_change(json_t *config, const char *line, struct mesh_err *err);
/* Applies the members of the Config in the body of a request to commit (nullable). */
void image_config_merge(json_t *config, json_t *given);
