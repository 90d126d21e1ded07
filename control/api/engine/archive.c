/* SPDX-License-Identifier: GPL-2.0-or-later */
/* docker cp and docker export: a container's files as tar archives, passed on at the speed of the slower side. */
#include <sys/stat.h>

#include "base/text/base64.h"
#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/agent/files.h"
#include "control/api/engine/containers.h"

struct copy {
	struct req *r;
	struct agent_files *files; /* NULL once the reading has ended */
	struct stream *stream;     /* NULL before the answer begins and after it is closed */
	enum agent_files_verb verb;
	bool full; /* the agent takes no more of the body for now */
	char id[65];
	char *path;
};

static void copy_free(struct copy *c)
{
	if (c->files || c->stream)
		return;
	req_unref(c->r);
	free(c->path);
	free(c);
}

/* Go's os.FileMode: the permissions, and type flags in the highest bits. */
static uint32_t go_mode(unsigned mode)
{
	static const struct {
		unsigned type;
		uint32_t bits;
	} types[] = { { S_IFDIR, 1u << 31 }, { S_IFLNK, 1u << 27 },
		      { S_IFBLK, 1u << 26 }, { S_IFCHR, 1u << 26 | 1u << 21 },
		      { S_IFIFO, 1u << 25 }, { S_IFSOCK, 1u << 24 } };
	uint32_t out = mode & 0777;
	for (size_t i = 0; i < ARRAY_SIZE(types); i++)
		if ((mode & S_IFMT) == types[i].type)
			out |= types[i].bits;
	out |= mode & S_ISUID ? 1u << 23 : 0;
	out |= mode & S_ISGID ? 1u << 22 : 0;
	out |= mode & S_ISVTX ? 1u << 20 : 0;
	return out;
}

static void set_stat(struct req *r, const struct agent_files_head *h)
{
	CLEAN_BUF struct buf text = { 0 };
	struct jw w = jw_begin('{');
	jw_kstr(&w, "name", h->name);
	jw_kint(&w, "size", h->size);
	jw_kint(&w, "mode", go_mode(h->mode));
	jw_ktime(&w, "mtime", h->mtime);
	jw_kstr(&w, "linkTarget", h->target);
	jw_close(&w, '}');
	base64_encode(&text, w.b.data, w.b.len);
	smap_set(&r->headers, "X-Docker-Container-Path-Stat", buf_str(&text));
	buf_fini(&w.b);
}

/* ---- out -------------------------------------------------------------------------------------- */

static void on_stream_drained(void *arg)
{
	struct copy *c = arg;
	if (c->files)
		agent_files_resume(c->files);
}

static void on_stream_closed(void *arg)
{
	struct copy *c = arg;
	c->stream = NULL;
	if (c->files)
		agent_files_close(TAKE(c->files));
	copy_free(c);
}

static void on_head(void *arg, const struct agent_files_head *h)
{
	static const struct stream_ops ops = { on_stream_drained, on_stream_closed };
	struct copy *c = arg;
	if (!req_live(c->r) || c->verb == FILES_PUT)
		return;
	if (c->verb != FILES_EXPORT)
		set_stat(c->r, h);
	if (c->verb == FILES_STAT)
		req_reply_empty(c->r, 200);
	else
		c->stream = req_stream(
			c->r, 200, c->verb == FILES_GET ? "application/x-tar" : "application/octet-stream", &ops, c);
}

static bool on_data(void *arg, const uint8_t *p, size_t n)
{
	struct copy *c = arg;
	return !c->stream || stream_write(c->stream, p, n);
}

static void fail(struct copy *c, int code, const struct mesh_err *err)
{
	if (code == MESH_E_NOT_FOUND && c->path)
		req_error(c->r, 404, "Could not find the file %.1000s in container %s", c->path, c->id);
	else
		req_fail(c->r, code, err);
}

