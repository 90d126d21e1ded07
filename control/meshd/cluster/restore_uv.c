/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Nothing changes before the whole backup was read and verified. The new manager takes the place of the one that
 * was at its address, if there was one: other nodes then find it as they found that.
 */

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/blocking/work_uv.h"
#include "control/manager/swarm/recovery.h"
#include "control/manager/raft/seed.h"
#include "control/manager/store/restoring.h"
#include "control/meshd/cluster/certificate.h"
#include "control/meshd/cluster/cluster.h"
#include "control/meshd/cluster/probe.h"
#include "control/meshd/cluster/restore.h"
#include "control/meshd/manager/backup.h"
#include "control/meshd/worker/network.h"
#include "control/migrate/store.h"
#include "control/model/nodes/pool.h"
#include "control/net/sealed_file.h"

struct api_restore {
	struct meshd *m;
	const struct api_restore_ops *ops;
	void *arg;
	char *passphrase, *advertise, *listen, *data_path;
	uint8_t header[SEALED_HEADER_BYTES];
	size_t have; /* of it */
	struct sealed_reader file;
	struct buf clear; /* what came so far */
	struct work work; /* makes the key */
	struct seal_key *key;
	int rc;
	struct mesh_err err;
	char backup[CLOCK_TEXT_MAX]; /* It is "" for a state that comes from no repository. */
	bool drill;
	bool paused, working, reads, closed;
	struct backup_about about; /* what was read, once it was found right */
	struct store *store;
};

static void release(struct api_restore *r)
{
	r->closed = true;
	work_cancel(&r->work);
	if (r->working)
		return; /* the thread has the passphrase still */
	free_secret(r->passphrase);
	free(r->advertise);
	free(r->listen);
	free(r->data_path);
	seal_key_free(r->key);
	sealed_reader_fini(&r->file);
	buf_fini_secret(&r->clear);
	sch_clear(&backup_about_schema, &r->about);
	store_free(r->store);
	free(r);
}

static void finish(struct api_restore *r, int code, const struct mesh_err *err)
{
	struct meshd *m = r->m;
	m->busy = false;
	if (code)
		log_warn("no swarm was restored reason=\"%s\"", mesh_err_text(err, code));
	else
		log_info("swarm restored cluster=%s node=%s", m->st.cluster.s, m->st.node.s);
	r->ops->on_done(r->arg, code, code ? NULL : m->st.node.s, err);
	release(r);
}

/* ---- a swarm of what was read ---- */

static int apply(struct store *s, struct store_tx *tx, struct mesh_err *err)
{
	struct buf cmd = { 0 };
	store_tx_encode(tx, &cmd);
	store_tx_free(tx);
	int rc = store_apply(s, store_index(s) + 1, cmd.data, cmd.len, err);
	buf_fini_secret(&cmd);
	return rc;
}

/* The manager that was where this node is now, or a new node. */
static void choose_node(struct meshd *m, const struct store *s)
{
	mesh_id_make(&m->rng, m->st.node.s);
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n->manager && streq(n->manager->addr, m->st.announced))
			mesh_id_set(m->st.node.s, n->meta.id);
	m->st.managers.v[0].node = m->st.node;
	m->st.member = 0;
	while (m->st.member < 2)
		m->st.member = mesh_rng_next(&m->rng);
}

/* The labels name the provider's machine that the node was. */
static void drop_machine_labels(struct md_node *n)
{
	struct str_map kept = { 0 };
	LIST_EACH(&n->spec.labels, const struct str_pair, l)
		if (!starts_with(l->key, MD_LABEL_MACHINE))
			smap_set(&kept, l->key, l->value);
	smap_clear(&n->spec.labels);
	n->spec.labels = kept;
}

static int put_node(struct meshd *m, struct store *s, bool paused, struct mesh_err *err)
{
	struct store_tx *tx = store_tx_new(s, clock_wall_ns());
	struct md_node *n = store_tx_edit(tx, STORE_NODE, m->st.node.s);
	if (!n)
		n = store_tx_create(tx, STORE_NODE, m->st.node.s);
	if (!streq(n->description.hostname, m->opt->hostname))
		drop_machine_labels(n);
	if (paused)
		restoring_pause(n);
	n->status.state = MD_NODE_READY;
	str_set(&n->status.addr, m->st.advertise_addr);
	sch_clear(&md_node_description_schema, &n->description);
	agent_describe(m->agent, &n->description);
	options_describe(m->opt, &n->description);
	network_describe(m->network, &n->description);
	n->description.level = store_level_known;
	int rc = apply(s, tx, err);
	if (rc)
		return rc;
	tx = store_tx_new(s, clock_wall_ns());
	alone_begin(tx, &(struct alone){ m->st.node.s, m->st.member, m->st.announced }, &m->rng);
	return apply(s, tx, err);
}

