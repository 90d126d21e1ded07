/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Answers requests about this node's images, and about images in a registry. */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/api/common/stack_key.h"
#include "control/agent/containers.h"
#include "control/api/common/buildkit.h"
#include "control/api/images/images.h"

struct images *api_images(struct api *a)
{
	struct agent *agent = api_agent(a);
	return agent ? agent_images(agent) : NULL;
}

/* The name as docker shows it: "web" -> "web:latest". */
static const char *familiar(const char *ref, char out[512])
{
	char normal[512];
	if (image_ref_normalize(ref, normal, NULL))
		snprintf(out, 512, "%.500s", ref);
	else
		image_ref_familiar(normal, out);
	return out;
}

static const struct image *req_image(struct req *r, const char *prefix)
{
	char name[512];
	struct images *im = api_images(r->api);
	const struct image *i = im ? images_find(im, r->arg[0]) : NULL;
	if (!i)
		req_error(r, 404, "%s%sNo such image: %s", prefix ? prefix : "", prefix ? ": " : "",
		          familiar(r->arg[0], name));
	return i;
}

/* ---- list and inspect ------------------------------------------------------------------------- */

/* Returns the id of the image's parent if this node has that, else "". */
static const char *parent_of(struct images *im, const struct image *i)
{
	const char *parent = i->config.parent;
	return parent && images_kept(im, parent) ? parent : "";
}

void view_image_summary(struct jw *w, struct images *im, const struct image *i, const struct str_list *tags,
                        int64_t containers, int64_t shared, int minor)
{
	/* Before API 1.43 an image without names has these, and clients list it only by them. */
	bool none = minor && minor < 43 && !i->tags.n && !i->digests.n;
	jw_open(w, '{');
	jw_kint(w, "Containers", containers);
	jw_kint(w, "Created", i->config.created / NS_PER_SEC);
	jw_kstr(w, "Id", i->id);
	jw_key(w, "Labels");
	if (i->config.labels.n)
		jw_map(w, &i->config.labels);
	else
		jw_null(w);
	jw_kstr(w, "ParentId", parent_of(im, i));
	if (none) {
		jw_kraw(w, "RepoDigests", "[\"<none>@<none>\"]");
		jw_kraw(w, "RepoTags", "[\"<none>:<none>\"]");
	} else {
		jw_kstrs(w, "RepoDigests", &i->digests);
		jw_kstrs(w, "RepoTags", tags);
	}
	jw_kint(w, "SharedSize", shared);
	jw_kint(w, "Size", i->size_bytes);
	jw_kint(w, "VirtualSize", i->size_bytes);
	jw_close(w, '}');
}

static void write_image_config(struct jw *w, const char *key, const struct image_config *c)
{
	jw_kopen(w, key, '{');
	jw_kstr(w, "Hostname", "");
	jw_kstr(w, "Domainname", "");
	jw_kstr(w, "User", c->user);
	jw_kset(w, "ExposedPorts", &c->exposed);
	jw_kstrs_or_null(w, "Env", &c->env);
	jw_kstrs_or_null(w, "Cmd", &c->cmd);
	jw_kstr(w, "Image", "");
	jw_kset(w, "Volumes", &c->volumes);
	jw_kstr(w, "WorkingDir", c->dir);
	jw_kstrs_or_null(w, "Entrypoint", &c->entrypoint);
	jw_kstrs_or_null(w, "OnBuild", &c->on_build);
	jw_key(w, "Labels");
	if (c->labels.n)
		jw_map(w, &c->labels);
	else
		jw_null(w);
	if (c->stop_signal && *c->stop_signal)
		jw_kstr(w, "StopSignal", c->stop_signal);
	if (c->health) {
		jw_key(w, "Healthcheck");
		md_json_write(w, &md_health_schema, c->health);
	}
	jw_close(w, '}');
}

