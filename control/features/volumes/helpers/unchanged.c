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
#define BATCH 512 /* blocks that a thread takes at a time */

struct search {
	uint8_t *file;
	const uint8_t *secret;
	struct index_block *blocks; /* one that differs gets the number INDEX_END */
	size_t n;
	atomic_size_t next;
};

static void compare(const struct search *s, struct index_block *b, size_t n)
{
	uint8_t *first = s->file + (size_t)b->number * INDEX_BLOCK;
	size_t bytes = (size_t)(b[n - 1].number - b->number + 1) * INDEX_BLOCK;
	for (struct index_block now; n; n--, b++)
		if (!index_hash(s->file + (size_t)b->number * INDEX_BLOCK, INDEX_BLOCK, b->number, &now) ||
		    memcmp(&now, b, sizeof(now)))
			b->number = INDEX_END;
	(void)madvise(first, bytes, MADV_DONTNEED); /* otherwise munmap does this work on one core */
}

static void *search_run(void *arg)
{
	struct search *s = arg;
	index_hash_init(s->secret);
	for (size_t at; (at = atomic_fetch_add(&s->next, BATCH)) < s->n;)
		compare(s, s->blocks + at, MIN(BATCH, s->n - at));
	return NULL;
}

static void search_on_all_cores(struct search *s)
{
	pthread_t threads[THREADS_MAX];
	cpu_set_t cores;
	int started = 0, wanted = sched_getaffinity(0, sizeof(cores), &cores) ? THREADS_MAX : CPU_COUNT(&cores);
	while (started + 1 < MIN(wanted, THREADS_MAX) && !pthread_create(&threads[started], NULL, search_run, s))
		started++;
	(void)search_run(s);
	while (started)
		pthread_join(threads[--started], NULL);
}

/* The signal comes only in index_hash, which holds no lock of the C library. */
static void on_bus_error(int sig)
{
	(void)sig;
	tree_stop(VOLUME_EXIT_CHANGED, "%.300s: it has shrunk or become unreadable while it was read", tree_path());
}

struct index_block *unchanged_find(int fd, int64_t size, const struct index_file *old, const uint8_t secret[16])
{
	struct search s = { .secret = secret };
	size_t kept = 0;
	while (index_blocks(old)[s.n].number < MIN(size / INDEX_BLOCK, INDEX_END))
		s.n++;
	if (s.n <= BATCH || (s.file = mmap(NULL, (size_t)size, PROT_READ, MAP_SHARED, fd, 0)) == MAP_FAILED)
		return NULL;
	size_t bytes = (s.n + 1) * sizeof(*s.blocks);
	s.blocks = memcpy(tree_alloc(NULL, bytes), index_blocks(old), bytes);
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
