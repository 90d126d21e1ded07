/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: state and functions that the files of the image store share.
 * Jobs: slow work waits in the queues of images_uv.c. Each kind of job has a struct of its own that begins with struct
 *       job. Pulls and loads share unpack.h; keep_uv.c adds the images of a job to the store.
 * Life: job_end and job_fail call the callbacks of a job, then free it.
 */
#pragma once

#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/blocking/work_uv.h"
#include "control/distribution/manifest.h"
#include "control/image/images.h"
#include "control/process/child_uv.h"

struct waiter {
	images_cb cb;
	images_progress progress;
	void *arg;
};

#define DOCUMENT_MAX (4u << 20)   /* bytes of a manifest */
#define STORE_FILE_MAX (4u << 20) /* bytes of the index, or of a file of settings */
#define NO_SPACE "no space left on the device of '%s'; nothing was kept"

#ifdef __aarch64__
#define IMAGE_ARCH "arm64"
#else
#define IMAGE_ARCH "amd64"
#endif

struct layer {
	char *hash; /* digest of the uncompressed archive, "sha256:..." */
	unsigned number;
	bool ready;  /* completely unpacked */
	bool synced; /* ready, and survives a power cut */
	int64_t bytes;
	char *blob; /* digest of the compressed archive in a registry; NULL: unknown */
	int64_t blob_bytes;
	const bool *arriving; /* while it is unpacked: true as long as its archive may grow; may be NULL */
};
struct new_image { /* an image whose layers are unpacked */
	char id[72];
	char *dir;            /* directory with its config.json; NULL: the store or this job has the image already */
	struct str_list tags; /* names as the archive or the request has them */
};

/* A job waits only for those of its own queue. */
enum job_queue { QUEUE_DISK, QUEUE_PULLS, QUEUE_TASKS, QUEUE_PUSHES, QUEUE_QUESTIONS, QUEUE_NONE };

struct job {
	struct images *im;
	const struct job_type *type;
	void (*start)(struct job *j);
	char *ref;            /* name of the image; NULL: none */
	char *auth;           /* X-Registry-Auth for the registry of ref; NULL: none */
	char *tmp;            /* temporary directory */
	struct str_list hold; /* digests of layers that layers_trim must not remove while the job runs */
	struct VEC(struct waiter) waiters;
	bool unasked; /* no user has asked for its image: see struct image.fetched */
	enum job_queue queue;
	uint64_t started_ms; /* time of the loop */
	bool told_to_wait;
	bool abandoned; /* it is being stopped, and takes no new waiters */
};
/* Each function may be NULL. */
struct job_type {
	size_t size; /* of the job's own struct */
	enum job_queue queue;
	void (*fini)(struct job *j);
	/* Sees an error before the waiters do, and may change it. True: the job goes on. */
	bool (*failing)(struct job *j, struct mesh_err *err);
	/* Called when a job has unpacked a layer, or has failed to. */
	void (*resume)(struct job *j);
	/* job_keep calls stored for each image before it writes the index, and announce afterwards. */
	void (*stored)(struct job *j, const struct new_image *n, struct image *img);
	void (*announce)(struct job *j, const struct new_image *n);
};

struct images {
	uv_loop_t *loop;
	char *dir, *shim;
	struct VEC(struct layer *) layers;
	unsigned layer_last;            /* highest number of a layer */
	struct VEC(struct image *) all; /* newest first */
	struct VEC(struct job *) waiting;
	struct VEC(struct job *) running;
	uv_timer_t soon; /* starts the jobs in ready, and those in waiting that have a place, from the loop */
	struct VEC(struct job *) ready;
	struct VEC(struct refresh *) asking; /* calls of images_refresh that wait for a digest */
	images_use_fn use;
	void *use_arg;
	images_fetch_fn source; /* NULL: there are no other nodes */
	void *source_arg;
	struct str_list mirrors; /* borrowed */
	struct map spares;       /* name -> struct spare, of images_fetch_spare */
	struct spare *spare_now; /* the one that is being fetched */
	struct work_group work;
	unsigned discards;  /* counter for names of temporary directories */
	unsigned builds;    /* calls of images_build that have not ended */
	bool filling;       /* The disk was filling at the last collection. */
	bool held;          /* layers_trim has left a layer that only a job held */
	bool unsaved;       /* the index could not be written; on_discarded tries again */
	bool closing, gone; /* images_cancel was called; images_close was */
	void (*closed)(void *arg);
	void *closed_arg;
};

/* ---- store.c ---- */
/* Path of an image's directory; the caller frees. */
char *image_dir(const struct images *im, const char *id);
/* Reads an image from its directory. NULL: its configuration or a layer is missing. */
struct image *image_open(struct images *im, const char *id, struct mesh_err *err);
void image_free(struct image *i);
[[nodiscard]] int image_index_save(struct images *im, struct mesh_err *err);
/* Adds "repo@sha256:..." to the image's digests. ref: "repo:tag". */
void image_add_digest(struct image *img, const char *ref, const char *digest);
[[nodiscard]] int image_index_load(struct images *im, struct mesh_err *err);
/* Deletes temporary directories that a crash left, and images that the index does not name. */
void image_sweep(struct images *im);
/* Shortens a name to the form in struct image.tags, "nginx:latest". */
int image_name(const char *ref, char out[512]);
/* Gives the name to one image and takes it from all others. */
void image_move_tag(struct images *im, struct image *to, const char *name);
/* Inserts img into the list: newest first, removed images last. */
void image_put(struct images *im, struct image *img);

