/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/runs/derive.h"

#include <inttypes.h>

#include "base/spec/folders.h"
#include "control/manager/admission/service_spec.h"
#include "control/model/container/tmpl.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/one_off.h"
#include "control/model/labels/slots.h"
#include "control/model/objects/node.h"
#include "control/model/objects/task.h"
#include "control/model/volumes/volumes.h"

/* ---- what the client asks for ---- */

static int check_asked(const struct md_container_spec *asked, struct mesh_err *err)
{
	const struct md_container_spec allowed = { .command = asked->command,
		                                   .args = asked->args,
		                                   .env = asked->env,
		                                   .user = asked->user,
		                                   .dir = asked->dir,
		                                   .tty = asked->tty,
		                                   .open_stdin = asked->open_stdin };

	if (!sch_equal(&md_container_spec_schema, asked, &allowed))
		return mesh_fail(
			err, MESH_E_INVALID,
			"a run takes only Command, Args, Env, User, Dir, TTY and OpenStdin. The rest is its service's");
	return 0;
}

static void replace_words(struct str_list *words, const struct str_list *with)
{
	strs_clear(words);
	strs_add_all(words, with);
}

static void set_variable(struct str_list *env, const char *entry)
{
	size_t n = strcspn(entry, "=");
	bool found = false;

	for (size_t i = 0; i < env->n; i++)
		if (strcspn(env->v[i], "=") == n && !strncmp(env->v[i], entry, n)) {
			str_set(&env->v[i], entry);
			found = true;
		}
	if (!found)
		strs_add(env, entry);
}

static void take_asked(struct md_container_spec *c, const struct md_container_spec *asked)
{
	if (asked->command.n)
		replace_words(&c->command, &asked->command);
	if (asked->command.n || asked->args.n)
		replace_words(&c->args, &asked->args);
	for (size_t i = 0; i < asked->env.n; i++)
		set_variable(&c->env, asked->env.v[i]);

	if (asked->user && *asked->user)
		str_set(&c->user, asked->user);
	if (asked->dir && *asked->dir)
		str_set(&c->dir, asked->dir);
	c->tty = asked->tty;
	c->open_stdin = asked->open_stdin;
}

/* ---- the data ---- */

/* Returns the origin's task in the lowest slot that has its container and is to run on, or NULL. */
static const struct md_task *running_task(const struct store *s, const struct md_service *origin)
{
	struct store_list tasks = store_tasks_of_service(s, origin->meta.id);
	const struct md_task *lowest = NULL;

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		const struct md_node *n = store_get(s, STORE_NODE, t->node.s);
		if (!md_task_wanted(t) || t->status.state < MD_TASK_STARTING || !n || n->status.state == MD_NODE_DOWN)
			continue;
		if (!lowest || t->slot < lowest->slot)
			lowest = t;
	}
	return lowest;
}

static uint64_t first_slot(const struct md_service *origin)
{
	if (origin->spec.mode.global || origin->spec.mode.global_job)
		return 0;

	uint64_t slot = 1;
	while (md_slot_is_skipped(&origin->spec.labels, slot))
		slot++;
	return slot;
}

/* Fills in the origin's name, labels and slot. The node fills in the rest, and reports a faulty template. */
static void fill_template(const struct md_service *origin, uint64_t slot, char **text)
{
	if (!*text || !strstr(*text, "{{") || (!strstr(*text, ".Service") && !strstr(*text, ".Slot")))
		return;

	CLEAN_FREE char *number = xasprintf("%" PRIu64, slot);
	const struct tmpl_vars vars = { .service_id = origin->meta.id,
		                        .service_name = origin->spec.name,
		                        .service_labels = &origin->spec.labels,
		                        .node_id = "{{.Node.ID}}",
		                        .node_hostname = "{{.Node.Hostname}}",
		                        .node_os = "{{.Node.Platform.OS}}",
		                        .node_arch = "{{.Node.Platform.Architecture}}",
		                        .task_id = "{{.Task.ID}}",
		                        .task_name = "{{.Task.Name}}",
		                        .task_slot = slot ? number : "{{.Node.ID}}" };
	CLEAN_FREE char *filled = NULL;
	if (!tmpl_expand_str(&vars, *text, &filled, NULL))
		str_set(text, filled);
}

static void fill_templates(const struct md_service *origin, uint64_t slot, struct md_container_spec *c)
{
	for (size_t i = 0; i < c->env.n; i++)
		fill_template(origin, slot, &c->env.v[i]);
	LIST_EACH(&c->mounts, struct md_mount, m)
		fill_template(origin, slot, &m->source);
}

/* An anonymous volume is mounted by its name, so that it is not deleted with the one-off. */
static void mount_by_name(struct md_task_spec *spec, const char *target, const char *name)
{
	if (md_spec_covers(spec, target))
		return;

	LIST_EACH(&spec->container->mounts, struct md_mount, m)
		if (streq(m->target, target)) {
			str_set(&m->source, name);
			return;
		}
	*LIST_ADD(&spec->container->mounts) =
		(struct md_mount){ .type = MD_MOUNT_VOLUME, .source = xstrdup(name), .target = xstrdup(target) };
}

/* running may be NULL. */
static void mount_anonymous(const struct md_service *origin, uint64_t slot, const struct md_task *running,
                            struct md_task_spec *spec)
{
	LIST_EACH(&origin->slot_volumes, const struct md_slot_volume, kept)
		if (kept->slot == slot)
			mount_by_name(spec, kept->target, kept->name);

