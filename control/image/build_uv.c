/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Builds images from Dockerfiles with buildah, which runs in a sandbox and keeps a store and a cache of its own in dir/.build. Images of this
 * node that the Dockerfile names are copied there first, and pulled before if this node lacks them. The result is loaded
 * like any docker archive.
 */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/os/fs.h"
#include "base/core/sha256.h"
#include "base/spec/build_names.h"
#include "base/text/text.h"
#include "control/helpers/build/build.h"
#include "control/image/build_cache.h"
#include "control/image/images_int.h"
#include "control/image/stack_build.h"

#define BUILDAH_GRACE_MS 5000 /* after SIGTERM it unmounts and removes its containers */
#define PLAIN_NAME "Dockerfile"
#define PUSHED "pushed" /* This file is in a store that a limited build has used. */

struct build {
	struct job job;
	struct str_list args, tags, bases; /* arguments of buildah; names of the image; images to copy to buildah */
	struct str_map aliases;
	char *program, *context, *file, *netns;
	bool always, pulled;      /* pull each image, also one that is here; the last of bases was */
	const char *for_buildkit; /* see image_build_for_buildkit */
	bool renamed;             /* buildah gets a copy of the Dockerfile, PLAIN_NAME */
	char *store;
	char *limited_to;         /* It is the stack of a limited build, and NULL for other builds. */
	struct str_list approved; /* A limited build may use these images. */
};

static void next_base(struct build *b);

static void fini(struct job *j)
{
	struct build *b = CONTAINER_OF(j, struct build, job);
	strs_clear(&b->args);
	strs_clear(&b->tags);
	strs_clear(&b->bases);
	smap_clear(&b->aliases);
	free(b->program);
	free(b->context);
	free(b->file);
	free(b->netns);
	free(b->store);
	free(b->limited_to);
	strs_clear(&b->approved);
	j->im->builds--;
}

static const struct job_type build_type = { sizeof(struct build), QUEUE_NONE, .fini = fini };

/* Checks the exit of a child. False: it failed, and the build has ended. */
static bool ok(struct build *b, int code, struct buf *errout, const char *what)
{
	const char *text = code ? child_complaint(errout) : "";
	const char *run = strstr(text, "at STEP \"RUN "), *status = run ? strstr(run, "\": ") : NULL;
	struct mesh_err err = { 0 };
	if (!code)
		return true;
	if (!run && strstr(text, "could not find \"netavark\"")) /* Debian 13 only recommends it */
		(void)mesh_fail(&err, MESH_E_UNSUPPORTED,
		                "buildah needs the package netavark on this node: apt install netavark");
	else if (status && strstr(status, "exit status ")) /* as the engine says it */
		(void)mesh_fail(&err, MESH_E_INVALID, "The command '/bin/sh -c %.*s' returned a non-zero code: %d",
		                (int)(status - run) - 13, run + 13, atoi(strstr(status, "exit status ") + 12));
	else if (b->for_buildkit)
		(void)mesh_fail(
			&err, MESH_E_INVALID,
			"%s%.500s; the Dockerfile has %s, which this node's buildah may not know: `docker buildx "
			"build --load` builds it with BuildKit",
			what, text, b->for_buildkit);
	else
		(void)mesh_fail(&err, MESH_E_INVALID, "%s%s", what, text);
	job_fail(&b->job, err.code, "%s", err.msg);
	return false;
}

static void say(void *arg, const char *line)
{
	struct build *b = arg;
	int step, steps, at = 0;
	char text[2000];

	/* With several stages, a line is "[1/2] STEP 1/3: FROM ...". */
	const char *of_stage = *line == '[' ? strstr(line, "] STEP ") : NULL;
	line = of_stage ? of_stage + 2 : line;
	if (sscanf(line, "STEP %d/%d: %n", &step, &steps, &at) == 2 && at)
		snprintf(text, sizeof(text), "Step %d/%d : %s", step, steps, line + at); /* docker's format */
	else
		snprintf(text, sizeof(text), "%s", !starts_with(line, "--> Using cache") ? line : " ---> Using cache");
	job_say(&b->job, "%s", text);
}

