/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gives the bind mounts that may be folders their labels, and asks the cluster what each mount gets. */
#include <string.h>

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/spec/shipped.h"
#include "base/text/path.h"
#include "cli/compose/translate.h"
#include "cli/core/api.h"

bool plan_keeps_folders(struct plan *p)
{
	return p->c->keeps_folders && p->c->keeps_folders(p->c->deployed_arg);
}

static struct cv *services_of(const struct plan *p)
{
	return cv_get(p->c->root, "services");
}

static const char *deploy_label(const struct cv *service, const char *key)
{
	return cv_at(cv_get(cv_get(service, "deploy"), "labels"), key);
}

static bool is_read_only(const struct cv *mount)
{
	return cv_true(cv_get(mount, "read_only"));
}

/* Is it a bind mount in the stack's own folder, of a service that needs its files? */
static bool is_folder(const struct plan *p, const struct cv *service, const struct cv *mount)
{
	if (streq(deploy_label(service, "mesh.volumes"), "disposable") || !translate_is_own(p->c->opts, mount))
		return false;
	return path_keeps_data(cv_at(mount, "source")) || (mount->flags & CV_RELATIVE);
}

/* ---- what the cluster has ---- */

/* Returns the end of the source that is the same in each checkout. */
static const char *relative_part(const struct plan *p, const char *source)
{
	return path_below(source, p->c->opts->workdir) ?: strrchr(source, '/');
}

static bool is_single(const struct cv *service)
{
	const struct cv *deploy = cv_get(service, "deploy");
	const char *replicas = cv_get(deploy, "replicas") ? cv_text(cv_get(deploy, "replicas")) : "1";

	return streq(replicas, "1") && !starts_with(cv_at(deploy, "mode"), "global");
}

/* An absolute path may lie below $PWD by chance, and stacks may share it. */
static bool is_exclusive(const struct plan *p, const struct cv *mount)
{
	return (mount->flags & CV_RELATIVE) || (p->c->names_pwd && translate_is_own(p->c->opts, mount));
}

/* Returns the absolute path or the name of the volume that the mount gives, or NULL. */
static const char *source_of(struct plan *p, const struct cv *mount)
{
	const char *source = cv_at(mount, "source");

	if (streq(cv_at(mount, "type"), "bind"))
		return *source == '/' ? source : NULL;
	if (streq(cv_at(mount, "type"), "volume") && *source && cv_get(cv_get(p->c->root, "volumes"), source))
		return plan_name(p, "volumes", source);
	return NULL;
}

static void add_to_question(struct plan *p, const char *name, const struct cv *service, const struct cv *mount,
                            json_t *question)
{
	const char *source = source_of(p, mount);
	const char *volumes = deploy_label(service, "mesh.volumes");
	const struct cv *constraints = cv_get(cv_get(cv_get(service, "deploy"), "placement"), "constraints");
	if (!source || !*cv_at(mount, "target"))
		return;

	json_t *one = json_pack("{s:s,s:s,s:s,s:s,s:b,s:b,s:b,s:b}", "Stack", p->stack, "Service",
	                        plan_name(p, "services", name), "Target", cv_at(mount, "target"), "Source", source,
	                        "ReadOnly", is_read_only(mount), "Replaceable",
	                        streq(volumes, "disposable") || streq(volumes, "shared"), "Exclusive",
	                        is_exclusive(p, mount), "Single", is_single(service));
	if (constraints)
		json_object_set_new(one, "Constraints", json_list(constraints));

	bool is_relative = is_folder(p, service, mount);
	if (is_relative)
		json_object_set_new(one, "Relative", json_string(relative_part(p, source)));
	json_array_append_new(json_object_get(question, is_relative ? "Mounts" : "Others"), one);
}

/* Returns the cluster's answer for each mount, or NULL. The caller owns it. */
static json_t *ask_cluster(struct plan *p)
{
	JSON_CLEAN question = json_pack("{s:[],s:[]}", "Mounts", "Others");

	CV_EACH(services_of(p), service)
		CV_EACH(cv_get(service->v, "volumes"), it)
			add_to_question(p, service->key, service->v, it->v, question);

	bool has_mounts = json_array_size(jo(question, "Mounts")) || json_array_size(jo(question, "Others"));
	if (!has_mounts || !p->c->folders || !plan_keeps_folders(p))
		return NULL;
	return p->c->folders(p->c->deployed_arg, question);
}

static const json_t *answer_for(struct plan *p, const json_t *answers, const char *service, const struct cv *mount)
{
	EACH(one, answers)
		if (streq(js(one, "Service"), plan_name(p, "services", service)) &&
		    streq(js(one, "Target"), cv_at(mount, "target")))
			return one;
	return NULL;
}