/* The cluster is a copy until its owner ends this pause. */
static int begin_pause(struct api_restore *r, struct mesh_err *err)
{
	if (!*r->backup || !store_get(r->store, STORE_BACKUP, MD_BACKUP_ID))
		return 0;

	struct store_tx *tx = store_tx_new(r->store, clock_wall_ns());
	char now[CLOCK_TEXT_MAX];
	struct md_backup *b = store_tx_edit(tx, STORE_BACKUP, MD_BACKUP_ID);
	b->status.restored_at = store_tx_now(tx);
	b->status.drill = r->drill;
	str_set(&b->status.restored_from, r->backup);
	free(b->status.writer);
	b->status.writer = xasprintf("restored-%.19sZ", clock_format(store_tx_now(tx), now));
	restoring_begin(tx, r->backup);
	return apply(r->store, tx, err);
}

static int make_identity(struct meshd *m, const struct md_cluster *c, struct mesh_err *err)
{
	struct bytes key = { 0 }, cert = { 0 };
	int rc = certificate_issue(m, c, true, &key, &cert, err);
	if (!rc)
		rc = net_identity_new(&c->root_cert, &cert, &key, &m->identity, err);
	if (key.p)
		mesh_wipe(key.p, key.n);
	bytes_set(&key, NULL, 0);
	bytes_set(&cert, NULL, 0);
	return rc;
}

static int write_log(struct meshd *m, const struct store *s, uint64_t term, const char *keys, struct mesh_err *err)
{
	CLEAN_FREE char *dir = xasprintf("%s/raft", m->opt->state);
	struct seal_key *key = NULL;
	struct raft_seed *seed = NULL;
	struct buf data = { 0 };
	int rc = seal_key_make(keys, &key, err);
	struct raft_seed_config c = { .dir = dir,
		                      .cluster = hash64(m->st.cluster.s, strlen(m->st.cluster.s)),
		                      .key = key };
	if (!rc)
		rc = raft_seed_open(&c, &seed, err);
	if (!rc) {
		store_snapshot_encode(s, &data);
		rc = raft_seed_write(seed, m->st.member, store_index(s), term, &data, err);
		raft_seed_close(seed);
	}
	seal_key_free(key);
	return rc;
}

/* From here on things change on disk. The state file, the last one, puts the node into the swarm. */
static int write_swarm(struct api_restore *r, struct mesh_err *err)
{
	struct meshd *m = r->m;
	CLEAN_FREE char *keys = xasprintf("%s/identity", m->opt->state);
	state_forget_manager(m->opt->state); /* what a crash left */
	int rc = put_node(m, r->store, r->paused, err);
	if (!rc)
		rc = begin_pause(r, err);
	if (!rc)
		rc = net_identity_save(m->identity, keys, err);
	if (!rc)
		rc = write_log(m, r->store, r->about.term, keys, err);
	if (!rc)
		rc = state_save(m->opt->state, &m->st, err);
	return rc ? rc : cluster_start(m, err);
}

static void conclude(struct api_restore *r, int rc, const struct mesh_err *err)
{
	if (rc)
		cluster_undo(r->m);
	else
		certificate_watch(r->m);
	finish(r, rc, err);
}

static void on_probed(void *arg, const char *found)
{
	struct api_restore *r = arg;
	struct mesh_err err = { 0 };
	r->working = false;
	int rc = 0;
	if (r->closed || r->m->stopping)
		rc = mesh_fail(&err, MESH_E_CLOSED, "the client went away");
	else if (found && r->drill)
		rc = mesh_fail(&err, MESH_E_CONFLICT,
		               "manager %s of the original cluster answers: the machine of a drill must not reach "
		               "the original's nodes. Use another network, or block their addresses on this machine",
		               found);
	else if (found)
		rc = mesh_fail(
			&err, MESH_E_CONFLICT,
			"manager %s of this swarm answers: join it (swarm join), or let it go on alone (swarm init "
			"--force-new-cluster there). To go back to the backup, leave the swarm there first",
			found);
	if (!rc)
		rc = write_swarm(r, &err);
	if (!r->closed) {
		conclude(r, rc, &err);
		return;
	}
	cluster_undo(r->m);
	r->m->busy = false;
	release(r);
}

