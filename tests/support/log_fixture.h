/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For tests of containers' logs: the shim's writer, in a working directory of its own. */
#pragma once

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/os/fs.h"
#include "control/helpers/shared/logw.h"

#define SOME_TIME 1700000000123456789LL

static char dir[64], json[80];
static struct logw w;

static inline int log_setup(void **)
{
	strcpy(dir, "/tmp/mesh-log-XXXXXX");
	w.fd = -1;
	return !mkdtemp(dir) || chdir(dir) || snprintf(json, sizeof(json), "%s/c-json.log", dir) < 0;
}

static inline int log_teardown(void **)
{
	close(w.fd);
	fs_remove_tree(dir);
	return chdir("/");
}

#define LOG(name) cmocka_unit_test_setup_teardown(name, log_setup, log_teardown)

/* As the shim of the container's next run does. */
static inline void reopen(struct logw_conf c)
{
	close(w.fd);
	logw_open(&w, &c);
}

static inline void write_lines(int from, int to)
{
	char line[64];
	for (int i = from; i < to; i++)
		logw_put(&w, 0, line, (size_t)snprintf(line, sizeof(line), "line %d\n", i), 1700000000000000000LL + i);
	logw_flush(&w);
}
