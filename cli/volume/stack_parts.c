/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/volume/stack_parts.h"

#include <unistd.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/spec/shipped.h"
#include "base/text/path.h"
#include "cli/core/poller.h"

#define STACK_LABEL "com.docker.stack.namespace"
#define REPORT_WAIT_NS (3 * NS_PER_SEC)
#define REPORT_POLL_NS (100 * NS_PER_MS)

struct choice {
	struct cli *c;
	json_t *services;
	json_t *mounted;       /* "NODE/VOLUME" -> true, for the named volumes of the tasks */
	const json_t *volumes; /* the managers' list */
	struct parts *parts;
	struct left_out *left;
	bool cluster;          /* it is not for one stack */
	struct str_list known; /* "NODE/VOLUME" of the copies that are saved or named */
};

static void warn(struct choice *x, char *text)
{
	strs_add_once(&x->left->warnings, text);
	free(text);
}

/* needed: a backup without the volume is incomplete. */
static void lack(struct choice *x, const char *volume, bool needed, char *text)
{
	if (needed)
		strs_add(&x->left->lacking, volume);
	strs_add_once(needed ? &x->left->errors : &x->left->warnings, text);
	free(text);
}

bool parts_label_excludes(const json_t *labels)
{
	return streq(json_string_value(json_object_get(labels, PARTS_LABEL)), "false");
}

/* A volume that exists does not get the labels that its mounts have got since. */
static bool is_excluded(const struct choice *x, const char *volume)
{
	EACH(service, x->cluster ? x->services : NULL)
		EACH(m, jo(service, "Spec.TaskTemplate.ContainerSpec.Mounts"))
			if (streq(js(m, "Source"), volume) && parts_label_excludes(jo(m, "VolumeOptions.Labels")))
				return true;
	return false;
}

/* ---- the copies that the managers know ---- */

/* A single file that no task has written counts as shared, because it binds none. */
static bool is_elsewhere(const json_t *copy)
{
	return jb(copy, "Shared") && !jb(copy, "File");
}

static bool is_anonymous(const char *volume)
{
	return strlen(volume) == 64 && strspn(volume, "0123456789abcdef") == 64;
}

static bool is_label(const json_t *service, const char *value)
{
	return streq(json_string_value(json_object_get(jo(service, "Spec.Labels"), "mesh.volumes")), value);
}

/* The first service of the stack that uses the copy and needs its files, else any that uses it; NULL: none. */
static const json_t *user_of(const struct choice *x, const json_t *copy)
{
	const json_t *found = NULL, *user, *service;
	size_t i, k;

	if (streq(js(copy, "State"), "old") || streq(js(copy, "State"), "standby"))
		return NULL;
	json_array_foreach(jo(copy, "Services"), i, user)
		json_array_foreach(x->services, k, service)
			if (json_equal(user, jo(service, "Spec.Name")) && (!found || is_label(found, "disposable")))
				found = service;
	return found;
}

static bool is_used(const struct choice *x, const char *volume, const json_t *copy)
{
	CLEAN_FREE char *key = xasprintf("%s/%s", js(copy, "NodeID"), volume);

	return user_of(x, copy) || json_object_get(x->mounted, key);
}

/* The backup of the cluster also has the copies of containers, and the data of a volume that nothing uses. */
static bool is_wanted(const struct choice *x, const json_t *volume, const json_t *copy)
{
	const char *name = js(volume, "Name");

	if (folder_is_name(name) && (!*js(volume, "Path") || jb(volume, "Unsaved") || is_elsewhere(copy)))
		return false;
	if (is_anonymous(name) && jb(copy, "Empty")) /* It has at most the files of its image. */
		return false;
	if (is_used(x, name, copy))
		return true;
	if (!x->cluster || streq(js(copy, "State"), "old") || streq(js(copy, "State"), "standby"))
		return false;
	if (folder_is_name(name) && streq(js(copy, "State"), "missing"))
		return false;
	if (json_array_size(jo(copy, "Containers")))
		return true;
	EACH(other, jo(volume, "Copies"))
		if (is_used(x, name, other))
			return false;
	return !jb(copy, "Empty");
}