/* Runs buildah VERB in its sandbox. The lines of its output are passed to line as they arrive. */
static void buildah(struct build *b, const char *verb, const char *const *more, size_t n, child_line line,
                    child_done done)
{
	const char *network = streq(verb, "build") ? b->netns : ""; /* The other verbs only copy archives. */
	const char *const begin[] = { BUILD_PROGRAM, b->program, b->store, b->job.tmp, network, verb };
	CLEAN_FREE const char **argv = xcalloc(ARRAY_SIZE(begin) + n + 1, sizeof(*argv));

	memcpy(argv, begin, sizeof(begin));
	memcpy(argv + ARRAY_SIZE(begin), more, n * sizeof(*more));
	job_run(&b->job, (struct child_spec){ { b->job.im->shim, argv },
	                                      .grace_ms = BUILDAH_GRACE_MS,
	                                      .on_line = line,
	                                      .on_done = done,
	                                      .arg = b });
}

/* ---- 4. load the result ---- */

static void on_loaded(void *arg, int code, const struct image *i, const struct mesh_err *err)
{
	struct build *b = arg;
	char name[512];
	for (size_t k = 0; !code && i && k < b->tags.n; k++)
		if (image_name(b->tags.v[k], name) == 0)
			image_move_tag(b->job.im, (struct image *)(uintptr_t)i, name);
	if (!code && image_index_save(b->job.im, NULL))
		code = -EIO;
	job_end(&b->job, code, i, err);
}

static void on_pushed(void *arg, int code, struct buf *, struct buf *errout)
{
	struct build *b = arg;
	if (!ok(b, code, errout, ""))
		return;
	CLEAN_FREE char *archive = xasprintf("%s/out.tar", b->job.tmp);
	images_load(b->job.im, archive, IMAGES_UPLOAD, NULL, on_loaded, b);
}

/* ---- 3. run buildah build ---- */

static void on_built(void *arg, int code, struct buf *, struct buf *errout)
{
	struct build *b = arg;
	struct buf id = { 0 };
	CLEAN_FREE char *file = xasprintf("%s/id", b->job.tmp), *archive = xasprintf("%s/out.tar", b->job.tmp);
	struct stat st;
	if (!ok(b, code, errout, ""))
		return;

	/* A step may have put links at these paths, which lead out of the sandbox when this process opens them. */
	(void)unlink(archive);
	if (!lstat(file, &st) && S_ISREG(st.st_mode))
		(void)fs_read(file, 100, &id, NULL); /* if it fails, buildah reports that the id is missing */
	const char *more[] = { "--", buf_str(&id), "docker-archive:" BUILD_WORK "/out.tar" };
	buildah(b, "push", more, ARRAY_SIZE(more), NULL, on_pushed);
	buf_fini(&id);
}

/*
 * Writes a copy of the context's .dockerignore without what docker ignores: a byte order mark, and blanks at both ends
 * of a line and after its "!". False: there is none, or it is no text.
 */
static bool write_ignore_file(const struct build *b)
{
	CLEAN_FREE char *from = xasprintf("%s/context/.dockerignore", b->job.tmp);
	CLEAN_FREE char *to = xasprintf("%s/ignore", b->job.tmp);
	char *save = NULL;
	struct buf in = { 0 }, out = { 0 };
	struct stat st;
	int rc = lstat(from, &st) || !S_ISREG(st.st_mode) ? -ENOENT : fs_read(from, 1 << 20, &in, NULL);
	if (!rc)
		rc = text_plain_bytes(&in, from, NULL);
	for (char *l = rc ? NULL : strtok_r((char *)(uintptr_t)buf_str(&in), "\r\n", &save); l;
	     l = strtok_r(NULL, "\r\n", &save)) {
		bool not= l[strspn(l, " \t")] == '!';
		l += strspn(l, " \t!");
		size_t n = strlen(l);
		while (n && isspace((unsigned char)l[n - 1]))
			n--;
		buf_printf(&out, "%s%.*s\n", not? "!" : "", (int)n, l);
	}
	if (!rc)
		rc = fs_write(to, buf_str(&out), out.len, 0600, FS_CACHED, NULL);
	buf_fini(&in);
	buf_fini(&out);
	return !rc;
}

