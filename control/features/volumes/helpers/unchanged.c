/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/unchanged.h"

#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>

#include "control/features/volumes/helpers/tree.h"

#define THREADS_MAX 8
#define BATCH 512 /* A thread takes this many blocks at a time. */

struct search {
	uint8_t *file;
	const uint8_t *secret;
	struct index_block *blocks; /* A block that differs gets the number INDEX_END. */
	size_t n;
	atomic_size_t next;
};

static bool is_unchanged(const struct search *s, const struct index_block *old)
{
	struct index_block now;
	if (!index_hash(s->file + (size_t)old->number * INDEX_BLOCK, INDEX_BLOCK, old->number, &now))
		return false;
	return !memcmp(&now, old, sizeof(now));
}

static void compare(const struct search *s, struct index_block *b, size_t n)
{
	uint8_t *first = s->file + (size_t)b[0].number * INDEX_BLOCK;
	size_t bytes = (size_t)(b[n - 1].number - b[0].number + 1) * INDEX_BLOCK;

	for (size_t i = 0; i < n; i++)
		if (!is_unchanged(s, &b[i]))
			b[i].number = INDEX_END;

	(void)madvise(first, bytes, MADV_DONTNEED); /* Otherwise munmap does this work on one core. */
}

static void *search_run(void *arg)
{
	struct search *s = arg;
	index_hash_init(s->secret);

	for (;;) {
		size_t at = atomic_fetch_add(&s->next, BATCH);
		if (at >= s->n)
			return NULL;
		compare(s, s->blocks + at, MIN(BATCH, s->n - at));
	}
}

static int thread_count(void)
{
	cpu_set_t cores;
	if (sched_getaffinity(0, sizeof(cores), &cores))
		return THREADS_MAX;
	return MIN(CPU_COUNT(&cores), THREADS_MAX);
}

static void search_on_all_cores(struct search *s)
{
	pthread_t threads[THREADS_MAX];
	int wanted = thread_count() - 1; /* The calling thread searches too. */
	int started = 0;
	while (started < wanted) {
		if (pthread_create(&threads[started], NULL, search_run, s))
			break;
		started++;
	}

	(void)search_run(s);
	while (started)
		pthread_join(threads[--started], NULL);
}

/* The signal comes only in index_hash, which holds no lock of the C library. */
static void on_bus_error(int)
{
	tree_stop(VOLUME_EXIT_CHANGED, "%.300s: it has shrunk or become unreadable while it was read", tree_path());
}

struct index_block *unchanged_find(int fd, int64_t size, const struct index_file *old, const uint8_t secret[16])
{
	struct search s = { .secret = secret };
	size_t kept = 0;
	while (index_blocks(old)[s.n].number < MIN(size / INDEX_BLOCK, INDEX_END))
		s.n++;
	if (s.n <= BATCH)
		return NULL;

	s.file = mmap(NULL, (size_t)size, PROT_READ, MAP_SHARED, fd, 0);
	if (s.file == MAP_FAILED)
		return NULL;
	size_t bytes = (s.n + 1) * sizeof(*s.blocks);
	s.blocks = tree_alloc(NULL, bytes);
	memcpy(s.blocks, index_blocks(old), bytes);

	(void)signal(SIGBUS, on_bus_error);
	search_on_all_cores(&s);
	(void)signal(SIGBUS, SIG_DFL);
	munmap(s.file, (size_t)size);

	for (size_t i = 0; i < s.n; i++)
		if (s.blocks[i].number != INDEX_END)
			s.blocks[kept++] = s.blocks[i];
	s.blocks[kept].number = INDEX_END;
	return s.blocks;
}