static char *folder_of(const struct choice *x, const json_t *volume, const json_t *copy)
{
	const char *name = js(volume, "Name");
	size_t i, used = 0, namesakes = 0;
	const json_t *other;

	json_array_foreach(jo(volume, "Copies"), i, other)
		if (is_wanted(x, volume, other)) {
			used++;
			namesakes += streq(js(other, "Hostname"), js(copy, "Hostname"));
		}
	if (used == 1)
		return xstrdup(name);
	return xasprintf("%s@%s", name, js(copy, namesakes > 1 ? "NodeID" : "Hostname"));
}

static bool is_of_plugin(const json_t *volume)
{
	return *js(volume, "Driver") && !streq(js(volume, "Driver"), "local");
}

static const char *stack_of(const json_t *service)
{
	return json_string_value(json_object_get(jo(service, "Spec.Labels"), STACK_LABEL));
}

static void note_member(struct choice *x, const json_t *volume, const char *stack)
{
	CLEAN_FREE char *text =
		xasprintf("%s %s", stack ?: "", *js(volume, "Path") ? js(volume, "Path") : js(volume, "Name"));
	if (stack)
		strs_add_once(&x->left->members, text);
}

/* The managers also know the stacks that were removed. */
static void note_stacks(struct choice *x, const json_t *volume, const json_t *copy)
{
	EACH(stack, jo(volume, "Stacks"))
		note_member(x, volume, json_string_value(stack));
	EACH(user, jo(copy, "Services"))
		note_member(x, volume, stack_of(list_find(x->services, "Spec.Name", json_string_value(user) ?: "")));
}

static void note_mounts(struct choice *x, const char *volume)
{
	EACH(service, x->services)
		EACH(m, jo(service, "Spec.TaskTemplate.ContainerSpec.Mounts")) {
			CLEAN_FREE char *name = folder_name_or_word(js(m, "Source"));
			CLEAN_FREE char *text =
				xasprintf("%s %s %s", volume, js(service, "Spec.Name"), js(m, "Target"));
			if (streq(name, volume))
				strs_add_once(&x->left->mounts, text);
		}
}

/* Is it one of several copies of a folder that tasks only read? */
static bool is_only_read(const struct choice *x, const json_t *volume, const json_t *copy)
{
	if (!*js(volume, "Path") || jb(copy, "Written") || json_array_size(jo(volume, "Copies")) < 2)
		return false;

	EACH(service, jb(copy, "File") ? NULL : x->services)
		EACH(m, jo(service, "Spec.TaskTemplate.ContainerSpec.Mounts"))
			if (!jb(m, "ReadOnly") && path_below(js(m, "Source"), js(volume, "Path")))
				return false;
	return jb(copy, "File") || !json_array_size(jo(copy, "Bound"));
}

static void add_copy(struct choice *x, const json_t *volume, const json_t *copy)
{
	const char *name = js(volume, "Name"), *state = js(copy, "NodeState");
	bool missing = streq(js(copy, "State"), "missing");

	strs_addf(&x->known, "%s/%s", js(copy, "NodeID"), name);
	if (is_elsewhere(copy) || is_of_plugin(copy)) {
		warn(x, xasprintf("volume %s is left out: it is a share, a tmpfs or a plugin's.", name));
		return;
	}

	note_stacks(x, volume, copy);
	note_mounts(x, name);
	if (*js(volume, "Path") && !jb(copy, "Listed") && streq(state, "ready")) {
		lack(x, name, is_used(x, name, copy),
		     xasprintf("folder %s of node %s is left out: the node does not list it.", js(volume, "Path"),
		               js(copy, "Hostname")));
		return;
	}
	if (!missing && streq(state, "ready")) {
		CLEAN_FREE char *folder = folder_of(x, volume, copy);
		struct part *p = parts_add(x->parts, name, js(copy, "NodeID"), folder);
		p->hostname = xstrdup(js(copy, "Hostname"));
		p->path = xstrdup(json_string_value(jo(volume, "Path")));
		const json_t *user = user_of(x, copy);
		p->stack = xstrdup(stack_of(user));
		p->file = jb(copy, "File");
		p->written = jb(copy, "Written");
		p->written_by = xstrdup(json_string_value(jo(volume, "WrittenBy")));
		p->modified_at = xstrdup(json_string_value(jo(copy, "ModifiedAt")));
		EACH(member, jo(copy, "Members"))
			strs_add(&p->members, json_string_value(member) ?: "");
		p->group = p->stack ? xstrdup(p->stack) : xasprintf("/%s", user ? js(user, "ID") : folder);
		return;
	}

	/* The only copy may have got files since its last report. */
	bool empty_replica = jb(copy, "Empty") && json_array_size(jo(volume, "Copies")) > 1 &&
	                     ji(user_of(x, copy), "Spec.Mode.Replicated.Replicas") != 1;
	bool in_use =
		(is_used(x, name, copy) && !is_only_read(x, volume, copy)) || json_array_size(jo(copy, "Containers"));
	lack(x, name, in_use && !empty_replica && !is_label(user_of(x, copy), "disposable"),
	     xasprintf("%s %s of node %s is left out: %s.", *js(volume, "Path") ? "folder" : "volume",
	               *js(volume, "Path") ? js(volume, "Path") : name, js(copy, "Hostname"),
	               missing ? "it is missing from the disk" : "the node does not answer"));
}

