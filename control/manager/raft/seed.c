/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/raft/seed.h"

#include "base/core/mem.h"
#include "control/manager/raft/mark.h"

struct raft_seed {
	struct wal *wal;
	char *dir;
	uint64_t index, term; /* of the last entry; the latest the log knows */
};

static int replay(const struct raft_seed_config *c, const struct wal_content *w, struct mesh_err *err)
{
	int rc = w->snap.index ? c->restore(c->arg, w->snap.data.data, w->snap.data.len, err) : 0;
	for (size_t i = 0; !rc && i < w->entries.len; i++) {
		const struct raft_entry *e = w->entries.data[i];
		struct mesh_err refused = { 0 };
		if (e->type != RAFT_COMMAND || c->apply(c->arg, e->index, e->p, e->n, &refused) != MESH_E_CORRUPT)
			continue;
		rc = MESH_E_CORRUPT;
		if (err)
			*err = refused;
	}
	return rc ? mesh_wrap(err, rc, "%s", c->dir) : 0;
}

int raft_seed_open(const struct raft_seed_config *c, struct raft_seed **out, struct mesh_err *err)
{
	struct wal_content w;
	struct raft_seed *s = XNEW(struct raft_seed);
	int rc = wal_open(c->dir, c->cluster, c->key, &s->wal, &w, err);
	if (rc) {
		free(s);
		return rc;
	}
	s->index = w.entries.len ? w.entries.data[w.entries.len - 1]->index : w.snap.index;
	s->term = w.term;
	s->dir = xstrdup(c->dir);
	rc = replay(c, &w, err);
	wal_content_fini(&w);
	if (rc) {
		raft_seed_close(s);
		return rc;
	}
	*out = s;
	return 0;
}

uint64_t raft_seed_index(const struct raft_seed *s)
{
	return s->index;
}

int raft_seed_write(struct raft_seed *s, uint64_t member, uint64_t index, uint64_t term, struct buf *data,
                    struct mesh_err *err)
{
	/* After a crash before the reset below, wal_open writes it. */
	struct wal_snapshot snap = { .index = s->index > index ? s->index : index,
		                     .term = (s->term > term ? s->term : term) + 1,
		                     .conf = { .n = 1, .m = { { member, true } } },
		                     .data = *data };
	struct wal_batch batch = { 0 };
	*data = (struct buf){ 0 };
	int rc = wal_snapshot_write(s->wal, &snap, err);
	if (!rc) {
		wal_batch_reset(&batch, snap.index, snap.term);
		wal_batch_state(&batch, snap.term, 0);
		rc = wal_write(s->wal, &batch, err);
	}
	if (!rc)
		raft_mark_remove(s->dir);
	wal_batch_fini(&batch);
	buf_fini(&snap.data);
	return rc;
}

void raft_seed_close(struct raft_seed *s)
{
	wal_close(s->wal);
	free(s->dir);
	free(s);
}
