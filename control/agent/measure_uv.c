/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/core/work.h"
#include "control/agent/measure.h"
#include "control/agent/volume/volume.h"

struct measuring {
	struct work w;
	struct str_list dirs;
	int64_t *bytes;
	agent_bytes_fn cb;
	void *arg;
};

static void measure_run(struct work *w)
{
	struct measuring *m = CONTAINER_OF(w, struct measuring, w);
	for (size_t i = 0; i < m->dirs.n; i++) {
		const char *dir = m->dirs.v[i];
		bool skip = !*dir || work_cancelled(w) || volume_remote(agent_of(w), dir);
		m->bytes[i] = skip ? -1 : fs_tree_bytes(dir);
	}
}

static void measure_done(struct work *w, int status)
{
	CLEAN_FREE struct measuring *m = CONTAINER_OF(w, struct measuring, w);
	for (size_t i = 0; status && i < m->dirs.n; i++)
		m->bytes[i] = -1;
	m->cb(m->arg, m->bytes);
	strs_clear(&m->dirs);
	free(m->bytes);
}

void agent_measure(struct agent *a, const struct str_list *dirs, agent_bytes_fn cb, void *arg)
{
	struct measuring *m = XNEW(struct measuring);
	*m = (struct measuring){ .cb = cb, .arg = arg };
	m->bytes = xcalloc(dirs->n + 1, sizeof(*m->bytes));
	strs_add_all(&m->dirs, dirs);
	work_group_start(&a->work, &m->w, WORK_DISK, measure_run, measure_done);
}