void api_image_inspect(struct req *r)
{
	char prefix[300];
	snprintf(prefix, sizeof(prefix), "no such image: %.250s", r->arg[0]);
	const struct image *i = req_image(r, prefix);
	if (!i)
		return;
	struct jw w = jw_begin('{');
	jw_kstr(&w, "Id", i->id);
	jw_kstrs(&w, "RepoTags", &i->tags);
	jw_kstrs(&w, "RepoDigests", &i->digests);
	jw_kstr(&w, "Parent", parent_of(api_images(r->api), i));
	jw_kstr(&w, "Comment", i->config.comment);
	jw_ktime(&w, "Created", i->config.created);
	jw_kstr(&w, "DockerVersion", "");
	jw_kstr(&w, "Author", i->config.author);
	write_image_config(&w, "Config", &i->config);
	/* docker-compose 1 needs this to replace a container, whichever version of the API it speaks. */
	write_image_config(&w, "ContainerConfig", &i->config);
	jw_kstr(&w, "Architecture", i->config.architecture);
	jw_kstr(&w, "Os", i->config.os);
	jw_kint(&w, "Size", i->size_bytes);
	jw_kint(&w, "VirtualSize", i->size_bytes);
	jw_kraw(&w, "GraphDriver", "{\"Data\":null,\"Name\":\"overlay2\"}");
	jw_kopen(&w, "RootFS", '{');
	jw_kstr(&w, "Type", "layers");
	jw_kstrs(&w, "Layers", &i->config.layers);
	jw_close(&w, '}');
	jw_kraw(&w, "Metadata", "{\"LastTagTime\":\"0001-01-01T00:00:00Z\"}");
	req_reply_close(r, 200, &w);
}

/* The newest step first; only the newest has the image's name. */
void api_image_history(struct req *r)
{
	const struct image *i = req_image(r, NULL);
	if (!i)
		return;
	struct image_steps steps = { 0 };
	images_history(api_images(r->api), i, &steps);
	struct jw w = jw_begin('[');
	for (size_t k = steps.n; k-- > 0;) {
		const struct image_step *s = &steps.v[k];
		jw_open(&w, '{');
		jw_kstr(&w, "Id", k == steps.n - 1 ? i->id : "<missing>");
		jw_kint(&w, "Created", s->created / NS_PER_SEC);
		jw_kstr(&w, "CreatedBy", s->created_by);
		jw_key(&w, "Tags");
		if (k == steps.n - 1)
			jw_strs(&w, &i->tags);
		else
			jw_null(&w);
		jw_kint(&w, "Size", s->bytes);
		jw_kstr(&w, "Comment", s->comment);
		jw_close(&w, '}');
	}
	jw_close(&w, ']');
	image_steps_clear(&steps);
	req_reply_json(r, 200, &w);
}

/* ---- pull and load ------------------------------------------------------------------------------ */

void image_event(struct api *a, const char *action, const char *id, const char *name)
{
	const struct image *i = api_images(a) ? images_find(api_images(a), id) : NULL;
	CLEAN_SMAP struct str_map attrs = { 0 };
	char shown[512];
	for (size_t k = 0; i && k < i->config.labels.n; k++)
		smap_set(&attrs, i->config.labels.v[k].key, i->config.labels.v[k].value);
	smap_set(&attrs, "name", streq(action, "tag") ? familiar(name, shown) : name);
	api_event(a, "local", "image", action, id, &attrs);
}

struct image_reply {
	struct req *r;         /* a reference, which keeps the uploaded file */
	struct stream *stream; /* NULL before the first line and after the client has gone */
	bool began, done, quiet, push;
	const char *key; /* of progress lines: "status" for a pull or push, "stream" for a load */
	char name[512];
	char before[72];       /* id of the image that had the name before */
	struct images *images; /* has the job */
	void *job_arg;         /* for images_abandon */
};

static void image_reply_end(struct image_reply *b)
{
	if (!b->done || b->stream)
		return;
	req_unref(b->r);
	free(b);
}

/* It may free the reply. */
static void on_client_gone(void *arg)
{
	struct image_reply *b = arg;
	images_abandon(b->images, b->job_arg);
}

void image_reply_watch(struct image_reply *b, void *job_arg)
{
	b->images = api_images(b->r->api);
	b->job_arg = job_arg;
	req_watch(b->r, on_client_gone, b);
}

static void on_stream_closed(void *arg)
{
	struct image_reply *b = arg;
	b->stream = NULL;
	if (b->done)
		image_reply_end(b);
	else
		on_client_gone(b);
}

static void say(struct image_reply *b, struct jw *w)
{
	static const struct stream_ops ops = { .closed = on_stream_closed };
	if (!b->began && req_live(b->r)) {
		b->began = true;
		b->stream = req_stream(b->r, 200, "application/json", &ops, b);
	}
	buf_puts(&w->b, "\r\n");
	if (b->stream)
		(void)stream_write(b->stream, w->b.data, w->b.len); /* few lines: no need to wait for a slow client */
	buf_fini(&w->b);
}

