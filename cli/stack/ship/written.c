/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/ship/written.h"

#include <sys/param.h>
#include <tar.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "cli/core/tar.h"

#define NUMBER_BYTES 12

/* A node gives all shipped files the time at which the newest of the service's configs was created. */
static int64_t shipped_at(struct cli *c, const json_t *task)
{
	int64_t latest = 0;

	EACH(ref, jo(task, "Spec.ContainerSpec.Configs")) {
		CLEAN_FREE char *id = url_dup(js(ref, "ConfigID"));
		JSON_CLEAN config = NULL;
		int64_t at;
		if (!api_get(c, &config, NULL, "/configs/%s", id) && !clock_parse(js(config, "CreatedAt"), &at))
			latest = MAX(latest, at / NS_PER_SEC);
	}
	return latest;
}

static uint64_t number_at(const char field[NUMBER_BYTES])
{
	char text[NUMBER_BYTES + 1] = "";

	memcpy(text, field, NUMBER_BYTES);
	return strtoull(text, NULL, 8) & INT64_MAX;
}

/* Reads an archive up to its first file that is newer than the time. */
static char *first_newer(struct http *from, int64_t time)
{
	CLEAN_BUF struct buf b = { 0 };
	struct mesh_err ignored = { 0 };
	uint64_t skipped = 0;

	for (int more = 1; more > 0;) {
		more = http_read(from, &b, &ignored);

		size_t at = 0;
		for (; at + TAR_BLOCK <= b.len; at += TAR_BLOCK) {
			const struct tar_header *h = (const void *)(b.data + at);
			if (skipped) {
				skipped--;
				continue;
			}
			if (h->type == REGTYPE && (int64_t)number_at(h->mtime) > time)
				return xstrndup(h->name, strnlen(h->name, sizeof(h->name)));
			skipped = (number_at(h->size) + TAR_BLOCK - 1) / TAR_BLOCK;
		}
		buf_consume(&b, at);
	}
	return NULL;
}

static char *written_by(struct cli *c, const json_t *task, const char *target)
{
	CLEAN_FREE char *id = url_dup(js(task, "Status.ContainerStatus.ContainerID"));
	CLEAN_FREE char *path = url_dup(target);
	CLEAN_FREE char *url = xasprintf("/containers/%s/archive?path=%s", id, path);
	struct mesh_err ignored = { 0 };
	int64_t time = shipped_at(c, task);

	if (!time || api_stream(c, &(struct http_request){ .method = "GET", .path = url }, &ignored))
		return NULL;

	char *file = first_newer(c->http, time);
	http_free(TAKE(c->http));
	return file;
}

char *written_file(struct cli *c, const json_t *service, const char *target)
{
	CLEAN_FREE char *filter = api_filter1("service", js(service, "ID"));
	JSON_CLEAN tasks = NULL;

	if (api_get(c, &tasks, NULL, "/tasks?filters=%s", filter))
		return NULL;

	EACH(task, tasks) {
		if (!streq(js(task, "Status.State"), "running") || !streq(js(task, "DesiredState"), "running"))
			continue;

		CLEAN_FREE char *file = written_by(c, task, target);
		if (file)
			return xasprintf("%.12s:%s%s", js(task, "Status.ContainerStatus.ContainerID"), target,
			                 strchrnul(file, '/'));
	}
	return NULL;
}
