/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/follow/requests.h"

#include <ctype.h>

#include "base/os/clock.h"
#include "base/spec/shipped.h"
#include "base/text/path.h"
#include "control/api/common/notice.h"
#include "control/manager/store/secret_text.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/secret.h"
#include "control/model/stacks/release.h"

#define SETTINGS_MAX (64u << 10)
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"

/* ---- checks ---- */

/* Has the text no control character, and none of these? */
static bool is_free_of(const char *text, const char *these)
{
	for (; *text; text++)
		if (iscntrl((unsigned char)*text) || strchr(these, *text))
			return false;
	return true;
}

static bool is_http(const char *url)
{
	return starts_with(url, "https://") || starts_with(url, "http://");
}

/* "[USER@]HOST:PATH". With two colons, git would run a helper of that name. */
static bool is_scp_like(const char *url)
{
	const char *end = url + strspn(url, NAME_CHARACTERS "@");
	if (*end == '[' && strchr(end, ']'))
		end = strchr(end, ']') + 1;
	return end > url && *url != '-' && *end == ':' && end[1] && end[1] != ':' && !strstr(url, "://");
}

static int check_url(const char *url, struct mesh_err *err)
{
	bool remote = is_http(url) || starts_with(url, "ssh://") || starts_with(url, "git://");
	if (!is_free_of(url, "\"\\") || !(remote || is_scp_like(url) || *url == '/' || starts_with(url, "file:///")))
		return mesh_fail(err, MESH_E_INVALID,
		                 "the repository must be https://, http://, ssh://, git://, USER@HOST:PATH, or an "
		                 "absolute path on the managers");
	const char *host = remote ? strstr(url, "://") + 3 : "";
	if (host[strcspn(host, "@/")] == '@' && (is_http(url) || host[strcspn(host, ":@")] == ':'))
		return mesh_fail(err, MESH_E_INVALID,
		                 "every user could read the login in this URL: put USER:PASSWORD into a secret, and "
		                 "name that with --key-secret");
	return 0;
}

int follow_file_secret(const struct store *s, const char *name, const struct md_secret **out, struct mesh_err *err)
{
	/* The cluster's own secrets have a colon in their names. */
	*out = !name || strchr(name, ':') ? NULL : store_by_name(s, STORE_SECRET, name);
	return *out ? 0
	            : mesh_fail(err, MESH_E_INVALID, "secret %.100s does not exist: see 'meshctl secret create'",
	                        name ?: "");
}

static int check_file_secrets(const struct store *s, const struct str_map *files, struct mesh_err *err)
{
	const struct md_secret *secret;
	if (files->n && store_level(s) < SHIPPED_LEVEL)
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "a manager runs a version that takes no files from secrets: upgrade all managers");
	LIST_EACH(files, const struct str_pair, file) {
		CLEAN_FREE char *clean = path_clean(file->key);
		if (!streq(clean, file->key) || *clean == '/' || streq(clean, ".") || path_below(clean, ".."))
			return mesh_fail(err, MESH_E_INVALID,
			                 "'%.200s' is no path of a file in the repository, such as secrets/db",
			                 file->key);
		if (follow_file_secret(s, file->value, &secret, err))
			return MESH_E_INVALID;
	}
	return 0;
}

static int check_repository(const struct store *s, const struct md_repository *r, struct mesh_err *err)
{
	CLEAN_BUF struct buf encoded = { 0 };
	sch_encode(&md_repository_schema, r, &encoded);
	if (encoded.len > SETTINGS_MAX)
		return mesh_fail(err, MESH_E_INVALID, "the settings are larger than %u KiB", SETTINGS_MAX >> 10);
	if (r->branch && !is_free_of(r->branch, " ~^:?*[\\"))
		return mesh_fail(err, MESH_E_INVALID, "'%.100s' is no name of a branch", r->branch);
	if (!r->files.n)
		return mesh_fail(err, MESH_E_INVALID, "specify a Compose file of the repository (with --compose-file)");
	if (r->interval && (r->interval < NS_PER_SEC || r->interval > 86400 * NS_PER_SEC))
		return mesh_fail(err, MESH_E_INVALID, "the interval must be between 1s and 24h");
	if (secret_text_check(s, r->key_secret, err) || secret_text_check(s, r->registry_secret, err) ||
	    secret_text_check(s, r->webhook_secret, err))
		return MESH_E_INVALID;
	return check_file_secrets(s, &r->file_secrets, err) ?: check_url(r->url ?: "", err);
}

