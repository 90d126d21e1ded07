/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Parses bodies as JSON. That takes 15 ms a megabyte, so a large body is parsed on a thread before its
 * handler runs.
 */
#include "base/core/mem.h"
#include "control/api/http/http.h"
#include "control/api/http/json_values.h"
#include "control/blocking/work_uv.h"

#define PARSED_HERE_MAX (64u << 10)

struct aside {
	struct work work;
	struct api *api;
	struct req *r;
	void (*then)(struct req *r);
};

static void parse(struct req *r)
{
	if (api_check_json_values(&r->body, &r->json_err))
		return;
	if (md_json_parse(r->body.data, r->body.len, &r->json, &r->json_err))
		r->json = NULL;
}

static void on_thread(struct work *w)
{
	parse(CONTAINER_OF(w, struct aside, work)->r);
}

static void after(struct work *w, int status)
{
	struct aside *s = CONTAINER_OF(w, struct aside, work);
	struct api *a = s->api;
	if (status)
		(void)work_fail(&s->r->json_err, status, "parsing the body");
	if (req_live(s->r))
		s->then(s->r);
	req_unref(s->r);
	free(s);
	api_handle_closed(a);
}

bool api_parse_aside(struct req *r, void (*then)(struct req *r))
{
	if (r->body.len <= PARSED_HERE_MAX || r->json || r->json_err.code)
		return false;
	struct aside *s = XNEW(struct aside);
	*s = (struct aside){ .api = r->api, .r = req_ref(r), .then = then };
	api_handle_opened(r->api);
	work_start(r->api->loop, &s->work, WORK_CPU, on_thread, after);
	return true;
}

int req_parse(struct req *r, json_t **out, struct mesh_err *err)
{
	if (!r->json && !r->json_err.code)
		parse(r);
	*out = r->json;
	if (!r->json && err)
		*err = r->json_err;
	return r->json ? 0 : r->json_err.code;
}
