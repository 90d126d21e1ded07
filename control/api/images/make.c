/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Answers docker commit, import, save and push. */

#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/agent/files.h"
#include "control/agent/task/events.h"
#include "control/agent/task/pause.h"
#include "control/api/common/body.h"
#include "control/api/engine/containers.h"
#include "control/api/http/json_values.h"
#include "control/api/images/images.h"

/* ---- commit and import ------------------------------------------------------------------------ */

struct making {
	struct req *r;
	char id[65]; /* the container that is paused until the image is made; "": none */
	char of[65]; /* the container that is committed; "": the image is imported */
};

static void on_thawed(void *arg, int code, const struct mesh_err *err)
{
	(void)arg, (void)code, (void)err; /* a container that has ended need not go on */
}

static void emit_made(const struct making *m, const struct image *i)
{
	struct api *a = m->r->api;
	struct str_map more = { 0 };
	if (*m->of) {
		smap_set(&more, "comment", i->config.comment ? i->config.comment : "");
		smap_set(&more, "imageID", i->id);
		smap_set(&more, "imageRef", i->tags.n ? i->tags.v[0] : "");
		agent_container_event(api_agent(a), m->of, "commit", &more);
		smap_clear(&more);
	}
	image_event(a, *m->of ? "create" : "import", i->id, i->id);
	for (size_t k = 0; k < i->tags.n; k++)
		image_event(a, "tag", i->id, i->tags.v[k]);
}

static void on_made(void *arg, int code, const struct image *i, const struct mesh_err *err)
{
	CLEAN_FREE struct making *m = arg;
	if (m->id[0] && m->r->api)
		agent_pause_container(api_agent(m->r->api), m->id, false, on_thawed, NULL);
	if (req_goes_on(m->r, code, err)) {
		emit_made(m, i);
		struct jw w = jw_begin('{');
		jw_kstr(&w, *m->of ? "Id" : "status", i->id);
		req_reply_close(m->r, *m->of ? 201 : 200, &w);
	}
	req_unref(m->r);
}

static void on_client_gone(void *arg)
{
	images_abandon(api_images(((struct making *)arg)->r->api), arg);
}

/* Applies the lines of a Dockerfile in the query's "changes". */
static int apply_changes(struct req *r, json_t *config, struct mesh_err *err)
{
	CLEAN_STRS struct str_list lines = { 0 };
	int rc = 0;
	req_query_all(r, "changes", &lines);
	for (size_t i = 0; i < lines.n && !rc; i++) {
		char *save = NULL;
		for (char *l = strtok_r(lines.v[i], "\n", &save); l && !rc; l = strtok_r(NULL, "\n", &save))
			rc = image_config_change(config, l, err);
	}
	return rc;
}

/* Joins "repo" and "tag" of the query. *out NULL: the image gets no name. */
static int take_name(struct req *r, char **out, struct mesh_err *err)
{
	const char *repo = req_query(r, "repo"), *tag = req_query(r, "tag");
	char normal[512];
	*out = repo && *repo ? xasprintf("%s%s%s", repo, tag && *tag ? ":" : "", tag ? tag : "") : NULL;
	return *out ? image_ref_normalize(*out, normal, err) : 0;
}

struct commit {
	struct making *m;
	char *config, *name;
};

static void commit(struct commit *c, struct mesh_err *err)
{
	struct req *r = c->m->r;
	const char *comment = req_query(r, "comment"), *author = req_query(r, "author");
	struct images_new n = { .config = c->config, .comment = comment, .author = author, .name = c->name };
	struct agent_container found;
	bool live = req_live(r); /* the client may have left while the container was paused */
	int rc = live && req_container(r, &found) ? 0 : -1;
	req_watch(r, on_client_gone, c->m);
	if (!live) {
		on_made(c->m, MESH_E_CLOSED, NULL, err);
	} else if (!rc && agent_container_commit(api_agent(r->api), found.id, &n, on_made, c->m, err)) {
		on_made(c->m, err->code, NULL, err);
	} else if (rc) {
		req_unref(r);
		free(c->m);
	}
	free(c->config);
	free(c->name);
	free(c);
}

static void on_paused(void *arg, int code, const struct mesh_err *)
{
	struct commit *c = arg;
	struct mesh_err e = { 0 };
	if (code)
		c->m->id[0] = '\0'; /* it has ended, or a user paused it: on_made must not resume it */
	commit(c, &e);
}