/* ---- images_uv.c ---- */
/* Returns the job's own struct, zeroed but for struct job. */
void *job_new(struct images *im, const struct job_type *type, images_progress progress, images_cb cb, void *arg);
/* Calls start from the loop, when the job has a place among those that run. */
void job_queue(struct job *j, void (*start)(struct job *j));
/* The same for a job at the registry of ref. It gets the complete name, or fails soon if ref is invalid. */
void job_queue_remote(struct job *j, const char *ref, const char *auth, void (*start)(struct job *j));
/* Calls start from the loop, without waiting for a place. */
void job_soon(struct job *j, void (*start)(struct job *j));
void job_end(struct job *j, int code, const struct image *image, const struct mesh_err *err);
void job_fail_as(struct job *j, enum cause cause, int code, const char *fmt, ...) MESH_PRINTF(4, 5);
#define job_fail(j, ...) job_fail_as(j, CAUSE_NONE, __VA_ARGS__)
void job_say(struct job *j, const char *fmt, ...) MESH_PRINTF(2, 3); /* sends a line of progress to all waiters */
/* Does the same for a line of another kind than a step. The format gives its text. */
void job_say_as(struct job *j, struct images_line line, const char *fmt, ...) MESH_PRINTF(3, 4);
/* Renames a directory at once, then deletes it on a thread. */
void image_discard(struct images *im, const char *dir);

/* Runs a child that the job owns. If the job is being stopped, the child is cancelled at once. */
void job_run(struct job *j, struct child_spec spec);
/* The same for a mode of mesh-shim. */
void job_run_shim(struct job *j, const char *const *argv, child_done done, void *arg);
/* The same with the arguments in a list. The callbacks get j. */
void job_run_list(struct job *j, const char *program, const struct str_list *args, child_line line, child_done done);
/* Checks the exit of mesh-layer. False: it failed, and the job has too, with a message that begins with what. */
bool job_step_ok(struct job *j, int code, struct buf *errout, const char *what);
/* Creates a new directory j->tmp. Nonzero: it cannot, and the job has failed. */
[[nodiscard]] int job_make_tmp(struct job *j);

/* ---- layers.c ---- */
/*
 * hash: digest of the uncompressed layer. NULL: not found. The layer may still be unpacking (ready); of several
 * copies, the one that is nearest to its end counts.
 */
struct layer *layer_find(const struct images *im, const char *hash);
struct layer *layer_add(struct images *im, const char *hash);
/* Is it being unpacked from a download that has not ended? */
bool layer_arriving(const struct layer *l);
/* Path of the layer's directory, with end appended; the caller frees. */
char *layer_path(const struct images *im, const struct layer *l, const char *end);
void layer_free(struct layer *l);
void layer_remove(struct images *im, struct layer *l);
/* Removes layers that no image and no running job needs. */
void layers_trim(struct images *im);
/* At open: forgets layers whose directory is missing, and deletes directories of unknown layers. */
void layers_sweep(struct images *im);
/* Sets img->lower from the layers in img->config. -ENOENT: this node lacks one of them. */
int image_lower(const struct images *im, struct image *img);
int64_t image_layers_bytes(const struct images *im, const struct image *img);
/* Fails for an image that lacks its layers. hold gets their digests; may be NULL. */
[[nodiscard]] int image_need_layers(const struct images *im, const struct image *img, struct str_list *hold,
                                    struct mesh_err *err);
/* Appends the digests of all layers that are completely unpacked. */
void layers_ready(const struct images *im, struct str_list *out);

/* ---- registry_uv.c ---- */
/*
 * Runs "mesh-registry VERB MORE..." with the job's credentials; j->tmp must exist. The lines of its progress go
 * to line, which may be NULL. The callbacks get j. Nonzero: it was not started, and the job has failed.
 */
int registry_run(struct job *j, const char *verb, const struct str_list *more, child_line line, child_done done);
/* A child_line that passes progress on to the job's waiters. */
void registry_say(void *job, const char *line);
/* Does the line belong to the error with which mesh-registry ends? */
bool registry_is_error(const char *line);
/* Fails the job with the code and text of the program's last line. */
void registry_failed(struct job *j, int code, struct buf *errout);
/* Starts a job at once that asks for the digest of ref, a complete name. cb may be called before this returns. */
void registry_ask_digest(struct images *im, const char *ref, const char *auth, images_inspect_cb cb, void *arg);

/* ---- spare_uv.c ---- */
void image_spares_fini(struct images *im);

/* ---- dockerfile.c ---- */
/*
 * Appends the images that a Dockerfile names after FROM and COPY --from=. args: buildah's, whose --build-arg are known.
 * aliases is as in struct images_build, or NULL; args gets what makes buildah use them.
 */
void image_build_bases(const char *dockerfile, const struct str_map *aliases, struct str_list *args,
                       struct str_list *out);
/* The first thing in a Dockerfile that BuildKit introduced and not every buildah knows: "--link". NULL: there is none. */
const char *image_build_for_buildkit(const char *dockerfile);
/* Has a step a bind mount? Buildah takes such a step from its cache, also after the mounted files have changed. */
bool image_build_binds(const char *dockerfile);
/* Returns a directive of the C preprocessor with which a line begins, or NULL. For Docker, such a line is a comment. */
const char *image_build_cpp_directive(const char *dockerfile);

/* ---- verify.c ---- */
/*
 * Do the documents in dir lead from the digest of a manifest or index to the image id? Each is named by its SHA-256,
 * which is checked. An id leads to itself.
 */
bool image_verify(const char *dir, const char *digest, const char *id);

/* ---- keep_uv.c ---- */
/* Adds n images to the store and ends the job. v is borrowed until then. */
void job_keep(struct job *j, const struct new_image *v, size_t n);