static int check_stack(const struct store *s, const char *stack, struct mesh_err *err)
{
	if (store_level(s) < MD_RELEASES_LEVEL)
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "a manager runs a version without releases: upgrade all managers");
	if (!isalnum((unsigned char)*stack) || stack[strspn(stack, NAME_CHARACTERS)] || strlen(stack) > 50)
		return mesh_fail(err, MESH_E_INVALID, "invalid stack name: \"%.80s\"", stack);
	return 0;
}

static bool names_secret(const struct md_repository *r, const char *secret)
{
	LIST_EACH(&r->file_secrets, const struct str_pair, file)
		if (streq(file->value, secret))
			return true;
	return streq(r->key_secret, secret) || streq(r->registry_secret, secret) || streq(r->webhook_secret, secret);
}

int follow_check_unused(const struct store *s, const struct md_secret *o, struct mesh_err *err)
{
	const char *secret = o->spec.name;
	STORE_EACH(s, STORE_FOLLOW, struct md_follow, f) {
		if ((f->repository && names_secret(f->repository, secret)) ||
		    (f->notify && streq(f->notify->secret, secret)))
			return mesh_fail(err, MESH_E_IN_USE,
			                 "secret '%s' is in use by stack %s, for its repository or a webhook", secret,
			                 f->stack);
	}
	return 0;
}

/* ---- changes ---- */

void follow_enter(struct md_follow_status *st, enum md_follow_state state, int64_t now)
{
	st->state = state;
	st->since = now;
	st->release = 0;
	free(TAKE(st->message));
	free(TAKE(st->fetch_error));
	free(TAKE(st->log));
}

/* id NULL: returns NULL if the stack has no object. */
static struct md_follow *edit(struct store_tx *tx, const char *stack, const char *id)
{
	const struct md_follow *old = store_by_name(store_tx_base(tx), STORE_FOLLOW, stack);
	if (old || !id)
		return old ? store_tx_edit(tx, STORE_FOLLOW, old->meta.id) : NULL;
	struct md_follow *f = store_tx_create(tx, STORE_FOLLOW, id);
	f->stack = xstrdup(stack);
	return f;
}

static void interrupt(struct store_tx *tx, struct md_follow *f, enum md_follow_state state)
{
	f->generation++;
	follow_enter(&f->status, state, store_tx_now(tx));
	store_tx_touch_version(tx, f);
}

static int follows_nothing(const char *stack, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_NOT_FOUND, "stack %.80s follows no repository", stack);
}

int follow_set_repository(struct store_tx *tx, const char *stack, const char *id, const struct md_repository *r,
                          struct mesh_err *err)
{
	int rc = check_stack(store_tx_base(tx), stack, err);
	if (rc || (r && (rc = check_repository(store_tx_base(tx), r, err))))
		return rc;
	struct md_follow *f = edit(tx, stack, r ? id : NULL);
	if (!f || (!r && !f->repository))
		return follows_nothing(stack, err);
	sch_free(&md_repository_schema, TAKE(f->repository));
	interrupt(tx, f, MD_FOLLOW_PENDING);
	if (r) {
		f->repository = sch_dup(&md_repository_schema, r);
		f->repository->interval = r->interval ?: 60 * NS_PER_SEC;
	} else if (f->notify) {
		sch_clear(&md_follow_status_schema, &f->status);
	} else {
		follow_remove(tx, stack);
	}
	return 0;
}

/* variable: "NAME=VALUE", of which only the name counts. */
static bool sets_variable(const struct md_repository *r, const char *variable)
{
	for (size_t i = 0; i < r->env.n; i++)
		if (!strncmp(r->env.v[i], variable, strcspn(variable, "=") + 1))
			return true;
	return false;
}

void follow_warn_of_losses(const struct store *s, const char *stack, const struct md_repository *next,
                           struct str_list *warnings)
{
	const struct md_follow *f = store_by_name(s, STORE_FOLLOW, stack);
	const struct md_repository *old = f ? f->repository : NULL;
	CLEAN_BUF struct buf lost = { 0 };
	if (!old)
		return;

