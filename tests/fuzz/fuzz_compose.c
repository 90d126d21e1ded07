/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Stack files: one, or two separated by a line "--- over". What follows a line "--- file" is the text of each *.yml
 * that they name, and what follows "--- env" that of each .env. Accepted ones are printed and must read back.
 */
#include <assert.h>
#include <errno.h>
#include <stdint.h>

#include "tests/support/compose.h"

static const char *fuzz_variable(void *, const char *name)
{
	return !strcmp(name, "A")   ? "1"
	       : !strcmp(name, "E") ? ""
	       : !strcmp(name, "L") ? "a long value: with, [signs]"
	                            : NULL;
}

static struct compose_file named_file, named_env;

/* Cuts off what follows the mark. */
static struct compose_file cut_at(const uint8_t *data, size_t *size, const char *mark)
{
	const char *at = memmem(data, *size, mark, strlen(mark)), *end = (const char *)data + *size;

	if (!at)
		return (struct compose_file){ 0 };
	*size -= (size_t)(end - at);
	return (struct compose_file){ "b.yml", at + strlen(mark), (size_t)(end - at) - strlen(mark) };
}

/* The contents of any other file are its name. */
static int fuzz_read(void *, const char *path, size_t max, struct buf *out, struct mesh_err *err)
{
	if (strstr(path, "gone"))
		return mesh_fail(err, -ENOENT, "open %.100s", path);
	const struct compose_file *f = strstr(path, ".yml") ? &named_file : strstr(path, "/.env") ? &named_env : NULL;
	if (f && f->text)
		buf_put(out, f->text, f->len);
	else if (strlen(path) < max)
		buf_printf(out, "A=%s\nB\nC=x\n", path);
	return 0;
}

static const struct compose_opts fuzz_opts = {
	.env = { fuzz_variable, NULL }, .read = fuzz_read, .workdir = "/w", .home = "/h"
};

static void read_back(struct compose *c)
{
	struct compose_opts raw = fuzz_opts;
	struct compose again = { 0 };
	struct mesh_err err = { 0 };
	struct buf text = { 0 };

	raw.raw = true;
	compose_emit(c, &text);
	struct compose_file f = { "emitted", buf_str(&text), text.len };
	if (text.len <= COMPOSE_MAX_FILE && compose_load(&again, &f, 1, &raw, &err) < 0) {
		fprintf(stderr, "%s\n%s\n", err.msg, buf_str(&text));
		abort();
	}
	compose_fini(&again);
	buf_fini(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	named_env = cut_at(data, &size, "--- env\n");
	named_file = cut_at(data, &size, "--- file\n");
	const struct compose_file over = cut_at(data, &size, "--- over\n");
	const struct compose_file files[2] = { { "a.yml", (const char *)data, size }, over };
	struct mesh_err err = { 0 };
	struct compose c = { 0 };
	json_t *plan = NULL;

	struct compose_opts opts = fuzz_opts;
	opts.as_compose = !compose_is_for_swarm(files, over.text ? 2 : 1);
	int rc = compose_load(&c, files, over.text ? 2 : 1, &opts, &err);
	if (rc < 0)
		assert(err.code < 0 && err.msg[0]);
	else
		read_back(&c);
	if (!rc && compose_plan(&c, "st", &plan, &err) < 0)
		assert(err.code < 0 && err.msg[0]);
	json_decref(plan);
	compose_fini(&c);
	return 0;
}
