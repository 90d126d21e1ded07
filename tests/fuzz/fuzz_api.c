/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Parts of requests: the path with its version, filters, base64 in headers, and WebSocket frames; answers to be masked. */
#include <stdint.h>
#include <stdlib.h>

#include "base/text/base64.h"
#include "base/core/mem.h"
#include "control/api/common/filters.h"
#include "control/api/access/mask.h"
#include "base/net/websocket.h"
#include "control/api/router.h"

static void try_path(const char *text)
{
	static const char *const methods[] = { "GET", "POST", "DELETE", "HEAD", "" };
	int minor;
	const char *path;
	struct mesh_err err = { 0 };
	if (api_path_split(text, &minor, &path, &err))
		return;
	if (minor && minor < API_MIN_MINOR)
		abort();
	for (size_t i = 0; i < ARRAY_SIZE(methods); i++) {
		char *arg[REQ_ARGS] = { NULL };
		bool known;
		const struct route *r = api_route_find(methods[i], path, arg, &known);
		if (r && !known)
			abort();
		for (int k = 0; k < REQ_ARGS; k++) {
			if (arg[k] && !*arg[k])
				abort(); /* an argument is never empty */
			free(arg[k]);
		}
	}
}

struct facts {
	const char *name;
	struct str_list tags;
	const struct str_map *labels;
	int64_t created;
};

static void try_filters(const char *text)
{
	static const struct filter_def defs[] = {
		{ "name", FILTER_PATTERN, offsetof(struct facts, name), NULL },
		{ "id", FILTER_GLOB, offsetof(struct facts, tags), NULL },
		{ "p", FILTER_PORTS, offsetof(struct facts, tags), NULL },
		{ "label", FILTER_LABELS, offsetof(struct facts, labels), NULL },
		{ "until", FILTER_UNTIL, offsetof(struct facts, created), NULL },
		{ NULL, 0, 0, NULL },
	};
	struct filters f = { 0 };
	struct mesh_err err = { 0 };
	struct str_map labels = { 0 };
	struct facts facts = { .name = "web", .labels = &labels, .created = 1 };
	strs_add(&facts.tags, "a/web:1");
	strs_add(&facts.tags, "80/tcp");
	smap_set(&labels, "a", "b");
	int rc = filters_parse(text, defs, 1, &f, &err);
	if (rc && !err.msg[0])
		abort();
	if (!rc)
		(void)filters_match(&f, &facts);
	filters_clear(&f);
	strs_clear(&facts.tags);
	smap_clear(&labels);
}

static void try_websocket(const uint8_t *p, size_t n)
{
	struct ws_reader w = { 0 };
	struct buf in = { 0 }, reply = { 0 };
	size_t cut = n / 2;
	if (!ws_feed(&w, p, cut, &in, &reply, NULL))
		(void)ws_feed(&w, p + cut, n - cut, &in, &reply, NULL);
	if (in.len > n || reply.len > n)
		abort();
	buf_fini(&in);
	buf_fini(&reply);
}

/* The text as a document, and in each place that has a syntax of its own. What was JSON stays JSON. */
static void try_mask(const char *text)
{
	struct jw w = { 0 };
	json_t *j = NULL;
	buf_puts(&w.b, text);
	(void)mask_json(&w.b, NULL);
	buf_clear(&w.b);
	jw_open(&w, '{');
	jw_kstr(&w, "Err", text);
	jw_key(&w, "Options");
	jw_open(&w, '{');
	jw_kstr(&w, "o", text);
	jw_close(&w, '}');
	jw_close(&w, '}');
	if (mask_json(&w.b, NULL) || md_json_parse(w.b.data, w.b.len, &j, NULL))
		abort();
	json_decref(j);
	buf_fini(&w.b);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct bytes b = { 0 };
	if (!n)
		return 0;
	if (p[0] >= 0xf8) {
		try_websocket(p + 1, n - 1);
		return 0;
	}
	char *text = xstrndup((const char *)p + 1, n - 1);
	switch (p[0] % 3) {
	case 0:
		try_path(text);
		break;
	case 1:
		try_filters(text);
		try_mask(text);
		break;
	default:
		if (base64_decode(text, &b) == 0)
			bytes_set(&b, NULL, 0);
		if (base64url_decode(text, &b) == 0)
			bytes_set(&b, NULL, 0);
	}
	free(text);
	return 0;
}