static void build(struct build *b)
{
	const char *context = BUILD_WORK "/context", *id = BUILD_WORK "/id";
	const char *ignore = write_ignore_file(b) ? BUILD_WORK "/ignore" : NULL;
	CLEAN_FREE char *file = b->renamed ? xstrdup(BUILD_WORK "/" PLAIN_NAME) : xasprintf("%s/%s", context, b->file);
	/* The capabilities of docker's containers that buildah does not give by itself. Raw packets would pass the routes that close subnets. */
	bool is_closed = starts_with(b->netns, BUILD_OWN_NETWORK);
	const char *const last[] = { "--isolation",
		                     "chroot",
		                     "--format",
		                     "docker",
		                     "--cap-add",
		                     "CAP_AUDIT_WRITE,CAP_MKNOD",
		                     is_closed ? "--cap-drop" : "--cap-add",
		                     "CAP_NET_RAW",
		                     "--iidfile",
		                     id,
		                     "-f",
		                     file,
		                     ignore ? "--ignorefile" : context,
		                     ignore,
		                     context };
	for (size_t i = 0; i < ARRAY_SIZE(last) - (ignore ? 0 : 2); i++)
		strs_add(&b->args, last[i]);
	buildah(b, "build", (const char *const *)b->args.v, b->args.n, say, on_built);
}

/* ---- 2. copy images that the Dockerfile names ---- */

/* Path of the file with the id of the image that buildah's store has under this name. */
static char *marker(const struct build *b, const char *name)
{
	char digest[72];
	sha256_text(name, strlen(name), digest);
	return xasprintf("%s/%s", b->store, digest + 7);
}

static bool has(const struct build *b, const char *name, const struct image *i)
{
	CLEAN_FREE char *path = marker(b, name);
	CLEAN_BUF struct buf id = { 0 };
	return fs_read(path, 100, &id, NULL) == 0 && streq(buf_str(&id), i->id);
}

static void base_done(struct build *b)
{
	free(b->bases.v[--b->bases.n]);
	b->pulled = false;
}

static void on_copied(void *arg, int code, struct buf *, struct buf *errout)
{
	struct build *b = arg;
	const struct image *i = images_find(b->job.im, b->bases.v[b->bases.n - 1]);
	if (!ok(b, code, errout, ""))
		return;
	CLEAN_FREE char *path = marker(b, b->bases.v[b->bases.n - 1]);
	/* If the write fails, the next build copies the image again. */
	if (i)
		(void)fs_write(path, i->id, strlen(i->id), 0600, FS_CACHED, NULL);
	base_done(b);
	next_base(b);
}

static void on_saved(void *arg, int code, struct buf *, struct buf *errout)
{
	struct build *b = arg;
	if (!ok(b, code, errout, ""))
		return;
	const char *more[] = { "docker-archive:" BUILD_WORK "/base.tar" };
	buildah(b, "pull", more, 1, NULL, on_copied);
}

/* Returns the value of an argument for buildah, or NULL. */
static const char *option(const struct build *b, const char *name)
{
	for (size_t i = 0; i + 1 < b->args.n; i++)
		if (streq(b->args.v[i], name))
			return b->args.v[i + 1];
	return NULL;
}

/* The digest in such a name may be the id of any image of the cluster, whatever the repository is. */
static bool has_unapproved_digest(const struct build *b, const char *name)
{
	return b->limited_to && strchr(name, '@') && !strs_has(&b->approved, name);
}

static bool is_unapproved_id(const struct build *b, const char *name, const struct image *i)
{
	return i && has_unapproved_digest(b, name) && streq(strchr(name, '@') + 1, i->id);
}

static void on_base(void *arg, int code, const struct image *, const struct mesh_err *err)
{
	struct build *b = arg;
	/* A build that ends at one of the stages may not need the images of later ones. */
	bool may_lack = option(b, "--target") && !has_unapproved_digest(b, b->bases.v[b->bases.n - 1]);
	if (code && (b->job.im->closing || b->job.abandoned || !may_lack))
		job_end(&b->job, code, NULL, err);
	else
		next_base(b);
}

static void on_pulling(void *arg, const struct images_line *line)
{
	job_say(arg, "%s", line->text);
}

static void pull_base(struct build *b, const char *ref)
{
	char *auth = image_auth_of(b->job.auth, ref);
	b->pulled = true;
	bool only_registry = b->always || has_unapproved_digest(b, ref);
	images_pull(b->job.im, ref, option(b, "--platform"), auth, only_registry, on_pulling, on_base, b);
	free_secret(auth);
}