void api_commit(struct req *r)
{
	const char *container = req_query(r, "container"), *pause = req_query(r, "pause");
	struct agent_container found;
	struct mesh_err err = { 0 };
	r->arg[0] = xstrdup(container ? container : "");
	if (!need_images(r) || !req_container(r, &found))
		return;
	JSON_CLEAN given = NULL; /* clients send null for none */
	if (r->body.len &&
	    (api_check_json_values(&r->body, &err) ||
	     gojson_read((char *)r->body.data, r->body.len, GO_OF(GO_STRUCT, body_commit), &given, &err))) {
		req_fail(r, mesh_wrap(&err, MESH_E_INVALID, "invalid JSON"), &err);
		return;
	}
	const struct image *im = images_kept(api_images(r->api), found.image_id);
	struct jw w = jw_begin('{');
	view_container_config(&w, r->api, &found, im ? &im->config : NULL);
	jw_close(&w, '}');
	json_t *all = json_loadb((char *)w.b.data, w.b.len, 0, NULL), *config = json_object_get(all, "Config");
	buf_fini(&w.b);
	json_object_del(config, "Image");
	image_config_merge(config, given);
	struct commit *c = XNEW(struct commit);
	int rc = apply_changes(r, config, &err);
	if (!rc)
		rc = take_name(r, &c->name, &err);
	c->config = json_dumps(config, JSON_COMPACT);
	json_decref(all);
	if (rc) {
		req_fail(r, rc, &err);
		free(c->config);
		free(c->name);
		free(c);
		return;
	}
	c->m = XNEW(struct making);
	c->m->r = req_ref(r);
	memcpy(c->m->of, found.id, sizeof(c->m->of));
	if (found.pid <= 0 || found.paused || (pause && !req_flag(r, "pause"))) {
		commit(c, &err);
		return;
	}
	memcpy(c->m->id, found.id, sizeof(c->m->id));
	agent_pause_container(api_agent(r->api), found.id, true, on_paused, c);
}

static int check_platform(const char *platform, struct mesh_err *err)
{
	char parts[3][32];
	int rc = platform && *platform ? image_platform_parse(platform, parts, err) : 0;
	if (!rc && platform && *platform && !streq(parts[0], "linux"))
		return mesh_fail(err, MESH_E_INVALID, "operating system is not supported: %.60s", parts[0]);
	return rc;
}

void api_image_import(struct req *r)
{
	const char *platform = req_query(r, "platform");
	const char *src = req_query(r, "fromSrc"), *message = req_query(r, "message");
	struct mesh_err err = { 0 };
	json_t *config = json_object();
	char *name = NULL, *text = NULL;
	int rc = streq(src, "-")
	                 ? 0
	                 : mesh_fail(&err, MESH_E_UNSUPPORTED,
	                             "importing from an address is not supported: curl %.200s | docker import -", src);
	if (!rc && r->upload_error)
		rc = mesh_fail(&err, -r->upload_error, "cannot keep the archive");
	if (!rc)
		rc = check_platform(platform, &err);
	if (!rc)
		rc = apply_changes(r, config, &err);
	if (!rc)
		rc = take_name(r, &name, &err);
	text = json_dumps(config, JSON_COMPACT);
	json_decref(config);
	if (rc) {
		req_fail(r, rc, &err);
	} else if (need_images(r)) {
		/* An empty request is an empty archive, which gives an image without files. */
		struct images_new n = { .archive = r->upload_path ? r->upload_path : "/dev/null",
			                .config = text,
			                .comment = message && *message ? message : "Imported from -",
			                .name = name,
			                .platform = platform && *platform ? platform : NULL };
		struct making *m = XNEW(struct making);
		m->r = req_ref(r);
		req_watch(r, on_client_gone, m);
		images_make(api_images(r->api), &n, on_made, m);
	}
	free(text);
	free(name);
}

/* ---- save ------------------------------------------------------------------------------------- */

struct saving {
	struct req *r;
	struct agent_files *files;
	struct stream *stream;
};

static void saving_free(struct saving *s)
{
	if (s->files || s->stream)
		return;
	req_unref(s->r);
	free(s);
}

static void on_stream_drained(void *arg)
{
	struct saving *s = arg;
	if (s->files)
		agent_files_resume(s->files);
}

static void on_stream_closed(void *arg)
{
	struct saving *s = arg;
	s->stream = NULL;
	if (s->files)
		agent_files_close(TAKE(s->files));
	saving_free(s);
}

static void on_head(void *arg, const struct agent_files_head *)
{
	static const struct stream_ops ops = { on_stream_drained, on_stream_closed };
	struct saving *s = arg;
	if (req_live(s->r))
		s->stream = req_stream(s->r, 200, "application/x-tar", &ops, s);
}

static bool on_data(void *arg, const uint8_t *p, size_t n)
{
	struct saving *s = arg;
	return !s->stream || stream_write(s->stream, p, n);
}

