/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gives the bind mounts that may be folders their labels, and the paths at which the cluster has their data. */
#include <string.h>

#include "base/core/mem.h"
#include "base/spec/folders.h"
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

/* Returns the cluster's answer for each folder, or NULL. The caller owns it. */
static json_t *ask_cluster(struct plan *p)
{
	JSON_CLEAN mounts = json_array();

	CV_EACH(services_of(p), service)
		CV_EACH(cv_get(service->v, "volumes"), it) {
			const char *source = cv_at(it->v, "source");
			if (*source == '/' && is_folder(p, service->v, it->v))
				json_array_append_new(
					mounts, json_pack("{s:s,s:s,s:s,s:s,s:s,s:b}", "Stack", p->stack, "Service",
				                          plan_name(p, "services", service->key), "Target",
				                          cv_at(it->v, "target"), "Source", source, "Relative",
				                          relative_part(p, source), "ReadOnly", is_read_only(it->v)));
		}

	if (!json_array_size(mounts) || !p->c->folders || !plan_keeps_folders(p))
		return NULL;
	return p->c->folders(p->c->deployed_arg, mounts);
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
	warn_at(ck, mount,
	        "services.%.80s: it keeps its data for %.100s in %.300s on %.64s%s, and does not use %.300s. To change "
	        "that: meshctl service update --mount-add type=bind,src=%.300s,dst=%.100s %.80s",
	        name, js(answer, "Target"), js(answer, "Path"), js(answer, "Hostname"),
	        jb(answer, "Missing") ? ", which is missing" : "", js(answer, "Source"), js(answer, "Source"),
	        js(answer, "Target"), js(answer, "Service"));
}

static void tell(struct plan *p, const char *name, const struct cv *mount, const json_t *answer)
{
	struct check ck = { p->c, &p->c->arena };

	if (has_action(answer, "keep"))
		tell_kept(&ck, name, mount, answer);
	if (has_action(answer, "follow"))
		warn_at(&ck, mount,
		        "services.%.80s: its data has moved from %.300s to %.300s on %.64s, and the service follows it",
		        name, js(answer, "Path"), js(answer, "Source"), js(answer, "Hostname"));
	if (has_action(answer, "afresh"))
		warn_at(&ck, mount,
		        "services.%.80s: %.300s was deleted or renamed on %.64s after the service was removed, so it "
		        "starts afresh",
		        name, js(answer, "Path"), js(answer, "Hostname"));
	if (has_action(answer, "leave"))
		warn_at(&ck, mount,
		        "services.%.80s: it goes on with %.300s. Its former folder %.300s on %.64s has changed, but no "
		        "task was seen to write it; those files stay there",
		        name, js(answer, "Source"), js(answer, "Path"), js(answer, "Hostname"));
	if (*js(answer, "Rival"))
		warn_at(&ck, mount,
		        "services.%.80s: %.64s and %.64s have different files in %.300s. Unless a constraint says "
		        "otherwise, it goes to %.64s, which has the most",
		        name, js(answer, "Hostname"), js(answer, "Rival"), js(answer, "Source"),
		        js(answer, "Hostname"));
}

/* All mounts of a folder that is kept get its path, also those of readers and of new services. Returns true for those. */
static bool keep_data(struct plan *p, const json_t *answers, const json_t *own, struct cv *mount)
{
	struct arena *a = &p->c->arena;
	const char *source = cv_at(mount, "source");
	const json_t *kept = has_action(own, "keep") ? own : kept_around(answers, source);
	if (!kept || has_action(own, "follow"))
		return false;

	const char *path = arena_printf(a, "%s%s", js(kept, "Path"), path_below(source, js(kept, "Source")));
	cv_set(a, mount, "source", cv_str(a, path, mount));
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
		if (has_action(one, "keep") && path_below(js(one, "Source"), cv_at(mount, "source")) &&
		    !streq(js(one, "Service"), plan_name(p, "services", name)))
			warn_at(&ck, mount, "services.%.80s: %.300s does not have the files that are kept in %.300s",
			        name, cv_at(mount, "source"), js(one, "Path"));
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
	if (own && !is_kept)
		tell_parted(p, answers, name, mount);

	bool has_data = is_kept || has_action(own, "follow") || has_action(own, "found") || has_action(own, "leave");
	if (is_short_form(p, mount) && creates_folder(p, name, mount, has_data))
		cv_set(a, cv_member(a, mount, "bind"), "create_host_path", cv_bool(a, true, mount));
}

/* ---- labels ---- */

/* Returns the value of FOLDER_LABEL that the mount gets by default, or NULL. */
static const char *default_backup(struct plan *p, const struct cv *service, struct cv *mount)
{
	if (!streq(cv_at(mount, "type"), "bind") || streq(deploy_label(service, "mesh.volumes"), "disposable"))
		return NULL;

	if (!is_folder(p, service, mount)) {
		bool is_made = cv_true(cv_get(cv_get(mount, "bind"), "create_host_path"));
		return is_made && !is_read_only(mount) && path_keeps_data(cv_at(mount, "source")) ? "false" : NULL;
	}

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

void translate_folders(struct plan *p)
{
	JSON_CLEAN answers = ask_cluster(p);

	CV_EACH(services_of(p), service)
		CV_EACH(cv_get(service->v, "volumes"), it)
			place_mount(p, answers, service->key, it->v);

	CV_EACH(services_of(p), service)
		CV_EACH(cv_get(service->v, "volumes"), it)
			label_mount(p, answers, service->key, service->v, it->v);
}
