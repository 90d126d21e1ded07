/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: state and functions that the files of the image store share.
 * Jobs: pulls, loads, pushes, inspections at a registry and images_make run as jobs, which images_uv.c queues. Pulls
 *       and loads put the images to add into job.parts; image_bring_uv.c unpacks the layers that this node lacks, and
 *       image_keep_uv.c adds the images to the store.
 * Life: job_end and job_fail call the callbacks of a job, then free it.
 */
#ifndef CONTROL_IMAGE_IMAGES_INT_H
#define CONTROL_IMAGE_IMAGES_INT_H

#include "base/map.h"
#include "base/mem.h"
#include "control/process/child_uv.h"
#include "control/image/archive.h"
#include "control/distribution/config.h"
#include "control/distribution/manifest.h"
#include "control/image/images.h"

struct waiter {
	images_cb cb;
	images_progress progress;
	void *arg;
};

#define DOCUMENT_MAX (4u << 20) /* bytes of a manifest */

enum job_kind { JOB_PULL, JOB_LOAD, JOB_INSPECT, JOB_MAKE, JOB_PUSH, JOB_LOGIN, JOB_DIGEST };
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
};
struct brought { /* an image whose layers are unpacked; job_keep adds it to the store */
	char id[72];
	char *dir;            /* directory with its config.json; NULL: the store or this job has the image already */
	struct str_list tags; /* names as the archive or the request has them */
};
struct need { /* a layer of the image that the job is adding */
	char *hash, *member;
	int64_t size; /* of the member, in a manifest; -1: unknown */
	bool done;
};
struct job {
	struct images *im;
	enum job_kind kind;
	char *ref;        /* name of the image; NULL: none */
	char *platform;   /* NULL: this machine's */
	char want[3][32]; /* platform's operating system, architecture and variant; "": any */
	char *auth;       /* header X-Registry-Auth; after job_reach_registry, path of an authfile */
	char *path;       /* of a load: the file or directory */
	enum images_origin origin;
	char *tmp; /* temporary directory */
	char *src; /* of a push: the image in the registry, as an argument of skopeo */
	char *digest;
	struct buf config; /* of a pull: the image's configuration */
	bool insecure;
	bool fetching; /* mesh-registry is running: job_fail only records the error, and the job does not end */
	bool always;   /* of a pull: the registry decides, even if the image is here */
	enum job_from { FROM_REGISTRY, FROM_ASKED, FROM_NODE } from; /* of a pull. FROM_ASKED: other nodes are asked */
	struct images_fetch fetch;
	char *vouched; /* FROM_NODE: id that the image must have; NULL: the digest in ref decides */
	struct archive box;
	struct image_parts_list parts; /* images to add; at: index of the current one */
	size_t at;
	char id[72];
	struct VEC(struct need) needs;
	struct str_list hold; /* digests of layers that layers_trim must not remove while the job runs */
	unsigned unpacking;   /* child processes that unpack layers */
	int failed;           /* error code, 0: none. The job fails with it once unpacking is 0 */
	struct mesh_err why;
	/* of images_make: copies of the fields of struct images_new */
	char *parent, *upper, *archive, *new_config, *author, *comment, *created_by;
	struct str_list mounts;
	struct layer *making;
	struct VEC(struct brought) brought;
	struct VEC(struct waiter) waiters;
	images_inspect_cb inspect_cb;
	void *inspect_arg;
	struct image *last;
};

struct images {
	uv_loop_t *loop;
	char *dir, *shim;
	struct VEC(struct layer *) layers;
	unsigned layer_last;            /* highest number of a layer */
	struct VEC(struct image *) all; /* newest first */
	struct VEC(struct job *) waiting;
	struct VEC(struct job *) running;
	uv_timer_t soon; /* ends the jobs in ready and starts those in waiting, from the loop */
	struct VEC(struct job *) ready;
	struct VEC(struct refresh *) asking; /* calls of images_refresh that wait for a digest */
	images_use_fn use;
	void *use_arg;
	images_fetch_fn source; /* NULL: there are no other nodes */
	void *source_arg;
	/* works: running on the thread pool. discards: counter for names of temporary directories. */
	unsigned works, discards;
	unsigned builds;    /* calls of images_build that have not ended */
	bool held;          /* layers_trim has left a layer that only a job held */
	bool unsaved;       /* the index could not be written; on_discarded tries again */
	bool closing, gone; /* images_cancel was called; images_close was */
	void (*closed)(void *arg);
	void *closed_arg;
};

