/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runs a fuzz target with a corpus directory, and with mutations of it from a fixed seed. MESH_FUZZ_PERCENT scales their number. */
#pragma once

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/support/test.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static inline size_t replay_file(const char *path, unsigned mutations)
{
	static uint32_t seed = 1;
	FILE *f = fopen(path, "rb");
	if (!f)
		return 0;
	uint8_t *bytes = malloc(1 << 20);
	size_t n = fread(bytes, 1, 1 << 20, f);
	fclose(f);
	for (unsigned i = 0; i <= mutations; i++) {
		size_t len = n;
		uint8_t *copy = malloc(n ? n : 1); /* an exact size, so that a sanitizer finds reads after the end */
		memcpy(copy, bytes, n);
		for (unsigned k = 0; i && n && k < 1 + i % 4; k++) {
			seed = seed * 1664525u + 1013904223u;
			copy[(seed >> 8) % n] = (uint8_t)(seed >> 24);
		}
		if (i % 5 == 4 && n) {
			len = (seed >> 4) % n;
			uint8_t *cut = malloc(len ? len : 1);
			memcpy(cut, copy, len);
			free(copy);
			copy = cut;
		}
		LLVMFuzzerTestOneInput(copy, len);
		free(copy);
	}
	free(bytes);
	return 1;
}

/* Returns the number of files. dir is relative to the source's top directory. */
static inline size_t replay_corpus(const char *dir, unsigned mutations)
{
	const char *percent = getenv("MESH_FUZZ_PERCENT");
	if (percent)
		mutations = (mutations * (unsigned)atoi(percent) + 99) / 100;
	size_t files = 0;
	DIR *d = opendir(dir);
	if (!d)
		return 0;
	for (struct dirent *e; (e = readdir(d));) {
		char path[512];
		if (e->d_name[0] == '.')
			continue;
		snprintf(path, sizeof(path), "%s/%s", dir, e->d_name);
		files += replay_file(path, mutations);
	}
	closedir(d);
	return files;
}

struct replay {
	const char *dir;
	unsigned mutations;
	size_t min_files;
};

static inline void replay_test(void **state)
{
	const struct replay *r = *state;
	assert_true(replay_corpus(r->dir, r->mutations) >= r->min_files);
}

/* Runs the one test of a target: dir has at least min_files files, and the target survives them and their mutations. */
static inline int replay_main(const char *dir, unsigned mutations, size_t min_files)
{
	struct replay r = { dir, mutations, min_files };
	const struct CMUnitTest tests[] = {
		{ .name = "corpus_is_survived", .test_func = replay_test, .initial_state = &r },
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