/* Reads what came, and fills in what this node is in that swarm. */
static int read_swarm(struct api_restore *r, struct mesh_err *err)
{
	struct meshd *m = r->m;
	int rc = backup_about_take(&r->about, &r->clear, err);
	if (!rc)
		rc = store_snapshot_decode(r->store, r->clear.data, r->clear.len, err);
	buf_fini_secret(&r->clear);
	uint64_t index = store_index(r->store);
	if (!rc)
		rc = migrate_loaded_store(r->store, &index, clock_wall_ns(), err);

	const struct md_cluster *c = store_cluster(r->store);
	if (!rc && (!c || !c->root_key.n))
		rc = mesh_fail(err, MESH_E_CORRUPT, "the backup holds no swarm");
	if (!rc)
		rc = cluster_addresses(m, r->advertise, r->listen, r->data_path, err);
	if (rc)
		return rc;
	m->st.cluster = r->about.cluster;
	m->st.manager = true;
	m->st.data_path_port = c->data_path_port;
	choose_node(m, r->store);
	return make_identity(m, c, err);
}

void restore_end(struct api_restore *r)
{
	struct mesh_err err = { 0 };
	int rc = r->reads ? sealed_read_end(&r->file, &err)
	                  : mesh_fail(&err, MESH_E_CORRUPT, "the backup is cut short: it has %zu bytes", r->have);
	if (rc) {
		finish(r, rc, &err);
		return;
	}
	r->store = store_new();
	rc = read_swarm(r, &err);
	if (rc) {
		conclude(r, rc, &err);
		return;
	}
	r->working = true;
	probe_managers(r->m, r->m->identity, r->store, r->m->st.announced, on_probed, r);
}

/* ---- the file ---- */

static void on_work(struct work *w)
{
	struct api_restore *r = CONTAINER_OF(w, struct api_restore, work);
	r->rc = sealed_key(r->header, r->passphrase, &r->key, &r->err);
}

static void on_worked(struct work *w, int status)
{
	struct api_restore *r = CONTAINER_OF(w, struct api_restore, work);
	if (status)
		r->rc = work_fail(&r->err, status, "making the key of the backup");
	r->working = false;
	if (r->closed) {
		release(r);
	} else if (r->rc) {
		finish(r, r->rc, &r->err);
	} else {
		sealed_reader_init(&r->file, r->header, TAKE(r->key));
		r->reads = true;
		r->ops->on_more(r->arg);
	}
}

/* Once it is whole, the key is made, and the rest of the file waits. */
static size_t take_header(struct api_restore *r, const uint8_t *p, size_t n)
{
	struct mesh_err err = { 0 };
	size_t take = sizeof(r->header) - r->have;
	if (take > n)
		take = n;
	memcpy(r->header + r->have, p, take);
	r->have += take;
	if (r->have < sizeof(r->header))
		return take;
	int rc = sealed_check(r->header, &err);
	if (rc) {
		finish(r, rc, &err);
		return n;
	}
	r->working = true;
	work_start(r->m->loop, &r->work, WORK_CPU, on_work, on_worked);
	return take;
}

size_t restore_data(struct api_restore *r, const void *p, size_t n)
{
	struct mesh_err err = { 0 };
	if (r->working)
		return 0;
	if (!r->reads)
		return take_header(r, p, n);
	int rc = sealed_read(&r->file, p, n, &r->clear, &err);
	if (rc)
		finish(r, rc, &err);
	return n;
}

struct api_restore *restore_open(struct meshd *m, const struct api_restore_request *q,
                                 const struct api_restore_ops *ops, void *arg)
{
	struct api_restore *r = XNEW(struct api_restore);
	*r = (struct api_restore){ .m = m, .ops = ops, .arg = arg, .paused = q->paused, .drill = q->drill };
	snprintf(r->backup, sizeof(r->backup), "%s", q->backup ?: "");
	r->passphrase = xstrdup(q->passphrase);
	r->advertise = xstrdup(q->advertise_addr ? q->advertise_addr : "");
	r->listen = xstrdup(q->listen_addr ? q->listen_addr : "");
	r->data_path = xstrdup(q->data_path_addr ? q->data_path_addr : "");
	m->busy = true;
	return r;
}

void restore_close(struct api_restore *r)
{
	if (!r->store) /* else the other managers are being asked, and then all is undone */
		r->m->busy = false;
	release(r);
}