static bool has_action(const json_t *answer, const char *action)
{
	return streq(js(answer, "Action"), action);
}

/* Returns the innermost answer that keeps the source, or a folder around it, at another path. Returns NULL if none does. */
static const json_t *kept_around(const json_t *answers, const char *source)
{
	const json_t *found = NULL;

	EACH(one, answers)
		if (has_action(one, "keep") && path_below(source, js(one, "Source")) &&
		    strlen(js(one, "Source")) > strlen(js(found, "Source")))
			found = one;
	return found;
}

static void tell_kept(struct check *ck, const char *name, const struct cv *mount, const json_t *answer)
{
	const char *change = "move the data there, or put other files there";

	if (jb(answer, "Chosen"))
		change = arena_printf(&ck->c->arena, "meshctl volume forget %s:%s", js(answer, "Service"),
		                      js(answer, "Target"));
	warn_gravely_at(
		ck, mount,
		"services.%.80s: it keeps its data for %.100s in %.300s on %.64s%s, and does not use %.300s. To change "
		"that: %s",
		name, js(answer, "Target"), js(answer, "Path"), js(answer, "Hostname"),
		jb(answer, "Missing") ? ", which is missing" : "", js(answer, "Source"), change);
}

static void tell(struct plan *p, const char *name, const struct cv *mount, const json_t *answer)
{
	struct check ck = { p->c, &p->c->arena };

	if (*js(answer, "Refusal")) {
		strs_addf(&p->c->refusals, "%s:%d: services.%.80s: %s", mount->file ?: "", mount->line, name,
		          js(answer, "Refusal"));
		return;
	}

	if (has_action(answer, "keep"))
		tell_kept(&ck, name, mount, answer);
	if (has_action(answer, "follow"))
		warn_gravely_at(
			&ck, mount,
			"services.%.80s: its data has moved from %.300s to %.300s on %.64s, and the service follows it",
			name, js(answer, "Path"), js(answer, "Source"), js(answer, "Hostname"));
	if (has_action(answer, "afresh"))
		warn_gravely_at(
			&ck, mount,
			"services.%.80s: %.300s was deleted or renamed on %.64s after the service was removed, so it "
			"starts afresh",
			name, js(answer, "Path"), js(answer, "Hostname"));
	if (has_action(answer, "leave"))
		warn_gravely_at(
			&ck, mount,
			"services.%.80s: it follows the file to %.300s, as you have chosen. What its tasks have "
			"written "
			"stays in %.300s on %.64s",
			name, js(answer, "Source"), js(answer, "Path"), js(answer, "Hostname"));
}

/* All mounts of a folder that is kept get its path, also those of readers and of new services. Returns true for those. */
static bool keep_data(struct plan *p, const json_t *answers, const json_t *own, struct cv *mount)
{
	struct arena *a = &p->c->arena;
	const char *source = cv_at(mount, "source");
	const json_t *kept = has_action(own, "keep") ? own : kept_around(answers, source);
	bool is_relative = translate_is_own(p->c->opts, mount);
	if (!kept || has_action(own, "follow") || *source != '/')
		return false;

	const char *path = arena_printf(a, "%s%s", js(kept, "Path"), path_below(source, js(kept, "Source")));
	cv_set(a, mount, "source", cv_str(a, path, mount));
	if (is_relative)
		mount->flags |= CV_RELATIVE;
	return true;
}

/* ---- folders that nodes make ---- */

static const json_t *deployed_mount(const json_t *service, const char *source)
{
	EACH(m, jo(service, "Spec.TaskTemplate.ContainerSpec.Mounts"))
		if (streq(js(m, "Source"), source))
			return m;
	return NULL;
}

/*
 * Only a folder that is missing here is created: one that exists has data, which an empty folder on another node must
 * not stand in for. A mount that works stays as it is, because a change replaces the tasks.
 * has_data says that a node has files at the path.
 */
static bool creates_folder(struct plan *p, const char *name, const struct cv *mount, bool has_data)
{
	const struct compose_opts *o = p->c->opts;
	const char *source = cv_at(mount, "source");
	const json_t *service = plan_deployed(p, name), *now = deployed_mount(service, source);
	struct check ck = { p->c, &p->c->arena };
	bool missing = o->missing && o->missing(o->arg, source);

	if (jb(now, "BindOptions.CreateMountpoint") || cv_true(cv_get(cv_get(mount, "bind"), "create_host_path")))
		return true;
	if (!missing || (now && (has_data || ji(service, "ServiceStatus.RunningTasks"))))
		return false;
	if (!has_data)
		warn_at(&ck, mount,
		        "services.%.80s: %.300s does not exist: the node that runs a task makes an empty folder. A "
		        "single replica then stays on that node",
		        name, source);
	return true;
}

