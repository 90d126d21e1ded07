/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/pool.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "control/features/volumes/helpers/tree.h"

struct pair {
	struct index_key path, key;
};

void pool_name(struct index_key key, char out[POOL_NAME])
{
	snprintf(out, POOL_NAME, "%016" PRIx64 "%016" PRIx64, key.a, key.b);
}

static FILE *open_list(int work, int flags, const char *mode)
{
	int fd = openat(work, POOL_LIST, flags | O_CLOEXEC, 0600);
	FILE *list = fd < 0 ? NULL : fdopen(fd, mode);
	if (!list)
		tree_fail("open the state of the copy");
	return list;
}

FILE *pool_list_open(int work)
{
	tree_remove(work, POOL_LIST);
	return open_list(work, O_WRONLY | O_CREAT | O_EXCL, "w");
}

void pool_list_add(FILE *list, struct index_key path, struct index_key key)
{
	if (!fwrite(&(struct pair){ path, key }, sizeof(struct pair), 1, list))
		tree_fail("write the state of the copy");
}

void pool_list_close(FILE *list, int work)
{
	if (fclose(list))
		tree_fail("write the state of the copy");
	tree_remove(work, VOLUME_POOL);
}

struct rebuild {
	FILE *list;
	int pool;
	struct pair next;
	bool has_next;
};

static void read_pair(struct rebuild *r)
{
	r->has_next = fread(&r->next, sizeof(r->next), 1, r->list) == 1;
}

static void rebuild_dir(struct rebuild *r, int dir, struct index_key key)
{
	struct tree_names names = tree_list(dir);
	for (size_t i = 0; i < names.n; i++) {
		if (!r->has_next)
			break;

		struct index_key path = index_key_of(key, names.v[i]);
		int subdir = openat(dir, names.v[i], O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
		if (subdir >= 0) {
			rebuild_dir(r, subdir, path);
			close(subdir);
		} else if (!memcmp(&path, &r->next.path, sizeof(path))) {
			char pooled[POOL_NAME];
			pool_name(r->next.key, pooled);
			if (linkat(dir, names.v[i], r->pool, pooled, 0))
				tree_fail("link");
			read_pair(r);
		}
	}
	tree_names_free(&names);
}

void pool_rebuild(int work, int top, int pool)
{
	struct rebuild r = { .list = open_list(work, O_RDONLY, "r"), .pool = pool };
	read_pair(&r);
	rebuild_dir(&r, top, (struct index_key){ 0 });
	(void)fclose(r.list); /* The list was only read. */
}
