/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    this node's images: pulls them from registries, loads them from docker archives, OCI archives
 *          and OCI layouts, makes, saves, pushes and removes them. Images that have a layer in common share its files.
 * Files:   dir/<config digest>/config.json: the image's configuration, unchanged.
 *          dir/layers/NUMBER: the files of one layer.
 *          dir/layers/NUMBER.recipe: what else is needed to write the layer's archive again (layer/recipe.h).
 *          dir/index: the names of images and the numbers of layers.
 *          Files are synced before the index names them. images_open deletes what a crash left.
 *          dir/<config digest>/manifests/<digest>: the documents of its registry that lead from a name's digest to the
 *          configuration. They prove to another node that it got the image it asked for.
 *          dir/layers/NUMBER.implied, dir/<config digest>/parents: directories that a layer has no entry for (parents.h).
 * Upgrade: an earlier release unpacked all layers of an image into dir/<config digest>/rootfs. Such images stay as they
 *          are.
 * Names:   as in Docker: "nginx" means docker.io/library/nginx:latest, and is shown as "nginx:latest".
 * Loop:    libuv. Slow work runs in child processes or on a thread; callbacks run on the loop's thread.
 */
#pragma once

#include <uv.h>

#include "base/core/id.h"
#include "base/core/schema.h"
#include "control/distribution/config.h"
#include "control/distribution/ref.h"
#include "control/image/collect.h"

struct images;

struct image {
	char id[72];             /* "sha256:<hex>": digest of the raw image config, as docker shows it */
	struct str_list tags;    /* "nginx:latest" */
	struct str_list digests; /* "nginx@sha256:..." manifest digest in its registry */
	int64_t size_bytes;
	bool removed;      /* images_find does not find it; its files stay until no container uses it */
	bool from_node;    /* the last pull got it from another node; not stored */
	bool fetched;      /* the node got it by itself, and no user has loaded, pulled or tagged it here since */
	node_id origin;    /* if it was fetched from another node: the one on which a user loaded, built or pulled it */
	int64_t needed_at; /* when it was fetched, or a service last named it; 0: not since a user brought it */
	int64_t needed_saved; /* needed_at in the index on disk */
	char *spare_of; /* the name under which a worker has it; a second copy must not take that name. NULL: none */
	struct image_config config;
	char *lower;  /* its layers' directories, for overlay_mount (shared/overlay.h) */
	char *rootfs; /* what image_rootfs returns; NULL: not mounted yet */
	int view;     /* descriptor of the mount at rootfs; -1: none */
};
/*
 * Returns a directory that shows the files of all layers as one tree. It is mounted at the first call and valid as long
 * as i. NULL: it cannot be mounted, and err says why.
 */
const char *image_rootfs(const struct image *i, struct mesh_err *err);

/* shim: path of the program mesh-shim, which unpacks layers. */
[[nodiscard]] int images_open(uv_loop_t *loop, const char *dir, const char *shim, struct images **out,
                              struct mesh_err *err);
/*
 * Kills the children of all jobs. Pulls, loads and other requests fail with MESH_E_CLOSED, and no new one
 * starts. images_close does this too.
 */
void images_cancel(struct images *im);
void images_close(struct images *im, void (*cb)(void *arg), void *arg);

/*
 * Tells the store which containers use the image id: none, only ended ones, or a running one. container: the id of one
 * of them.
 */
enum image_use { IMAGE_UNUSED, IMAGE_OF_ENDED, IMAGE_RUNS };
typedef enum image_use (*images_use_fn)(void *arg, const char *id, char container[65]);
void images_set_use(struct images *im, images_use_fn use, void *arg);

/*
 * ref: name, name@digest, id, or unique prefix of an id. NULL: not found. The image is borrowed until the store
 * changes.
 */
const struct image *images_find(struct images *im, const char *ref);
/* id: complete. Also finds a removed image that still has its files. */
const struct image *images_kept(struct images *im, const char *id);
/* Returns the number of images in *out, newest first; borrowed. */
size_t images_list(struct images *im, const struct image *const **out);
/* Size of the files of these images, where layers that several have count once. */
int64_t images_bytes(const struct images *im, const struct image *const *v, size_t n);
/* Size of those layers of i that other images have, too. */
int64_t images_shared_bytes(const struct images *im, const struct image *i);

typedef void (*images_cb)(void *arg, int code, const struct image *image, const struct mesh_err *err);