static void tell_parted(struct plan *p, const json_t *answers, const char *name, const struct cv *mount)
{
	struct check ck = { p->c, &p->c->arena };

	EACH(one, answers)
		if (has_action(one, "keep") && !*js(one, "Refusal") &&
		    path_below(js(one, "Source"), cv_at(mount, "source")) &&
		    !streq(js(one, "Service"), plan_name(p, "services", name)))
			warn_gravely_at(&ck, mount,
			                "services.%.80s: %.300s does not have the files that are kept in %.300s", name,
			                cv_at(mount, "source"), js(one, "Path"));
}

/* docker compose config prints ./data:/data with the absolute path, and a section bind without create_host_path. */
static bool is_short_form(const struct plan *p, const struct cv *mount)
{
	const struct cv *bind = cv_get(mount, "bind");

	if (mount->flags & CV_SHORT)
		return true;
	return bind && bind->n == !!cv_get(bind, "selinux") && translate_is_own(p->c->opts, mount);
}

static void place_mount(struct plan *p, const json_t *answers, const char *name, struct cv *mount)
{
	struct arena *a = &p->c->arena;
	const json_t *own = answer_for(p, answers, name, mount);

	tell(p, name, mount, own);
	bool is_kept = own && keep_data(p, answers, own, mount);
	if (own && !is_kept && translate_is_own(p->c->opts, mount))
		tell_parted(p, answers, name, mount);

	bool has_data = is_kept || has_action(own, "follow") || has_action(own, "found") || has_action(own, "leave") ||
	                has_action(own, "override") || *js(own, "Refusal");
	if (is_short_form(p, mount) && creates_folder(p, name, mount, has_data))
		cv_set(a, cv_member(a, mount, "bind"), "create_host_path", cv_bool(a, true, mount));
}

/* ---- labels ---- */

/* Returns the value of FOLDER_LABEL that the mount gets by default, or NULL. */
static const char *default_backup(struct plan *p, const struct cv *service, struct cv *mount)
{
	if (!is_folder(p, service, mount) || (!is_read_only(mount) && path_is_scratch(cv_at(mount, "target"))))
		return NULL;

	/* A reader may start first, and must then count as a user of the folder already. */
	if (!is_read_only(mount) || translate_has_writer(p, mount))
		return "true";
	return path_keeps_data(cv_at(mount, "source")) ? FOLDER_READ_ONLY : NULL;
}

/* The daemon sees only absolute paths, so labels tell it which ones are the stack's own. */
static void label_mount(struct plan *p, const json_t *answers, const char *name, struct cv *service, struct cv *mount)
{
	struct arena *a = &p->c->arena;
	struct check ck = { p->c, a };
	const char *value = default_backup(p, service, mount);
	if (!value || !plan_keeps_folders(p))
		return;

	const char *key = arena_printf(a, FOLDER_LABEL "%s", cv_at(mount, "target"));
	struct cv *labels = cv_member(a, cv_member(a, service, "deploy"), "labels");
	if (cv_get(labels, key))
		return;

	cv_set(a, labels, key, cv_str(a, value, mount));
	if (jb(answer_for(p, answers, name, mount), "NewlySaved"))
		warn_at(&ck, mount,
		        "services.%.80s: %.300s is saved from the next backup on. To leave it out, add %.200s: "
		        "\"false\" under deploy.labels",
		        name, cv_at(mount, "source"), key);
}

/* A stack's key may use such a path, unlike an absolute one. The daemon knows the stack's directory without a label. */
static void label_relative(struct plan *p, struct cv *service, struct cv *mount)
{
	struct arena *a = &p->c->arena;
	const char *source = cv_at(mount, "source");
	if (!default_backup(p, service, mount) || !is_exclusive(p, mount) || !plan_keeps_folders(p))
		return;
	if (path_below(source, arena_printf(a, SHIPPED_ROOT, p->stack)))
		return;

	const char *key = arena_printf(a, FOLDER_RELATIVE_LABEL "%s", cv_at(mount, "target"));
	cv_set(a, cv_member(a, cv_member(a, service, "deploy"), "labels"), key, cv_str(a, source, mount));
}

void translate_folders(struct plan *p)
{
	JSON_CLEAN answers = ask_cluster(p);

	CV_EACH(services_of(p), service)
		CV_EACH(cv_get(service->v, "volumes"), it)
			place_mount(p, answers, service->key, it->v);

	CV_EACH(services_of(p), service)
		CV_EACH(cv_get(service->v, "volumes"), it) {
			label_mount(p, answers, service->key, service->v, it->v);
			label_relative(p, service->v, it->v);
		}
}