static void say_line(struct image_reply *b, const char *text, const char *end)
{
	CLEAN_FREE char *line = xasprintf("%s%s", text, end);
	struct jw w = jw_begin('{');
	jw_kstr(&w, b->key, line);
	jw_close(&w, '}');
	say(b, &w);
}

/* SDKs read a pushed image's digest from here. */
static void say_pushed(struct image_reply *b, const struct images_line *line)
{
	struct jw w = jw_begin('{');
	jw_kraw(&w, "progressDetail", "{}");
	jw_kopen(&w, "aux", '{');
	jw_kstr(&w, "Tag", line->tag);
	jw_kstr(&w, "Digest", line->digest);
	jw_kint(&w, "Size", line->size);
	jw_close(&w, '}');
	jw_close(&w, '}');
	say(b, &w);
}

void image_reply_progress(void *arg, const struct images_line *line)
{
	struct image_reply *b = arg;
	if (b->quiet && line->kind != IMAGES_LINE_LOADED)
		return;
	say_line(b, line->text, streq(b->key, "stream") ? "\n" : "");
	if (line->kind == IMAGES_LINE_PUSHED)
		say_pushed(b, line);
}

static void say_error(struct image_reply *b, const char *text)
{
	struct jw w = jw_begin('{');
	jw_kopen(&w, "errorDetail", '{');
	jw_kstr(&w, "message", text);
	jw_close(&w, '}');
	jw_kstr(&w, "error", text);
	jw_close(&w, '}');
	say(b, &w);
}

static void say_pulled(struct image_reply *b, const struct image *i)
{
	char text[600];
	snprintf(text, sizeof(text), "Status: %s for %s",
	         streq(b->before, i->id) ? "Image is up to date" : "Downloaded newer image", b->name);
	say_line(b, text, "");
}

void image_reply_done(void *arg, int code, const struct image *i, const struct mesh_err *err)
{
	struct image_reply *b = arg;
	struct mesh_err advised = err ? *err : (struct mesh_err){ 0 };
	if (code && advised.msg[0] && !b->push) {
		buildkit_advise(b->name, &advised);
		err = &advised;
	}
	/* The engine answers 404 if a pull is denied: after a 401, docker's client would ask for a password. */
	if (code == MESH_E_UNAUTHORIZED && !b->push)
		code = MESH_E_NOT_FOUND;
	/* Clients of docker load read errors from the stream only. */
	if (code && !b->began && req_live(b->r) && !streq(b->key, "stream"))
		req_fail(b->r, code, err);
	else if (code)
		say_error(b, mesh_err_text(err, code));
	else if (i && !b->push && streq(b->key, "status"))
		say_pulled(b, i);
	if (!code && i && b->r->api)
		image_event(b->r->api,
		            b->push      ? "push"
		            : b->name[0] ? "pull"
		                         : "load",
		            b->name[0] ? b->name : i->id, i->tags.n ? i->tags.v[i->tags.n - 1] : i->id);
	b->done = true;
	if (b->stream)
		stream_end(b->stream);
	else
		image_reply_end(b);
}

struct image_reply *image_reply_new(struct req *r, const char *key, const char *name, bool push)
{
	struct image_reply *b = XNEW(struct image_reply);
	*b = (struct image_reply){ .r = req_ref(r), .key = key, .quiet = req_flag(r, "quiet"), .push = push };
	snprintf(b->name, sizeof(b->name), "%s", name ? name : "");
	return b;
}

bool need_images(struct req *r)
{
	if (api_images(r->api))
		return true;
	req_error(r, 503, "this node has no image store");
	return false;
}