static void on_end(void *arg, int code, const struct mesh_err *err)
{
	struct copy *c = arg;
	c->files = NULL;
	req_take_body(c->r, NULL, NULL);
	if (c->stream) {
		if (code)
			stream_fail(c->stream);
		else
			stream_end(c->stream);
		return; /* copy_free is called when the stream closes */
	}
	if (req_live(c->r)) {
		if (code)
			fail(c, code, err);
		else
			req_reply_empty(c->r, 200);
	}
	copy_free(c);
}

/* ---- in --------------------------------------------------------------------------------------- */

static void on_room(void *arg)
{
	struct copy *c = arg;
	c->full = false;
	req_body_more(c->r);
}

static size_t body_data(void *arg, const char *p, size_t n)
{
	struct copy *c = arg;
	if (c->full)
		return 0;
	c->full = !agent_files_write(c->files, p, n);
	return n;
}

static void body_end(void *arg)
{
	(void)agent_files_write(((struct copy *)arg)->files, NULL, 0);
}

static void body_gone(void *arg)
{
	struct copy *c = arg;
	agent_files_close(TAKE(c->files));
	copy_free(c);
}

static void start(struct req *r, const struct agent_files_spec *spec)
{
	static const struct agent_files_ops ops = { on_head, on_data, on_room, on_end };
	static const struct body_ops body = { body_data, body_end, body_gone };
	struct agent_container found;
	struct mesh_err err = { 0 };
	if (!req_container(r, &found))
		return;
	struct copy *c = XNEW(struct copy);
	*c = (struct copy){ .r = req_ref(r), .verb = spec->verb, .path = spec->path ? xstrdup(spec->path) : NULL };
	memcpy(c->id, found.id, sizeof(c->id));
	int rc = agent_files_open(api_agent(r->api), found.id, spec, &ops, c, &c->files, &err);
	if (rc) {
		req_fail(r, rc, &err);
		copy_free(c);
	} else if (spec->verb == FILES_PUT) {
		req_take_body(r, &body, c);
	}
}

static const char *path_of(struct req *r)
{
	const char *path = req_query(r, "path");
	if (path && *path)
		return path;
	req_error(r, 400, "bad parameter: path cannot be empty");
	return NULL;
}

void api_container_archive(struct req *r)
{
	struct agent_files_spec spec = { .verb = r->head ? FILES_STAT : FILES_GET, .path = path_of(r) };
	if (spec.path)
		start(r, &spec);
}

void api_container_archive_put(struct req *r)
{
	struct agent_files_spec spec = { .verb = FILES_PUT,
		                         .path = path_of(r),
		                         .keep = req_flag(r, "noOverwriteDirNonDir"),
		                         .owned = req_flag(r, "copyUIDGID") };
	if (spec.path)
		start(r, &spec);
}

void api_container_export(struct req *r)
{
	const struct agent_files_spec spec = { .verb = FILES_EXPORT };
	start(r, &spec);
}

/* ---- diff ------------------------------------------------------------------------------------- */

static void on_changes(void *arg, const struct agent_changes *found)
{
	struct req *r = arg;
	struct jw w = { 0 };
	if (!found) {
		req_error(r, 503, "the container's changes were not read: the node is overloaded or stops");
		req_unref(r);
		return;
	}
	if (!found->n)
		jw_null(&w); /* like the engine */
	else
		jw_open(&w, '[');
	for (size_t i = 0; i < found->n; i++) {
		jw_open(&w, '{');
		jw_kstr(&w, "Path", found->v[i].path);
		jw_kint(&w, "Kind", found->v[i].kind);
		jw_close(&w, '}');
	}
	if (found->n)
		jw_close(&w, ']');
	if (req_live(r))
		req_reply_json(r, 200, &w);
	else
		buf_fini(&w.b);
	req_unref(r);
}

void api_container_changes(struct req *r)
{
	struct agent_container c;
	struct mesh_err err = { 0 };
	if (!req_container(r, &c))
		return;
	if (agent_container_changes(api_agent(r->api), c.id, on_changes, req_ref(r), &err)) {
		req_fail(r, err.code, &err);
		req_unref(r);
	}
}
