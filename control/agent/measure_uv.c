/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: disk usage of directories, counted on the thread pool: they may have millions of files. */
#include "control/agent/core/work.h"

struct measuring {
	struct agent_work w;
	struct str_list dirs;
	int64_t *bytes;
	agent_bytes_fn cb;
	void *arg;
};

static void measure_run(struct agent_work *w)
{
	struct measuring *m = CONTAINER_OF(w, struct measuring, w);
	for (size_t i = 0; i < m->dirs.n; i++)
		m->bytes[i] = *m->dirs.v[i] ? fs_tree_bytes(m->dirs.v[i]) : -1;
}

static void measure_done(struct agent_work *w)
{
	struct measuring *m = CONTAINER_OF(w, struct measuring, w);
	m->cb(m->arg, m->bytes);
	strs_clear(&m->dirs);
	free(m->bytes);
	free(m);
}

void agent_measure(struct agent *a, const struct str_list *dirs, agent_bytes_fn cb, void *arg)
{
	struct measuring *m = XNEW(struct measuring);
	*m = (struct measuring){ .w = { .run = measure_run, .done = measure_done }, .cb = cb, .arg = arg };
	m->bytes = xcalloc(dirs->n + 1, sizeof(*m->bytes));
	for (size_t i = 0; i < dirs->n; i++)
		strs_add(&m->dirs, dirs->v[i]);
	agent_work_start(a, &m->w);
}