void api_image_create(struct req *r)
{
	const char *from = req_query(r, "fromImage"), *tag = req_query(r, "tag");
	const char *auth = req_header(r, "X-Registry-Auth"), *platform = req_query(r, "platform");
	char normal[512];
	struct mesh_err err = { 0 };
	if (req_query(r, "fromSrc")) {
		api_image_import(r);
		return;
	}
	if (!from || !*from) {
		req_error(r, 400, "fromImage is required");
		return;
	}
	bool digest = tag && strchr(tag, ':');
	char *ref = tag && *tag ? xasprintf("%s%s%s", from, digest ? "@" : ":", tag) : xstrdup(from);
	char parts[3][32];
	int rc = image_ref_normalize(ref, normal, &err);
	if (!rc && platform && *platform)
		rc = image_platform_parse(platform, parts, &err);
	if (rc) {
		req_fail(r, rc, &err);
	} else if (need_images(r)) {
		char name[512];
		image_ref_familiar(normal, name);
		struct image_reply *b = image_reply_new(r, "status", name, false);
		const struct image *here = images_find(api_images(r->api), ref);
		snprintf(b->before, sizeof(b->before), "%s", here ? here->id : "");
		image_reply_watch(b, b);
		images_pull(api_images(r->api), ref, platform, auth, true, image_reply_progress, image_reply_done, b);
	}
	free(ref);
}

void image_load_reply(struct req *r, const char *path, enum images_origin origin)
{
	struct image_reply *b = image_reply_new(r, "stream", NULL, false);
	image_reply_watch(b, b);
	images_load(b->images, path, origin, image_reply_progress, image_reply_done, b);
}

void api_image_load(struct req *r)
{
	if (r->upload_error)
		req_error(r, 500, "cannot keep the archive: %s", strerror(r->upload_error));
	else if (!r->upload_path)
		req_error(r, 400, "the request has no archive");
	else if (need_images(r))
		image_load_reply(r, r->upload_path, IMAGES_UPLOAD);
}

/* ---- names and removal ------------------------------------------------------------------------ */

void api_image_tag(struct req *r)
{
	const char *repo = req_query(r, "repo"), *tag = req_query(r, "tag");
	struct mesh_err err = { 0 };
	if (!repo || !*repo) {
		req_error(r, 400, "repo is required");
		return;
	}
	if (!need_images(r) || !req_image(r, NULL))
		return;
	char shown[512];
	if (!strncmp(familiar(repo, shown), "sha256:", 7)) {
		req_error(r, 400, "refusing to create an ambiguous tag using digest algorithm as name");
		return;
	}
	char *ref = tag && *tag ? xasprintf("%s:%s", repo, tag) : xstrdup(repo);
	int rc = images_tag(api_images(r->api), r->arg[0], ref, &err);
	if (rc) {
		req_fail(r, rc, &err);
	} else {
		image_event(r->api, "tag", images_find(api_images(r->api), r->arg[0])->id, ref);
		req_reply_empty(r, 201);
	}
	free(ref);
}

struct usage {
	const char *image;
	int64_t n;
};

static bool count_use(void *arg, const struct agent_container *c)
{
	struct usage *u = arg;
	u->n += streq(c->image_id, u->image);
	return true;
}

int64_t api_image_containers(struct api *a, const char *image)
{
	struct usage u = { .image = image };
	if (api_agent(a))
		agent_each_container(api_agent(a), true, count_use, &u);
	return u.n;
}

void images_gone_write(struct jw *w, struct api *a, const struct images_gone *g, const char *id)
{
	jw_open(w, '[');
	for (size_t i = 0; i < g->untagged.n; i++) {
		jw_open(w, '{');
		jw_kstr(w, "Untagged", g->untagged.v[i]);
		jw_close(w, '}');
		image_event(a, "untag", id ? id : g->untagged.v[i], g->untagged.v[i]);
	}
	for (size_t i = 0; i < g->deleted.n; i++) {
		jw_open(w, '{');
		jw_kstr(w, "Deleted", g->deleted.v[i]);
		jw_close(w, '}');
		image_event(a, "delete", g->deleted.v[i], g->deleted.v[i]);
	}
	jw_close(w, ']');
}

void api_image_remove(struct req *r)
{
	if (!r->arg[0][strspn(r->arg[0], " \t")]) {
		req_error(r, 400, "image name cannot be blank");
		return;
	}
	const struct image *i = req_image(r, NULL);
	struct images_gone gone = { 0 };
	struct mesh_err err = { 0 };
	struct jw w = { 0 };
	char id[72];
	if (!i)
		return;
	memcpy(id, i->id, sizeof(id));
	int rc = images_remove(api_images(r->api), r->arg[0], req_flag(r, "force"), &gone, &err);
	if (!rc)
		rc = images_settle(api_images(r->api), &err);
	if (rc) {
		req_fail(r, rc, &err);
	} else {
		images_gone_write(&w, r->api, &gone, id);
		req_reply_json(r, 200, &w);
	}
	images_gone_clear(&gone);
}

