/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The progress of pull, push, load and build. */
#include "cli/core/terminal.h"
#include "cli/core/screen.h"
#include "cli/core/units.h"
#include "cli/image/image.h"

struct messages {
	json_t *bases; /* It may be NULL. */
	FILE *out;
	bool build;
	struct screen screen;
};

/* A terminal has one line for each layer. */
static void show_layer(struct messages *s, const json_t *m)
{
	char done[32], total[32];

	format_size(jf(m, "progressDetail.current"), 4, done, sizeof(done));
	format_size(jf(m, "progressDetail.total"), 4, total, sizeof(total));
	CLEAN_FREE char *text = ji(m, "progressDetail.total") > 0 ? xasprintf("%s %s/%s", js(m, "status"), done, total)
	                                                          : xstrdup(js(m, "status"));
	screen_line(&s->screen, js(m, "id"), text);
}

static void show(struct messages *s, const json_t *m)
{
	const char *stream = js(m, "stream"), *status = js(m, "status"), *id = js(m, "id");

	if (s->screen.tty && *status && *id) {
		show_layer(s, m);
		return;
	}
	if (!*stream && (!*status || jo(m, "progressDetail.total")))
		return;
	screen_free(&s->screen);
	if (*stream && s->build)
		terminal_raw(s->out, stream, strlen(stream)); /* the output of the build's containers */
	else if (*stream)
		fputs(stream, s->out);
	else
		fprintf(s->out, "%s%s%s\n", id, *id ? ": " : "", status);
	fflush(s->out);
}

static int take(struct messages *s, const json_t *m, char **id, struct mesh_err *err)
{
	const char *error = *js(m, "error") ? js(m, "error") : js(m, "errorDetail.message");

	if (*error)
		return mesh_fail(err, MESH_E_RUNTIME, "%s", error);
	if (*js(m, "meshBase")) {
		json_array_append(s->bases, jo(m, "meshBase"));
		return 0;
	}
	if (id && *js(m, "aux.ID")) {
		free(*id);
		*id = xstrdup(js(m, "aux.ID"));
	}
	if (s->out)
		show(s, m);
	return 0;
}

int image_messages(struct cli *c, struct http_request *req, FILE *out, char **id, struct mesh_err *err)
{
	return image_build_messages(c, req, out, id, NULL, err);
}

int image_build_messages(struct cli *c, struct http_request *req, FILE *out, char **id, json_t *bases,
                         struct mesh_err *err)
{
	struct messages s = { .out = out,
		              .bases = bases,
		              .build = !strncmp(req->path, "/build", 6),
		              .screen.tty = out == stdout && isatty(1) };
	struct buf body = { 0 };
	int rc = api_stream(c, req, err), more = 1;

	while (!rc && more > 0) {
		more = http_read(c->http, &body, err);
		rc = more < 0 ? more : 0;
		while (body.len && !rc) {
			json_error_t je;
			JSON_CLEAN m = json_loadb((char *)body.data, body.len, JSON_DISABLE_EOF_CHECK, &je);
			if (!m)
				break;
			rc = take(&s, m, id, err);
			buf_consume(&body, (size_t)je.position);
		}
		if (!rc && body.len > 1u << 20)
			rc = mesh_fail(err, MESH_E_PROTOCOL, "a message of the daemon is too long");
	}
	screen_free(&s.screen);
	buf_fini(&body);
	return rc;
}