	for (size_t i = 0; i < old->env.n; i++)
		if (!sets_variable(next, old->env.v[i]))
			buf_printf(&lost, " --env %.*s", (int)strcspn(old->env.v[i], "="), old->env.v[i]);
	for (size_t i = 0; i < old->env_files.n; i++)
		if (!strs_has(&next->env_files, old->env_files.v[i]))
			buf_printf(&lost, " --env-file %s", old->env_files.v[i]);
	LIST_EACH(&old->file_secrets, const struct str_pair, file)
		if (!smap_get(&next->file_secrets, file->key))
			buf_printf(&lost, " --file-secret %s=%s", file->key, file->value);

	if (lost.len)
		strs_addf(warnings, "a URL replaces all settings, so stack %s no longer has%s", stack, buf_str(&lost));
}

int follow_change(struct store_tx *tx, const char *stack, const json_t *changes, struct mesh_err *err)
{
	const struct md_follow *f = store_by_name(store_tx_base(tx), STORE_FOLLOW, stack);
	const struct md_repository *old = f ? f->repository : NULL;
	SCH_LOCAL(md_repository, next);
	if (!old)
		return follows_nothing(stack, err);

	sch_copy(&md_repository_schema, &next, old);
	int rc = md_json_read(&md_repository_schema, &next, changes, "", NULL, err);
	if (rc)
		return rc;

	/* Of two values of one variable, the last counts. */
	for (size_t i = old->env.n; i--;)
		if (!sets_variable(&next, old->env.v[i]))
			strs_add(&next.env, old->env.v[i]);
	LIST_EACH(&old->file_secrets, const struct str_pair, file)
		if (!smap_get(&next.file_secrets, file->key))
			smap_set(&next.file_secrets, file->key, file->value);
	return follow_set_repository(tx, stack, NULL, &next, err);
}

static uint64_t last_ended(const struct store *s, const char *stack)
{
	uint64_t last = 0;
	STORE_EACH(s, STORE_RELEASE, struct md_release, r)
		if (streq(r->stack, stack) && r->state != MD_RELEASE_RUNNING && r->number > last)
			last = r->number;
	return last;
}

int follow_set_notify(struct store_tx *tx, const char *stack, const char *id, const struct md_notify *n,
                      struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	int rc = check_stack(s, stack, err);
	if (rc || (n && (rc = notice_check(s, n, err))))
		return rc;
	struct md_follow *f = edit(tx, stack, n ? id : NULL);
	if (!f || (!n && !f->notify))
		return mesh_fail(err, MESH_E_NOT_FOUND, "stack %s posts to no webhook", stack);
	sch_free(&md_notify_schema, TAKE(f->notify));
	store_tx_touch_version(tx, f);
	if (n)
		f->notify = sch_dup(&md_notify_schema,
		                    &(struct md_notify){ n->url, n->secret, last_ended(s, stack), f->status.since });
	else if (!f->repository)
		follow_remove(tx, stack);
	return 0;
}

int follow_resume(struct store_tx *tx, const char *stack, const struct str_map *file_secrets, struct mesh_err *err)
{
	struct md_follow *f = edit(tx, stack, NULL);
	if (!f || !f->repository)
		return follows_nothing(stack, err);
	interrupt(tx, f, MD_FOLLOW_PENDING);
	if (!file_secrets)
		return 0;
	smap_set_all(&f->repository->file_secrets, file_secrets);
	return check_repository(store_tx_base(tx), f->repository, err);
}

void follow_suspend(struct store_tx *tx, const char *stack, const char *why)
{
	struct md_follow *f = edit(tx, stack, NULL);
	if (!f || !f->repository)
		return;
	interrupt(tx, f, MD_FOLLOW_SUSPENDED);
	f->status.message = xstrdup(why);
}

void follow_first_release(struct store_tx *tx, const char *stack)
{
	struct md_follow *f = edit(tx, stack, NULL);
	if (f && f->notify)
		f->notify->release = 0;
}

void follow_remove(struct store_tx *tx, const char *stack)
{
	const struct md_follow *f = store_by_name(store_tx_base(tx), STORE_FOLLOW, stack);
	if (f)
		store_tx_delete(tx, STORE_FOLLOW, f->meta.id);
}