/* ---- registry --------------------------------------------------------------------------------- */

static void on_remote(void *arg, int code, const struct image_remote *i, const struct mesh_err *err)
{
	CLEAN_REQ struct req *r = arg;
	if (!req_goes_on(r, code, err))
		return;
	struct jw w = jw_begin('{');
	jw_kopen(&w, "Descriptor", '{');
	jw_kstr(&w, "mediaType", i->media_type);
	jw_kstr(&w, "digest", i->digest);
	jw_kint(&w, "size", i->size);
	jw_close(&w, '}');
	jw_kopen(&w, "Platforms", '[');
	for (size_t k = 0; k < i->platforms.n; k++) {
		jw_open(&w, '{');
		jw_kstr(&w, "architecture", i->platforms.v[k].architecture);
		jw_kstr(&w, "os", i->platforms.v[k].os);
		jw_close(&w, '}');
	}
	jw_close(&w, ']');
	req_reply_close(r, 200, &w);
}

struct unknown { /* a name that its registry does not know */
	struct req *r;
	int code;
	struct mesh_err err;
};

static void on_elsewhere(void *arg, int code, const char *id, const struct mesh_err *)
{
	CLEAN_FREE struct unknown *u = arg;
	struct image_remote remote = { .media_type = "application/vnd.docker.distribution.manifest.v2+json" };
	snprintf(remote.digest, sizeof(remote.digest), "%s", id ? id : "");
	if (!code && req_live(u->r))
		stack_key_confirm_digest(u->r->api, u->r->arg[0], remote.digest);
	on_remote(u->r, code ? u->code : 0, &remote, &u->err);
}

/* An image that was loaded on another manager is in no registry either. */
static void on_asked(void *arg, int code, const struct image_remote *i, const struct mesh_err *err)
{
	struct req *r = arg;
	if (!code && req_live(r))
		stack_key_confirm_digest(r->api, r->arg[0], i->digest);
	if (!code || !req_live(r) || !r->api->ops->find_image || strchr(r->arg[0], '@')) {
		on_remote(r, code, i, err);
		return;
	}
	struct unknown *u = XNEW(struct unknown);
	*u = (struct unknown){ r, code, *err };
	r->api->ops->find_image(r->api->arg, r->arg[0], on_elsewhere, u);
}

static void answer_local(struct req *r, const struct image *here)
{
	struct md_platform p = { here->config.architecture, here->config.os };
	struct image_remote remote = { .media_type = "application/vnd.docker.distribution.manifest.v2+json",
		                       .size = here->size_bytes };
	snprintf(remote.digest, sizeof(remote.digest), "%s", here->id);
	remote.platforms.v = &p;
	remote.platforms.n = p.architecture && p.os ? 1 : 0;
	on_remote(req_ref(r), 0, &remote, NULL);
}

/*
 * Docker's Go library adds the digest to the spec without its caller's knowledge. OpenTofu would then find another image
 * than it has asked for, at every plan.
 */
static bool is_go_program(struct req *r)
{
	const char *agent = req_header(r, "User-Agent");
	return agent && (starts_with(agent, "Go-http-client/") || starts_with(agent, "moby-client/"));
}

void api_distribution_inspect(struct req *r)
{
	char normal[512];
	struct mesh_err err = { 0 };
	int rc = image_ref_normalize(r->arg[0], normal, &err);
	if (rc) {
		req_fail(r, rc, &err);
		return;
	}
	if (!need_images(r))
		return;
	if (req_flag(r, "for-key") && !stack_key_needs_confirmation(r, r->arg[0])) {
		req_reply_no_content(r);
		return;
	}

	const struct image *here = images_find(api_images(r->api), r->arg[0]);
	/*
	 * An image that was loaded from a file is not in a registry. Its id pins it on every node
	 * (docs/internals/images.md).
	 */
	bool local = here && !image_registry_digest(here, normal) && !strchr(r->arg[0], '@');
	if (local && is_go_program(r))
		req_error(r, 404, "image %.300s did not come from a registry, so it has no digest", r->arg[0]);
	else if (local)
		answer_local(r, here);
	else
		images_inspect_remote(api_images(r->api), r->arg[0], req_header(r, "X-Registry-Auth"), on_asked,
		                      req_ref(r));
}