static void on_end(void *arg, int code, const struct mesh_err *err)
{
	struct saving *s = arg;
	s->files = NULL;
	if (s->stream) {
		if (code)
			stream_fail(s->stream);
		else
			stream_end(s->stream);
		return; /* on_stream_closed frees s */
	}
	if (req_live(s->r))
		req_fail(s->r, code ? code : MESH_E_RUNTIME, err);
	saving_free(s);
}

/* repo: without a tag, as images' tags have it. */
static void find_tags(struct images *images, const char *repo, struct str_list *out)
{
	const struct image *const *all;
	size_t n = images_list(images, &all), len = strlen(repo);
	for (size_t i = 0; i < n; i++)
		for (size_t k = 0; k < all[i]->tags.n; k++) {
			const char *tag = all[i]->tags.v[k];
			if (!strncmp(tag, repo, len) && tag[len] == ':' && !strchr(tag + len, '/'))
				strs_add(out, tag);
		}
}

/* A repository without a tag stands for all of its tags. */
static void add_saved(struct images *images, const char *ref, struct str_list *out)
{
	char name[512];
	size_t before = out->n;
	image_ref_familiar(ref, name);
	find_tags(images, name, out);
	if (out->n == before)
		strs_add(out, ref);
}

static void emit_saved(struct api *a, const struct str_list *refs)
{
	CLEAN_STRS struct str_list said = { 0 };
	for (size_t k = 0; k < refs->n; k++) {
		const struct image *i = images_find(api_images(a), refs->v[k]);
		if (i && !strs_has(&said, i->id)) {
			strs_add(&said, i->id);
			image_event(a, "save", i->id, i->id);
		}
	}
}

void api_image_save(struct req *r)
{
	static const struct agent_files_ops ops = { on_head, on_data, NULL, on_end };
	struct str_list names = { 0 }, refs = { 0 };
	struct mesh_err err = { 0 };
	if (!need_images(r))
		return;
	if (r->arg[0])
		strs_add(&names, r->arg[0]);
	else
		req_query_all(r, "names", &names);
	for (size_t i = 0; i < names.n; i++)
		add_saved(api_images(r->api), names.v[i], &refs);
	strs_clear(&names);
	struct saving *s = XNEW(struct saving);
	s->r = req_ref(r);
	int rc = refs.n ? agent_images_open(api_agent(r->api), &refs, &ops, s, &s->files, &err)
	                : mesh_fail(&err, MESH_E_INVALID, "names is required");
	if (!rc)
		emit_saved(r->api, &refs);
	strs_clear(&refs);
	if (rc) {
		req_fail(r, rc, &err);
		saving_free(s);
	}
}

/* ---- push ------------------------------------------------------------------------------------- */

/* The names of a repository, one after the other. */
struct pushing {
	struct images *images;
	struct image_reply *b;
	struct str_list refs;
	size_t at;
	char *auth;
};

static void on_push_line(void *arg, const struct images_line *line)
{
	struct pushing *p = arg;
	if (!p->at || line->kind != IMAGES_LINE_REPOSITORY) /* the repository is named once */
		image_reply_progress(p->b, line);
}

static void on_pushed(void *arg, int code, const struct image *i, const struct mesh_err *err)
{
	struct pushing *p = arg;
	if (!code && ++p->at < p->refs.n) {
		images_push(p->images, p->refs.v[p->at], p->auth, on_push_line, on_pushed, p);
		return;
	}
	image_reply_done(p->b, code, i, err);
	strs_clear(&p->refs);
	free(p->auth);
	free(p);
}

/* Without a tag, all names of the repository are pushed (docker push --all-tags). */
void api_image_push(struct req *r)
{
	const char *tag = req_query(r, "tag"), *auth = req_header(r, "X-Registry-Auth");
	struct str_list refs = { 0 };
	char name[512];
	if (!need_images(r))
		return;
	image_ref_familiar(r->arg[0], name);
	CLEAN_FREE char *ref = xasprintf("%s%s%s", name, tag && *tag ? ":" : "", tag ? tag : "");
	if (!tag || !*tag)
		find_tags(api_images(r->api), name, &refs);
	if (!refs.n && images_find(api_images(r->api), ref))
		strs_add(&refs, ref);
	if (!refs.n) {
		req_error(r, 404, "An image does not exist locally with the tag: %.300s", name);
		return;
	}
	struct pushing *p = XNEW(struct pushing);
	*p = (struct pushing){ .images = api_images(r->api),
		               .b = image_reply_new(r, "status", refs.v[0], true),
		               .refs = refs,
		               .auth = auth ? xstrdup(auth) : NULL };
	image_reply_watch(p->b, p);
	images_push(p->images, refs.v[0], p->auth, on_push_line, on_pushed, p);
}
