/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/layer/implied.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "control/helpers/layer/layer.h"

static struct {
	void *paths; /* a tree of search.h */
	int error;
	FILE *out;
} list;

int implied_open(const char *layer)
{
	char path[PATH_MAX];
	snprintf(path, sizeof(path), "%s" LAYER_IMPLIED, layer);
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	list.out = fd < 0 ? NULL : fdopen(fd, "w");
	return list.out ? 0 : errno;
}

static int compare(const void *a, const void *b)
{
	return strcmp(a, b);
}

void implied_note(const char *path, bool implied)
{
	char **found = tfind(path, &list.paths, compare);
	if (implied && !found) {
		char *copy = strdup(path);
		if (!copy || !tsearch(copy, &list.paths, compare))
			list.error = ENOMEM;
	} else if (!implied && found) {
		char *copy = *found;
		tdelete(path, &list.paths, compare);
		free(copy);
	}
}

static void write_one(const void *node, VISIT when, int)
{
	const char *path = *(char *const *)node;
	if (when == postorder || when == leaf)
		fwrite(path, strlen(path) + 1, 1, list.out); /* implied_write asks ferror */
}

int implied_write(void)
{
	if (list.error)
		return list.error;
	twalk(list.paths, write_one);
	return ferror(list.out) | fclose(list.out) ? errno : 0;
}