enum images_line_kind {
	IMAGES_LINE_STEP,
	IMAGES_LINE_BASE,       /* The line is the name of an image that a build begins with. */
	IMAGES_LINE_LOADED,     /* The line names an image that a load has added. */
	IMAGES_LINE_REPOSITORY, /* The line names the repository of a push. */
	IMAGES_LINE_PUSHED,     /* The line ends a push, and has tag, digest and size. */
};
struct images_line {
	enum images_line_kind kind;
	const char *text; /* This is for the user: "Loading layer 3/5". */
	const char *tag, *digest;
	long long size;
};
/* A progress callback may be NULL. It borrows the line. */
typedef void (*images_progress)(void *arg, const struct images_line *line);
/*
 * Pulls ref. policy_always false: if the image is here, succeeds without asking the registry.
 * platform: as image_platform_parse takes it, or NULL for this machine's. auth: X-Registry-Auth (base64 JSON) or NULL.
 * Errors have docker's text: "No such image: nosuch:9", "unauthorized: authentication required", ...
 * Concurrent calls for one ref, platform and auth share one pull.
 */
void images_pull(struct images *im, const char *ref, const char *platform, const char *auth, bool policy_always,
                 images_progress progress, images_cb cb, void *arg);
/*
 * The caller that gave arg to a pull, push, load, make, build or login does not wait any more. If no one else does, the job is
 * stopped, and adds no image and no name. cb still comes, possibly before this returns.
 */
void images_abandon(struct images *im, void *arg);
#define IMAGES_MIRRORS_MAX 8
/* URLs of mirrors of Docker Hub, which are asked in their order before it. They are borrowed until images_close. */
void images_set_mirrors(struct images *im, const struct str_list *urls);
/* Never NULL. */
const struct str_list *images_mirrors(const struct images *im);
/* Appends the registries that the owner has named as insecure. */
void images_insecure_registries(struct str_list *out);
/*
 * The digest that i has in the repository of ref, borrowed. NULL: it was neither pulled from there nor pushed there, as
 * an image that was loaded or built.
 */
const char *image_registry_digest(const struct image *i, const char *ref);
/* Is ref a tag of i, which came from the repository of that tag? Then the registry may have another image by now. */
bool image_tag_may_move(const struct image *i, const char *ref);
/*
 * Asks the registry which image the tag ref names now, pulls that if it is not here, and moves the tag. The question
 * waits for no other job and has a short limit; concurrent calls with the same credentials share it. cb may be NULL,
 * and may be called before this returns.
 */
void images_refresh(struct images *im, const char *ref, const char *auth, images_cb cb, void *arg);
/*
 * path: a docker archive or OCI archive, plain or compressed by gzip, bzip2, xz or zstd, or a directory with an OCI
 * layout. Adds all its images or none.
 */
enum images_origin {
	IMAGES_FILE,   /* path stays, and messages may show it */
	IMAGES_UPLOAD, /* a temporary file, which is deleted once read; messages do not show its name */
	IMAGES_LENT,   /* a descriptor in /proc, which stays open until cb is called; messages do not show its name */
};
void images_load(struct images *im, const char *path, enum images_origin origin, images_progress progress, images_cb cb,
                 void *arg);

/* An image to make on this node: the layers of its parent and one more. */
struct images_new {
	const char *parent;     /* name or id; NULL: the new layer is the only one */
	const char *upper;      /* upper directory of an overlay, whose changes become the new layer */
	struct str_list mounts; /* targets of the mounts over it: empty files there are no changes */
	const char *archive;    /* if upper is NULL: tar archive of the new layer, plain or compressed */
	const char *config;     /* JSON: the object "config" of the new image's configuration */
	const char *author, *comment, *created_by;
	const char *name;     /* NULL: the image gets no name */
	const char *platform; /* as image_platform_parse takes it; NULL: the parent's, or this machine's */
};
void images_make(struct images *im, const struct images_new *n, images_cb cb, void *arg);
/* A step in the history of an image. bytes: size of the layer that it made; 0: it made none. */
struct image_step {
	int64_t created, bytes;
	char *created_by, *comment;
};
struct image_steps {
	struct image_step *v;
	size_t n;
};
/* Reads the history in the image's configuration, oldest step first. */
void images_history(struct images *im, const struct image *i, struct image_steps *out);
void image_steps_clear(struct image_steps *s);
/* Was i made from the image from? Its layers and its history begin with those of from: a build records no parent. */
bool images_descends(struct images *im, const struct image *i, const struct image *from);
/* An image to build from a Dockerfile, with buildah. */
struct images_build {
	const char *context;  /* tar archive, plain or compressed; images_build deletes it */
	const char *file;     /* path of the Dockerfile in context */
	struct str_list args; /* further arguments of buildah build */
	struct str_list tags;
	struct str_map aliases; /* the name of a base image -> the name of the image to take in its place */
	const char *
		netns; /* network namespace of its RUN steps, a path; NULL: the machine's; "": one with loopback only */
	const char *auth; /* X-Registry-Config: credentials of registries; may be NULL */
	bool pull;        /* ask the registry also for images that are here */
};
void images_build(struct images *im, const struct images_build *spec, images_progress progress, images_cb cb,
                  void *arg);
/* Pushes an image to the registry that its name refers to. */
void images_push(struct images *im, const char *ref, const char *auth, images_progress progress, images_cb cb,
                 void *arg);