/* ---- image_store.c ---- */
/* Path of an image's directory; the caller frees. */
char *image_dir(const struct images *im, const char *id);
/* Reads an image from its directory. NULL: its configuration or a layer is missing. */
struct image *image_open(struct images *im, const char *id, struct mesh_err *err);
void image_free(struct image *i);
int image_index_save(struct images *im, struct mesh_err *err) MESH_MUST_CHECK;
/* Adds "repo@sha256:..." to the image's digests. ref: "repo:tag". */
void image_add_digest(struct image *img, const char *ref, const char *digest);
int image_index_load(struct images *im, struct mesh_err *err) MESH_MUST_CHECK;
/* Deletes temporary directories that a crash left, and images that the index does not name. */
void image_sweep(struct images *im);
/* Shortens a name to the form in struct image.tags, "nginx:latest". */
int image_name(const char *ref, char out[512]);
/* Gives the name to one image and takes it from all others. */
void image_move_tag(struct images *im, struct image *to, const char *name);
/* Inserts img into the list: newest first, removed images last. */
void image_put(struct images *im, struct image *img);

/* ---- images_uv.c ---- */
/* Starts a job at once that asks for the digest of ref, a complete name. cb may be called before this returns. */
void job_ask_digest(struct images *im, const char *ref, const char *auth, images_inspect_cb cb, void *arg);
/* Forgets what the job has read and unpacked so far. */
void job_reset(struct job *j);
void job_end(struct job *j, int code, const struct image *image, const struct mesh_err *err);
void job_fail(struct job *j, int code, const char *fmt, ...) MESH_PRINTF(3, 4);
void job_say(struct job *j, const char *fmt, ...) MESH_PRINTF(2, 3); /* sends a line of progress to all waiters */
/* Renames a directory at once, then deletes it on the thread pool. */
void image_discard(struct images *im, const char *dir);
struct image_work {
	uv_work_t req;
	struct images *im;
	void (*run)(struct image_work *w);  /* on the thread pool */
	void (*done)(struct image_work *w); /* on the loop; frees w */
};
void image_work_start(struct images *im, struct image_work *w);

void job_run(struct job *j, const char *const *argv, child_done done);
/* Checks the exit of a child. False: it failed, and the job has ended. */
bool job_step_ok(struct job *j, int code, struct buf *errout);
/* Creates the directory j->tmp. Nonzero: it cannot, and the job has ended. */
int job_make_tmp(struct job *j) MESH_MUST_CHECK;

/* ---- image_layers.c ---- */
/* hash: digest of the uncompressed layer. NULL: not found. The layer may still be unpacking (ready). */
struct layer *layer_find(const struct images *im, const char *hash);
struct layer *layer_add(struct images *im, const char *hash);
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

/* ---- image_bring_uv.c ---- */
/* Unpacks the missing layers of the images in j->parts, one image after the other, then calls job_keep. */
void job_bring(struct job *j);
/* Continues when mesh-registry has ended. */
void job_bring_rest(struct job *j);
/*
 * Parses the configuration of the job's current image, checks its platform and sets j->id. The caller clears out, also
 * after an error.
 */
int job_config(struct job *j, const struct buf *json, struct image_config *out, struct mesh_err *err) MESH_MUST_CHECK;
/* Is the image j->id in the store, or did this job unpack it already? */
bool job_has_image(const struct job *j);
/* Directory with the manifests that came with the job's image; the caller frees. */
char *job_documents(const struct job *j);

/* ---- image_fetch_uv.c: from a registry ---- */
void job_start(struct job *j);

/*
 * Sets what skopeo and mesh-registry need to reach the registry of j->ref: j->tmp, j->auth, j->insecure and j->src.
 * Nonzero: the job has failed.
 */
int job_reach_registry(struct job *j) MESH_MUST_CHECK;

/* ---- image_make_uv.c, image_push_uv.c, image_build_uv.c ---- */
/* Appends the images that a Dockerfile names after FROM and COPY --from=. args: buildah's, whose --build-arg are known. */
void image_build_bases(const char *dockerfile, const struct str_list *args, struct str_list *out);
void make_start(struct job *j);
void push_start(struct job *j);

/* ---- image_node_uv.c: from another node ---- */
/* Begins to fetch the image of a pull from other nodes. False: it must come from the registry. */
bool node_start(struct job *j);
/* The archive of another node was listed: names its image as the pull does. */
int node_listed(struct job *j, struct mesh_err *err) MESH_MUST_CHECK;
/* Is the image j->id the one that was asked for? */
int node_verify(struct job *j, struct mesh_err *err) MESH_MUST_CHECK;
/* Another node's archive was of no use: goes on with the registry. */
void node_failed(struct job *j, const char *why);

/* ---- image_verify.c ---- */
/*
 * Do the documents in dir lead from the digest of a manifest or index to the image id? Each is named by its SHA-256,
 * which is checked. An id leads to itself.
 */
bool image_verify(const char *dir, const char *digest, const char *id);

/* ---- image_load_uv.c: archives and layouts ---- */
/* Reads which images the archive j->tmp/in has, and adds them. */
void load_list(struct job *j);
void load_start(struct job *j);
/* Sets j->parts from the index of the OCI layout or archive j->box. False: the job has failed. */
bool load_index(struct job *j);

/* ---- image_keep_uv.c ---- */
/* Adds the images in j->brought to the store and ends the job. */
void job_keep(struct job *j);

#endif