	/* A slot keeps a volume only some seconds after the first write. */
	if (running && md_keeps_anonymous(&origin->spec))
		LIST_EACH(&running->status.anonymous, const struct str_pair, mounted)
			mount_by_name(spec, mounted->key, mounted->value);
}

static bool may_have_data(const struct md_container_spec *c)
{
	LIST_EACH(&c->mounts, const struct md_mount, m)
		if (m->type == MD_MOUNT_BIND || md_mount_is_named(m))
			return true;
	return false;
}

/* Without a task that runs, the placement of volumes finds the data (control/features/volumes/placement.h). */
static int constrain(const struct store *s, const struct md_task *running, struct md_task_spec *spec,
                     struct mesh_err *err)
{
	bool is_pinned = running && may_have_data(spec->container);
	if (!spec->placement)
		spec->placement = sch_new(&md_placement_schema);
	if (is_pinned)
		strs_addf(&spec->placement->constraints, "node.id==%s", running->node.s);

	/* An older node takes no client before the container starts. */
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		if (n->description.level >= STORE_LEVEL_PRIVATE)
			continue;
		if (is_pinned && streq(n->meta.id, running->node.s))
			return mesh_fail(err, MESH_E_UNSUPPORTED,
			                 "the service's data is on %s, which has an older meshd: upgrade it",
			                 md_node_name(n));
		strs_addf(&spec->placement->constraints, "node.id!=%s", n->meta.id);
	}
	return 0;
}

/* ---- what it does not inherit ---- */

/* Any other label may lead clients to the task, or ask for more tasks. */
static bool is_inherited(const char *key)
{
	static const char *const keys[] = { MD_LABEL_STACK,   MD_LABEL_ALLOW_FROM,   MD_LABEL_ALLOW_TO,
		                            MD_LABEL_EGRESS,  MD_LABEL_BANDWIDTH_IN, MD_LABEL_BANDWIDTH_OUT,
		                            MD_LABEL_VOLUMES, FOLDER_LACKS_LABEL };

	for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
		if (streq(key, keys[i]))
			return true;
	return starts_with(key, FOLDER_LABEL "/") || starts_with(key, FOLDER_RELATIVE_LABEL);
}

/* Proxies such as Traefik find their servers by the labels of containers. */
static void drop_foreign_labels(struct md_container_spec *c)
{
	struct str_map own = { 0 };

	LIST_EACH(&c->labels, const struct str_pair, label)
		if (starts_with(label->key, "mesh.") || streq(label->key, MD_LABEL_STACK))
			smap_set(&own, label->key, label->value);
	smap_clear(&c->labels);
	c->labels = own;
}

static void drop_serving(struct md_task_spec *spec)
{
	struct md_container_spec *c = spec->container;

	free(TAKE(c->hostname));
	LIST_EACH(&spec->networks, struct md_network_config, network)
		strs_clear(&network->aliases);
	drop_foreign_labels(c);

	sch_free(&md_health_schema, c->health);
	c->health = sch_new(&md_health_schema);
	strs_add(&c->health->test, "NONE");

	/* A reservation could take the room that an update of the origin needs. */
	struct md_resources *reserved = spec->resources ? spec->resources->reservations : NULL;
	if (reserved)
		reserved->nano_cpus = reserved->memory_bytes = 0;
}

static void make_single_job(struct md_service_spec *spec)
{
	spec->mode.replicated_job = XNEW(struct md_replicated_job);
	spec->mode.replicated_job->max_concurrent = (struct opt_u64){ .set = true, .v = 1 };
	spec->mode.replicated_job->total_completions = (struct opt_u64){ .set = true, .v = 1 };

	sch_free(&md_restart_policy_schema, spec->task.restart);
	spec->task.restart = sch_new(&md_restart_policy_schema);
	spec->task.restart->condition = MD_RESTART_NONE;
}

int run_derive(const struct store *s, const struct md_service *origin, const struct md_container_spec *asked,
               const char *id, struct md_service_spec *out, struct mesh_err *err)
{
	if (store_level(s) < STORE_LEVEL_PRIVATE)
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "stack run needs this version on all managers: upgrade them first");
	if (!origin->spec.task.container)
		return mesh_fail(err, MESH_E_INVALID, "service %s has no container", origin->spec.name);
	int rc = check_asked(asked, err);
	if (rc)
		return rc;

	out->name = xasprintf("%.50s-run-%.8s", origin->spec.name, id);
	sch_copy(&md_task_spec_schema, &out->task, &origin->spec.task);
	LIST_EACH(&origin->spec.labels, const struct str_pair, label)
		if (is_inherited(label->key))
			smap_set(&out->labels, label->key, label->value);
	drop_serving(&out->task);
	make_single_job(out);

	const struct md_task *running = running_task(s, origin);
	uint64_t slot = running ? running->slot : first_slot(origin);
	CLEAN_FREE char *number = xasprintf("%" PRIu64, slot);
	smap_set(&out->labels, MD_ONE_OFF_ORIGIN, origin->spec.name);
	smap_set(&out->labels, MD_ONE_OFF_SLOT, number);
	fill_templates(origin, slot, out->task.container);
	mount_anonymous(origin, slot, running, &out->task);
	take_asked(out->task.container, asked);

	rc = constrain(s, running, &out->task, err);
	if (rc)
		return rc;
	return service_spec_check(out, err);
}