static void next_base(struct build *b)
{
	for (; b->bases.n; base_done(b)) {
		const struct image *i = images_find(b->job.im, b->bases.v[b->bases.n - 1]);
		CLEAN_FREE char *to = xasprintf("%s/base.tar", b->job.tmp);
		struct str_list args = { 0 }, ref = { &b->bases.v[b->bases.n - 1], 1 };
		if ((!i || b->always) && !b->pulled) {
			pull_base(b, b->bases.v[b->bases.n - 1]);
			return;
		}
		if (!i || is_unapproved_id(b, ref.v[0], i) || has(b, b->bases.v[b->bases.n - 1], i))
			continue;
		int rc = images_save_args(b->job.im, &ref, to, &args, NULL);
		if (!rc)
			job_run_list(&b->job, b->job.im->shim, &args, NULL, on_saved);
		strs_clear(&args);
		if (!rc)
			return;
	}
	build(b);
}

/* ---- 1. unpack the context ---- */

/* buildah would pass a Dockerfile.in through the C preprocessor, which drops what looks like a comment of C. */
static int avoid_cpp(struct build *b, const char *path, struct buf *text, struct mesh_err *err)
{
	static const char *const ignore_files[] = { ".dockerignore", ".containerignore" };
	const char *suffix = strrchr(b->file, '.');
	if (!streq(suffix, ".in"))
		return 0;

	const char *directive = image_build_cpp_directive(buf_str(text));
	if (directive)
		return mesh_fail(
			err, MESH_E_INVALID,
			"%.200s has a line that begins with \"%s\", but is not preprocessed: build the output of "
			"cpp, or put a space after the # of a comment",
			b->file, directive);

	CLEAN_FREE char *copy = xasprintf("%s/" PLAIN_NAME, b->job.tmp);
	for (size_t i = 0; i < ARRAY_SIZE(ignore_files); i++) {
		CLEAN_FREE char *from = xasprintf("%s%s", path, ignore_files[i]);
		CLEAN_FREE char *to = xasprintf("%s%s", copy, ignore_files[i]);
		if (link(from, to) && errno != ENOENT)
			return mesh_fail(err, -errno, "%.200s%s", b->file, ignore_files[i]);
	}
	b->renamed = true;
	return fs_write(copy, buf_str(text), text->len, 0600, FS_CACHED, err);
}

static int check_bases(const struct build *b, struct mesh_err *err)
{
	for (size_t i = 0; b->limited_to && i < b->bases.n; i++) {
		const char *name = b->bases.v[i];
		bool is_known =
			build_name_may_use(b->limited_to, (const char *const *)b->approved.v, b->approved.n, name);
		if (!is_known || is_unapproved_id(b, name, images_find(b->job.im, name)))
			return mesh_fail(err, MESH_E_FORBIDDEN, "only an administrator may begin to build on %.200s",
			                 name);
	}
	return 0;
}

static void on_unpacked(void *arg, int code, struct buf *, struct buf *errout)
{
	struct build *b = arg;
	struct buf text = { 0 };
	CLEAN_FREE char *path = xasprintf("%s/context/%s", b->job.tmp, b->file);
	(void)unlink(b->context);
	if (!ok(b, code, errout, "the context cannot be read: "))
		return;
	/* A link in the context may lead out of it. */
	CLEAN_FREE char *context = xasprintf("%s/context", b->job.tmp), *root = realpath(context, NULL),
			*real = realpath(path, NULL);
	size_t n = root ? strlen(root) : 0;
	struct mesh_err err = { 0 };
	int rc = 0;
	if (real && root && (strncmp(real, root, n) || real[n] != '/'))
		rc = mesh_fail(&err, MESH_E_INVALID, "forbidden path outside the build context: %s", b->file);
	else if (!real || fs_read(real, 1 << 20, &text, NULL))
		rc = mesh_fail(&err, MESH_E_INVALID, "Cannot locate specified Dockerfile: %s", b->file);
	else
		rc = avoid_cpp(b, real, &text, &err);
	if (!rc) {
		image_build_bases(buf_str(&text), &b->aliases, &b->args, &b->bases);
		rc = check_bases(b, &err);
	}
	if (rc) {
		buf_fini(&text);
		job_end(&b->job, rc, NULL, &err);
		return;
	}
	for (size_t i = 0; i < b->bases.n; i++)
		job_say_as(&b->job, (struct images_line){ IMAGES_LINE_BASE }, "%s", b->bases.v[i]);
	b->for_buildkit = image_build_for_buildkit(buf_str(&text));
	if (image_build_binds(buf_str(&text)) && !strs_has(&b->args, "--no-cache")) {
		job_say(&b->job, "Building without the cache, which does not see changes behind RUN --mount=type=bind");
		strs_add(&b->args, "--no-cache");
	}
	buf_fini(&text);
	next_base(b);
}

