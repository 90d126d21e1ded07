/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/copies/copies.h"

#include "base/mem.h"

const struct md_volume *volume_get(const struct store_tx *tx, const char *name)
{
	char id[MESH_ID_LEN + 1];
	md_volume_id(name, id);
	return store_tx_get(tx, STORE_VOLUME, id);
}

struct md_volume *volume_edit(struct store_tx *tx, const char *name)
{
	char id[MESH_ID_LEN + 1];
	md_volume_id(name, id);
	struct md_volume *v = store_tx_edit(tx, STORE_VOLUME, id);
	if (v)
		return v;
	v = store_tx_create(tx, STORE_VOLUME, id);
	v->name = xstrdup(name);
	return v;
}

static struct md_volume_copy *copy_on(struct md_volume *v, const char *node)
{
	const struct md_volume_copy *c = md_volume_copy_on(v, node);
	return c ? &v->copies.v[c - v->copies.v] : NULL;
}

struct md_volume_copy *volume_copy_add(struct md_volume *v, const struct md_node *node)
{
	struct md_volume_copy *c = copy_on(v, node->meta.id);
	if (!c) {
		c = LIST_ADD(&v->copies);
		mesh_id_set(c->node.s, node->meta.id);
		c->size = -1;
	}
	str_set(&c->hostname, node->description.hostname);
	return c;
}

void volume_copy_drop(struct store_tx *tx, struct md_volume *v, const char *node)
{
	struct md_volume_copy *c = copy_on(v, node);
	if (!c)
		return;
	sch_clear(&md_volume_copy_schema, c);
	memmove(c, c + 1, (size_t)(v->copies.v + --v->copies.n - c) * sizeof(*c));
	if (v->copies.n || v->forgotten)
		return;
	char id[MESH_ID_LEN + 1];
	mesh_id_set(id, v->meta.id);
	store_tx_delete(tx, STORE_VOLUME, id);
}

static void unbind(struct md_volume_copy *c, const char *service)
{
	size_t kept = 0;
	for (size_t i = 0; i < c->services.n; i++)
		if (streq(c->services.v[i], service))
			free(c->services.v[i]);
		else
			c->services.v[kept++] = c->services.v[i];
	c->services.n = kept;
}

void volume_bind(struct md_volume *v, const char *service, const struct md_node *node)
{
	struct md_volume_copy *to = volume_copy_add(v, node);
	for (size_t i = 0; i < v->copies.n; i++)
		if (&v->copies.v[i] != to)
			unbind(&v->copies.v[i], service);
	strs_add_once(&to->services, service);
	to->old = to->moved = false;
	v->forgotten = false;
}

static void give_up(struct md_volume_copy *c)
{
	strs_clear(&c->services);
	c->old = true;
	c->moved = false;
}

void volume_switch(struct md_volume *v, const char *from, const struct md_node *to)
{
	struct md_volume_copy *next = volume_copy_add(v, to), *last = copy_on(v, from);
	next->old = next->moved = false;
	v->forgotten = false;
	if (!last || last == next)
		return;
	for (size_t i = 0; i < last->services.n; i++)
		strs_add_once(&next->services, last->services.v[i]);
	give_up(last);
}

const struct md_task *volume_user(const struct store *s, const char *name, const char *node)
{
	struct store_list l = store_tasks_of_node(s, node);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (!md_task_ended(t) && t->status.state >= MD_TASK_ASSIGNED && md_task_mounts(t, name, false))
			return t;
	}
	return NULL;
}

/* ---- requests ---- */

/* A copy may become old unless a task that should go on has it. On a silent node such a task may still run. */
static int check_unused(const struct store *s, const struct md_volume *v, const struct md_volume_copy *c,
                        struct mesh_err *err)
{
	struct store_list l = store_tasks_of_node(s, c->node.s);
	for (size_t i = 0; i < l.n && !c->old; i++) {
		const struct md_task *t = l.v[i];
		if (store_get(s, STORE_NODE, c->node.s) && md_task_wanted(t) && md_task_mounts(t, v->name, false) &&
		    !ID_EMPTY(t->service))
			return mesh_fail(
				err, MESH_E_CONFLICT,
				"volume %s: service %s uses the copy on %s. Stop it first: meshctl service scale "
				"%s=0",
				v->name, t->service_name, c->hostname, t->service_name);
	}
	return 0;
}

static size_t copies_in_use(const struct md_volume *v, const char *except)
{
	size_t n = 0;
	for (size_t i = 0; v && i < v->copies.n; i++)
		n += v->copies.v[i].services.n && !streq(v->copies.v[i].node.s, except);
	return n;
}

/* Is the copy one of those that a request gives up? */
static bool is_meant(const struct md_volume_copy *c, const char *from, const char *keep)
{
	return !streq(c->node.s, keep) && (!from || !c->services.n || streq(c->node.s, from));
}

/* keep: the node whose copy stays, or "". */
static int check_request(const struct store_tx *tx, const struct md_volume *v, const char *from, const char *keep,
                         struct mesh_err *err)
{
	if (from && !md_volume_copy_on(v, from))
		return mesh_fail(err, MESH_E_NOT_FOUND, "volume %s: the node of --from has no copy of it", v->name);
	if (!from && copies_in_use(v, keep) > 1)
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"volume %s: several copies are in use (meshctl volume ls). Name the one to give up with "
			"--from NODE",
			v->name);
	int rc = 0;
	for (size_t i = 0; i < v->copies.n && !rc; i++)
		if (is_meant(&v->copies.v[i], from, keep))
			rc = check_unused(store_tx_base(tx), v, &v->copies.v[i], err);
	return rc;
}

/* Does a task wait that would mount the volume? Its copy may be on a node that has not reported yet. */
static bool is_awaited(const struct store *s, const char *name)
{
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		if (md_task_wanted(t) && ID_EMPTY(t->node) && md_task_mounts(t, name, false))
			return true;
	return false;
}

static int not_found(const char *name, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_NOT_FOUND, "volume %s not found", name);
}

int volume_forget(struct store_tx *tx, const char *name, const char *from, struct mesh_err *err)
{
	if (!volume_get(tx, name) && !is_awaited(store_tx_base(tx), name))
		return not_found(name, err);
	struct md_volume *v = volume_edit(tx, name);
	int rc = check_request(tx, v, from, "", err);
	if (rc)
		return rc;
	for (size_t i = 0; i < v->copies.n; i++)
		if (is_meant(&v->copies.v[i], from, ""))
			give_up(&v->copies.v[i]);
	v->forgotten = true;
	return 0;
}

int volume_use(struct store_tx *tx, const char *name, const struct md_node *node, const char *from,
               struct mesh_err *err)
{
	const struct md_volume *known = volume_get(tx, name);
	if (!known && !is_awaited(store_tx_base(tx), name))
		return not_found(name, err);
	/* Of a node that does not report its volumes, only the user knows what it has. */
	if (node->volumes_known && !md_volume_copy_on(known, node->meta.id))
		return mesh_fail(
			err, MESH_E_NOT_FOUND,
			"volume %s: node %s has no copy of it. To bring the data there: meshctl volume move %s %s",
			name, node->description.hostname, name, node->description.hostname);
	struct md_volume *v = volume_edit(tx, name);
	int rc = check_request(tx, v, from, node->meta.id, err);
	if (rc)
		return rc;
	volume_switch(v, node->meta.id, node);
	for (size_t i = 0; i < v->copies.n; i++)
		if (is_meant(&v->copies.v[i], from, node->meta.id))
			volume_switch(v, v->copies.v[i].node.s, node);
	return 0;
}