/*
 * Appends to args the command "mesh-layer save" (helpers/layer/layer.h) that writes the images refs as a docker archive. to: a
 * file, or "-" for standard output.
 */
[[nodiscard]] int images_save_args(struct images *im, const struct str_list *refs, const char *to,
                                   struct str_list *args, struct mesh_err *err);

/* ---- images of other nodes ---- */

/*
 * A request to fetch an image from another node, if one has it. Write an archive of it to the empty file fd, without the
 * layers in have; then call done, but not from inside fetch. code 0: the archive is complete. id: the image's, if the swarm
 * vouches for it; NULL: the digest in ref decides. Call progress with the name of each node that is tried.
 */
struct images_fetch {
	const char *ref;
	struct str_list have;
	int fd;
	char digest[72]; /* set it with an id: the image's in the repository of ref, as a manager knows it; "": none */
	node_id origin;  /* set it, if known: as in struct image */
	void (*progress)(struct images_fetch *f, const char *node);
	void (*done)(struct images_fetch *f, int code, const char *id, const struct mesh_err *err);
};
typedef void (*images_fetch_fn)(void *arg, struct images_fetch *f);
/* Images that a task needs are fetched so; if that fails, and for all other pulls, from the registry. */
void images_set_source(struct images *im, images_fetch_fn fetch, void *arg);
/* Id of the image that another node may get for ref, borrowed. NULL: none, or nothing would prove that it is ref. */
const char *images_shareable(struct images *im, const char *ref);
/* Is ref being pulled from its registry? */
bool images_pulling(const struct images *im, const char *ref);
/*
 * Fetches a second copy of ref from another node, never from a registry. Does nothing if it is here or on its way.
 * id: only a worker says that ref is this image, so the copy gets no name; else NULL.
 */
void images_fetch_spare(struct images *im, const char *ref, const char *id);
/* As images_find, but also finds such a copy. */
const struct image *images_find_spare(struct images *im, const char *ref);
/* Is ref on its way from anywhere? error: why images_fetch_spare has failed lately, borrowed; else NULL. */
bool images_fetching(struct images *im, const char *ref, const char **error);
/* What another node wants of an image. */
struct images_share {
	const char *ref;
	struct str_list have; /* layers that it has */
	bool packed;          /* compressed (packed.h) */
};
/*
 * As images_save_args to standard output, but without names and without the layers in have. All nodes give the same
 * bytes, before they are compressed.
 */
[[nodiscard]] int images_share_args(struct images *im, const struct images_share *want, struct str_list *args,
                                    struct mesh_err *err);

/*
 * Removes a name of an image, and the image with its last name. If ref is an id, removes the image with all names.
 * MESH_E_CONFLICT: containers use the image, or ref is the id of an image with several names. With force, only a
 * running container keeps the image. Call images_settle afterwards.
 */
struct images_gone {
	struct str_list untagged, deleted; /* names that were removed; ids of images that were */
	int64_t bytes;
};
[[nodiscard]] int images_remove(struct images *im, const char *ref, bool force, struct images_gone *out,
                                struct mesh_err *err);
/* Removes an image with all its names, unless a container uses it (false). */
bool images_remove_unused(struct images *im, const char *id, struct images_gone *out);
/* Records that services need these images now. Those that are not here are skipped. */
void images_note_needed(struct images *im, const struct str_list *refs);
/* Lists the images that no container uses and that refs (nullable) does not name. The caller frees the array. */
size_t images_unneeded(struct images *im, const struct str_list *refs, const struct image ***out);
/* im NULL: without the bytes, which take long to count. The result borrows from i. */
struct image_facts images_facts(const struct images *im, const struct image *i);
/* Deletes the files of removed images that no container uses, and writes the index. */
[[nodiscard]] int images_settle(struct images *im, struct mesh_err *err);
/* Call it when a container was deleted: its image may be a removed one, whose files can go now. */
void images_release(struct images *im);
void images_gone_clear(struct images_gone *g);
[[nodiscard]] int images_tag(struct images *im, const char *ref, const char *new_ref, struct mesh_err *err);
/* What a registry has under a name. Asking for it pulls nothing. */
struct image_remote {
	char digest[72];
	char media_type[96];
	int64_t size;
	struct {
		struct md_platform *v;
		size_t n;
	} platforms;
};
typedef void (*images_inspect_cb)(void *arg, int code, const struct image_remote *r, const struct mesh_err *err);
void images_inspect_remote(struct images *im, const char *ref, const char *auth, images_inspect_cb cb, void *arg);

/*
 * Tries credentials (the JSON of X-Registry-Auth) at a registry. If it takes them, accepted gets the identity token that
 * it gave, or "". cb comes last in any case, without an image.
 */
void images_login(struct images *im, const char *host, const char *json, images_progress accepted, images_cb cb,
                  void *arg);