static void on_probed(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct build *b = arg;
	CLEAN_FREE char *to = xasprintf("%s/context", b->job.tmp);
	const char *argv[] = { "mesh-layer", "extract", b->context, to, NULL };
	b->program = xstrndup(buf_str(out), strcspn(buf_str(out), "\n"));
	if (code)
		(void)unlink(b->context);
	if (code == 127)
		job_fail(&b->job, MESH_E_UNSUPPORTED,
		         "building images needs the package buildah on this node: apt install buildah");
	else if (ok(b, code, errout, ""))
		job_run_shim(&b->job, argv, on_unpacked, b);
}

static char *network_of(const struct images_build *spec, const struct stack_build *stack)
{
	struct buf text = { 0 };
	if (!stack || !stack->own_network)
		return xstrdup(spec->netns ?: BUILD_HOST_NETWORK);

	buf_puts(&text, BUILD_OWN_NETWORK);
	for (size_t i = 0; i < stack->closed.n; i++)
		buf_printf(&text, "%s,", stack->closed.v[i]);
	return buf_take_str(&text);
}

/* A step can write to its store. So an approved commit, whose services may have privileges, takes none that a push has had. */
static int open_stack_store(struct build *b, const char *cache, const struct stack_build *stack, struct mesh_err *err)
{
	char digest[72];
	sha256_text(stack->stack, strlen(stack->stack), digest);
	b->store = xasprintf("%s/stack-%s", cache, digest + strlen("sha256:"));

	CLEAN_FREE char *pushed = xasprintf("%s/" PUSHED, b->store);
	if (!stack->limited && !access(pushed, F_OK))
		image_discard(b->job.im, b->store);
	if (!stack->limited && !access(pushed, F_OK))
		return mesh_fail(err, -EBUSY, "the stack's build cache is being removed: try again");

	int rc = fs_make_dirs(b->store, 0700, err);
	if (rc || !stack->limited)
		return rc;

	b->limited_to = xstrdup(stack->stack);
	strs_add_all(&b->approved, &stack->bases);
	return fs_write(pushed, "", 0, 0600, FS_SYNC, err);
}

void images_build(struct images *im, const struct images_build *spec, images_progress progress, images_cb cb, void *arg)
{
	images_build_for_stack(im, spec, NULL, progress, cb, arg);
}

void images_build_for_stack(struct images *im, const struct images_build *spec, const struct stack_build *stack,
                            images_progress progress, images_cb cb, void *arg)
{
	(void)images_cache_collect(im, 0, im->filling);

	struct build *b = job_new(im, &build_type, progress, cb, arg);
	vec_push(&im->running, &b->job);
	im->builds++;
	b->context = xstrdup(spec->context);
	b->file = xstrdup(spec->file);
	b->netns = network_of(spec, stack);
	b->job.auth = spec->auth ? xstrdup(spec->auth) : NULL;
	b->always = spec->pull;
	strs_add_all(&b->args, &spec->args);
	strs_add_all(&b->tags, &spec->tags);
	smap_set_all(&b->aliases, &spec->aliases);
	b->job.tmp = xasprintf("%s/.tmp-build-%u", im->dir, ++im->discards);
	CLEAN_FREE char *to = xasprintf("%s/context", b->job.tmp), *store = xasprintf("%s/.build", im->dir);
	(void)fs_make_dirs(to, 0700, NULL); /* if it fails, mesh-layer reports the error */
	(void)fs_make_dirs(store, 0700, NULL);
	(void)utimensat(AT_FDCWD, store, NULL, 0); /* for images_cache_idle_since */

	struct mesh_err err = { 0 };
	if (!stack) {
		b->store = TAKE(store);
	} else if (open_stack_store(b, store, stack, &err)) {
		(void)unlink(b->context);
		job_end(&b->job, err.code, NULL, &err);
		return;
	}

	/* Without buildah nothing is worth pulling. */
	const char *argv[] = { "sh", "-c", "command -v buildah || exit 127", NULL };
	job_run(&b->job, (struct child_spec){ { .argv = argv }, .on_done = on_probed, .arg = b });
}