/* ---- mounts ---- */

/* Returns the service's label for the bind mount at this target, or NULL. */
static const char *label_of(const json_t *service, const char *target)
{
	CLEAN_FREE char *label = xasprintf(FOLDER_LABEL "%s", target);

	return json_string_value(json_object_get(jo(service, "Spec.Labels"), label));
}

static bool asks_to_save(const json_t *service, const char *target)
{
	return folder_label_saves(label_of(service, target));
}

/* Is the path in a folder that backups have? */
static bool is_saved(const struct choice *x, const char *path)
{
	EACH(volume, x->volumes) {
		if (!*js(volume, "Path") || jb(volume, "Unsaved") || !path_below(path, js(volume, "Path")))
			continue;
		EACH(copy, jo(volume, "Copies"))
			if (!is_elsewhere(copy))
				return true;
	}
	return false;
}

static void warn_of_bind(struct choice *x, const json_t *service, const char *source, const char *target)
{
	const char *name = js(service, "Spec.Name");
	if (!path_keeps_data(source) || is_saved(x, source))
		return;

	if (!asks_to_save(service, target)) {
		strs_add_once(&x->left->paths, source);
		warn(x, xasprintf("bind mount %s of service %s is left out. To save it, give the service the "
		                  "label " FOLDER_LABEL "%s=true.",
		                  source, name, target));
		return;
	}

	/* The nodes of the tasks fill in a template, and check_folder reports a folder of a task that is not listed. */
	CLEAN_FREE char *volume = folder_name(source);
	if (strstr(source, "{{"))
		return;

	bool is_listed = list_find(x->volumes, "Name", volume);
	strs_add_once(&x->left->paths, source);
	warn(x, xasprintf("bind mount %s of service %s is left out: %s.", source, name,
	                  is_listed ? "it is on a share, or its node does not list it"
	                            : "no task has used it, so it is not known which node has it"));
}

/* Earlier versions have given each task its own copy of tracked files that it may write. */
static void warn_of_copies(struct choice *x, const json_t *service)
{
	const char *key;
	json_t *value;

	json_object_foreach(jo(service, "Spec.TaskTemplate.ContainerSpec.Labels"), key, value)
		if (starts_with(key, SHIPPED_LABEL) && starts_with(js(value, ""), "rw ") &&
		    !is_label(service, "disposable"))
			warn(x, xasprintf("what service %s writes at %s is left out: each task has its own copy of "
			                  "those files, "
			                  "which ends with it.",
			                  js(service, "Spec.Name"), key + strlen(SHIPPED_LABEL)));
}

/* Returns the name of the folder that a task's mount is to have in backups, or NULL. The caller frees it. */
static char *saved_folder(const json_t *service, const json_t *mount)
{
	const char *source = js(mount, "Source");

	if (!streq(js(mount, "Type"), "bind") || !path_keeps_data(source))
		return NULL;
	return asks_to_save(service, js(mount, "Destination")) ? folder_name(source) : NULL;
}

static void check_folder(struct choice *x, const json_t *item)
{
	CLEAN_FREE char *name = saved_folder(jo(item, "Service"), jo(item, "Mount"));
	if (!name)
		return;

	const json_t *copies = jo(list_find(x->volumes, "Name", name), "Copies");
	if (!list_find(copies, "NodeID", js(item, "NodeID")))
		lack(x, name, true,
		     xasprintf("folder %s of service %s is left out: the managers do not list it.",
		               js(item, "Mount.Source"), js(item, "Service.Spec.Name")));
}

/* binds has the bind mounts with files, as the nodes have reported them. */
static void note_unsaved(struct choice *x, const json_t *binds)
{
	EACH(bind, binds) {
		const json_t *service = list_find(x->services, "Spec.Name", js(bind, "Service"));
		if (!service || is_label(service, "disposable") || is_saved(x, js(bind, "Source")))
			continue;

		CLEAN_FREE char *text = xasprintf("%s %s", js(bind, "Service"), js(bind, "Source"));
		strs_add_once(&x->left->unsaved, text);
	}
}

/* The managers list the anonymous volumes that later tasks may get. */
static void check_anonymous(struct choice *x, const json_t *service, const json_t *mount)
{
	if (list_find(x->volumes, "Name", js(mount, "Name")) || path_is_scratch(js(mount, "Destination")))
		return;

	warn(x, xasprintf("%s of service %s is left out: it is an anonymous volume, which ends with its task. Mount a "
	                  "named volume at exactly this path.",
	                  js(mount, "Destination"), js(service, "Spec.Name")));
}

/* A service without a task has only its spec. */
static void check_spec(struct choice *x, const json_t *service)
{
	const json_t *m;
	size_t i;

	warn_of_copies(x, service);
	json_array_foreach(jo(service, "Spec.TaskTemplate.ContainerSpec.Mounts"), i, m)
		if (streq(js(m, "Type"), "bind") && (!jb(m, "ReadOnly") || label_of(service, js(m, "Target"))))
			warn_of_bind(x, service, js(m, "Source"), js(m, "Target"));
}

/* Only a task's node knows the volumes that its image declares. Adds {"Service","NodeID","Mount"} for each mount. */
static void inspect_task(struct choice *x, const json_t *service, const json_t *task, json_t *mounts)
{
	CLEAN_FREE char *id = url_dup(js(task, "Status.ContainerStatus.ContainerID"));
	JSON_CLEAN container = NULL;
	struct mesh_err err = { 0 };

	if (api_get(x->c, &container, &err, "/containers/%s/json", id))
		warn(x, xasprintf("a task of service %s does not say what it mounts, so more may be left out: %s",
		                  js(service, "Spec.Name"), err.msg));
	EACH(m, jo(container, "Mounts")) {
		CLEAN_FREE char *folder = saved_folder(service, m);
		CLEAN_FREE char *key = xasprintf("%s/%s", js(task, "NodeID"), folder ?: js(m, "Name"));
		json_array_append_new(mounts, json_pack("{s:O,s:s,s:O}", "Service", service, "NodeID",
		                                        js(task, "NodeID"), "Mount", m));
		if (folder || (*js(m, "Name") && !is_anonymous(js(m, "Name"))))
			json_object_set_new(x->mounted, key, json_true());
	}
}

static int inspect_tasks(struct choice *x, const json_t *service, json_t *mounts, struct mesh_err *err)
{
	CLEAN_FREE char *filter = api_filter1("service", js(service, "ID"));
	JSON_CLEAN tasks = NULL;
	const json_t *task;
	size_t i;
	int rc = api_get(x->c, &tasks, err, "/tasks?filters=%s", filter);

	json_array_foreach(tasks, i, task)
		if (streq(js(task, "Status.State"), "running") && streq(js(task, "DesiredState"), "running"))
			inspect_task(x, service, task, mounts);
	return rc;
}

static void check_mount(struct choice *x, const json_t *item)
{
	const char *service = js(item, "Service.Spec.Name"), *name = js(item, "Mount.Name");
	CLEAN_FREE char *key = xasprintf("%s/%s", js(item, "NodeID"), name);

	if (streq(js(item, "Mount.Type"), "bind") && jb(item, "Mount.RW"))
		warn_of_bind(x, jo(item, "Service"), js(item, "Mount.Source"), js(item, "Mount.Destination"));
	check_folder(x, item);
	if (!*name || strs_has(&x->known, key) || is_excluded(x, name))
		return;
	if (is_anonymous(name)) {
		check_anonymous(x, jo(item, "Service"), jo(item, "Mount"));
		return;
	}

	strs_add(&x->known, key);
	lack(x, name, !is_of_plugin(jo(item, "Mount")) && !is_label(jo(item, "Service"), "disposable"),
	     xasprintf("volume %s of service %s is left out: the managers do not list it.", name, service));
}

/* ---- all of them ---- */

static bool lists_all_mounted(const struct choice *x, const json_t *all)
{
	const json_t *volume, *copy;
	size_t i, k, listed = 0;

	json_array_foreach(jo(all, "Volumes"), i, volume)
		json_array_foreach(jo(volume, "Copies"), k, copy) {
			CLEAN_FREE char *key = xasprintf("%s/%s", js(copy, "NodeID"), js(volume, "Name"));
			if (folder_is_name(js(volume, "Name")) && !jb(copy, "Listed"))
				continue;
			listed += json_object_get(x->mounted, key) != NULL;
		}
	return listed == json_object_size(x->mounted);
}

/* A task may run before its node has reported its new volume. */
static int list_volumes(const struct choice *x, json_t **all, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = REPORT_POLL_NS,
		                 .deadline_ns = poller_deadline(REPORT_WAIT_NS),
		                 .needs_first_answer = true };

	for (;; poller_sleep(&poller)) {
		int rc = api_get(x->c, all, err, "/_mesh/volumes");
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc || lists_all_mounted(x, *all) || poller_expired(&poller))
			return rc;
		json_decref(TAKE(*all));
	}
}

static int choose(struct choice *x, struct mesh_err *err)
{
	JSON_CLEAN mounts = json_array();
	JSON_CLEAN all = NULL;
	const json_t *item, *copy;
	size_t i, k;

	json_array_foreach(x->services, i, item)
		if (inspect_tasks(x, item, mounts, err))
			return err->code;
	if (list_volumes(x, &all, err))
		return err->code;

	x->volumes = jo(all, "Volumes");
	json_array_foreach(x->services, i, item) {
		check_spec(x, item);
		if (stack_of(item))
			strs_add_once(&x->left->stacks, stack_of(item));
	}
	note_unsaved(x, jo(all, "Binds"));

	json_array_foreach(jo(all, "Warnings"), i, item)
		warn(x, xstrdup(json_string_value(item) ?: ""));
	json_array_foreach(jo(all, "Volumes"), i, item)
		json_array_foreach(jo(item, "Copies"), k, copy)
			if (is_wanted(x, item, copy) && !is_excluded(x, js(item, "Name")))
				add_copy(x, item, copy);
	json_array_foreach(mounts, i, item)
		check_mount(x, item);
	return 0;
}

static int choose_among(struct choice *x, struct mesh_err *err)
{
	JSON_CLEAN mounted = x->mounted = json_object();
	int rc = choose(x, err);

	strs_clear(&x->known);
	return rc;
}

void left_out_fini(struct left_out *left)
{
	strs_clear(&left->warnings);
	strs_clear(&left->errors);
	strs_clear(&left->lacking);
	strs_clear(&left->paths);
	strs_clear(&left->unsaved);
	strs_clear(&left->members);
	strs_clear(&left->mounts);
	strs_clear(&left->stacks);
}

int parts_of_cluster(struct cli *c, struct parts *out, struct left_out *left, struct mesh_err *err)
{
	JSON_CLEAN services = NULL;

	return api_get(c, &services, err, "/services")
	               ?: choose_among(&(struct choice){ c, services, .parts = out, .left = left, .cluster = true },
	                               err);
}

int parts_of_stack(struct cli *c, const char *stack, struct parts *out, size_t *unreachable, struct mesh_err *err)
{
	CLEAN_FREE char *label = xasprintf(STACK_LABEL "=%s", stack);
	CLEAN_FREE char *filter = api_filter1("label", label);
	JSON_CLEAN services = NULL;

	if (api_get(c, &services, err, "/services?filters=%s", filter))
		return err->code;
	if (!json_array_size(services))
		return mesh_fail(err, MESH_E_NOT_FOUND, "nothing found in stack: %s", stack);

	struct left_out left = { 0 };
	int rc = choose_among(&(struct choice){ c, services, .parts = out, .left = &left }, err);
	strs_add_all(&left.warnings, &left.errors);
	for (size_t i = 0; i < left.warnings.n; i++)
		fprintf(stderr, "WARNING: %s\n", left.warnings.v[i]);
	*unreachable = left.lacking.n;
	left_out_fini(&left);

	if (!rc && !out->n)
		return mesh_fail(err, MESH_E_NOT_FOUND, "stack %s has no volume %s", stack,
		                 *unreachable ? "within reach" : "to save");
	return rc;
}
