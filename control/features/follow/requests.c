/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/follow/requests.h"

#include <ctype.h>

#include "base/os/clock.h"
#include "base/spec/shipped.h"
#include "base/text/path.h"
#include "base/text/url.h"
#include "control/api/common/notice.h"
#include "control/manager/store/secret_text.h"
#include "control/model/objects/secret.h"
#include "control/model/stacks/release.h"

#define SETTINGS_MAX (64u << 10)
#define STACK_NAME_MAX 50
#define COMMIT_DIGITS_MIN 12 /* A commit that begins with fewer given digits is easy to make. */
#define DEFAULT_INTERVAL_NS (60 * NS_PER_SEC)
#define INTERVAL_MAX_NS (86400 * NS_PER_SEC)
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"

/* ---- checks ---- */

/* Returns true if the text has neither a control character nor a forbidden one. */
static bool is_free_of(const char *text, const char *forbidden)
{
	for (; *text; text++)
		if (iscntrl((unsigned char)*text) || strchr(forbidden, *text))
			return false;
	return true;
}

/* Returns true for the form "[USER@]HOST:PATH". */
static bool is_scp_like(const char *url)
{
	if (*url == '-' || url_rest(url))
		return false;

	const char *host_end = url + strspn(url, NAME_CHARACTERS "@");
	if (*host_end == '[' && strchr(host_end, ']'))
		host_end = strchr(host_end, ']') + 1;
	if (host_end == url || *host_end != ':')
		return false;

	/* For "NAME::PATH", git would run the helper program of that name. */
	const char *path = host_end + 1;
	return *path && *path != ':';
}

/* The URL must have a scheme. With HTTP a user name alone counts as a login, because it may be a token. */
static bool has_login(const char *url)
{
	const char *login = url_parse(url, URL_ADDRESS).login.p;
	if (!login)
		return false;

	bool has_password = login[strcspn(login, ":@")] == ':';
	return has_password || url_is_http(url);
}

static int check_url(const char *url, struct mesh_err *err)
{
	bool remote = url_is_http(url) || url_after(url, "ssh") || url_after(url, "git");
	bool local = *(url_after(url, "file") ?: url) == '/';
	bool supported = remote || local || is_scp_like(url);

	if (!supported || !is_free_of(url, "\"\\"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "the repository must be https://, http://, ssh://, git://, USER@HOST:PATH, or an "
		                 "absolute path on the managers");
	if (remote && has_login(url))
		return mesh_fail(err, MESH_E_INVALID,
		                 "every user could read the login in this URL: put USER:PASSWORD into a secret, and "
		                 "name that with --key-secret");
	return 0;
}

int follow_check_key(const struct md_repository *r, struct mesh_err *err)
{
	if (url_after(r->url, "http") && !streq(r->key_secret, ""))
		return mesh_fail(err, MESH_E_INVALID,
		                 "http:// would send secret %.100s in clear: follow the repository by https:// or ssh",
		                 r->key_secret);
	return 0;
}

int follow_file_secret(const struct store *s, const char *name, const struct md_secret **out, struct mesh_err *err)
{
	/* The cluster's own secrets have a colon in their names. */
	bool allowed = name && !strchr(name, ':');

	*out = allowed ? store_by_name(s, STORE_SECRET, name) : NULL;
	if (!*out)
		return mesh_fail(err, MESH_E_INVALID, "secret %.100s does not exist: see 'meshctl secret create'",
		                 name ?: "");
	return 0;
}

static bool is_path_in_repository(const char *path)
{
	CLEAN_FREE char *clean = path_clean(path);
	if (!streq(clean, path))
		return false;
	return *clean != '/' && !streq(clean, ".") && !path_below(clean, "..");
}

static int check_file_secrets(const struct store *s, const struct str_map *files, struct mesh_err *err)
{
	const struct md_secret *secret;

	LIST_EACH(files, const struct str_pair, file) {
		if (!is_path_in_repository(file->key))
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
	if (r->interval && (r->interval < NS_PER_SEC || r->interval > INTERVAL_MAX_NS))
		return mesh_fail(err, MESH_E_INVALID, "the interval must be between 1s and 24h");

	if (secret_text_check(s, r->key_secret, err) || secret_text_check(s, r->registry_secret, err) ||
	    secret_text_check(s, r->webhook_secret, err))
		return MESH_E_INVALID;
	int rc = check_file_secrets(s, &r->file_secrets, err);
	if (rc)
		return rc;

	rc = check_url(r->url ?: "", err);
	if (rc)
		return rc;
	return follow_check_key(r, err);
}

static int check_stack(const char *stack, struct mesh_err *err)
{
	if (!isalnum((unsigned char)*stack) || stack[strspn(stack, NAME_CHARACTERS)] || strlen(stack) > STACK_NAME_MAX)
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
		bool for_repository = f->repository && names_secret(f->repository, secret);
		bool for_webhook = f->notify && streq(f->notify->secret, secret);
		if (for_repository || for_webhook)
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

/* Returns NULL if the stack has neither a repository nor a webhook. */
static struct md_follow *edit(struct store_tx *tx, const char *stack)
{
	const struct md_follow *old = store_by_name(store_tx_base(tx), STORE_FOLLOW, stack);
	return old ? store_tx_edit(tx, STORE_FOLLOW, old->meta.id) : NULL;
}

/* Returns NULL only if the transaction has deleted the stack's object. */
static struct md_follow *edit_or_create(struct store_tx *tx, const char *stack, const char *id)
{
	if (store_by_name(store_tx_base(tx), STORE_FOLLOW, stack))
		return edit(tx, stack);

	struct md_follow *f = store_tx_create(tx, STORE_FOLLOW, id);
	f->stack = xstrdup(stack);
	return f;
}

/* Enters a state, and makes the leader drop the poll or build under way. */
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
	int rc = check_stack(stack, err);
	if (rc)
		return rc;
	rc = check_repository(store_tx_base(tx), r, err);
	if (rc)
		return rc;

	struct md_follow *f = edit_or_create(tx, stack, id);
	if (!f)
		return follows_nothing(stack, err);

	sch_free(&md_repository_schema, f->repository);
	f->repository = sch_dup(&md_repository_schema, r);
	f->repository->interval = r->interval ?: DEFAULT_INTERVAL_NS;
	interrupt(tx, f, MD_FOLLOW_PENDING);
	return 0;
}

int follow_clear_repository(struct store_tx *tx, const char *stack, struct mesh_err *err)
{
	int rc = check_stack(stack, err);
	if (rc)
		return rc;

	struct md_follow *f = edit(tx, stack);
	if (!f || !f->repository)
		return follows_nothing(stack, err);

	sch_free(&md_repository_schema, TAKE(f->repository));
	interrupt(tx, f, MD_FOLLOW_PENDING);
	if (f->notify)
		sch_clear(&md_follow_status_schema, &f->status);
	else
		follow_remove(tx, stack);
	return 0;
}

/* The variable has the form "NAME=VALUE", and only its name is compared. */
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
	for (size_t i = 1; i < old->files.n; i++)
		if (!strs_has(&next->files, old->files.v[i]))
			buf_printf(&lost, " -c %s", old->files.v[i]);
	for (size_t i = 0; i < old->profiles.n; i++)
		if (*old->profiles.v[i] && !strs_has(&next->profiles, old->profiles.v[i]))
			buf_printf(&lost, " --profile %s", old->profiles.v[i]);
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

	return follow_set_repository(tx, stack, f->meta.id, &next, err);
}

static uint64_t last_ended(const struct store *s, const char *stack)
{
	uint64_t last = 0;
	STORE_EACH(s, STORE_RELEASE, struct md_release, r)
		if (streq(r->stack, stack) && r->state != MD_RELEASE_RUNNING && r->number > last)
			last = r->number;
	return last;
}

static int has_no_webhook(const char *stack, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_NOT_FOUND, "stack %s posts to no webhook", stack);
}

int follow_set_notify(struct store_tx *tx, const char *stack, const char *id, const struct md_notify *n,
                      struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	int rc = check_stack(stack, err);
	if (rc)
		return rc;
	rc = notice_check(s, n, err);
	if (rc)
		return rc;

	struct md_follow *f = edit_or_create(tx, stack, id);
	if (!f)
		return has_no_webhook(stack, err);

	/* Earlier events count as posted. */
	const struct md_notify notify = {
		.url = n->url,
		.secret = n->secret,
		.release = last_ended(s, stack),
		.failure = f->status.since,
	};
	sch_free(&md_notify_schema, f->notify);
	f->notify = sch_dup(&md_notify_schema, &notify);
	store_tx_touch_version(tx, f);
	return 0;
}

int follow_clear_notify(struct store_tx *tx, const char *stack, struct mesh_err *err)
{
	int rc = check_stack(stack, err);
	if (rc)
		return rc;

	struct md_follow *f = edit(tx, stack);
	if (!f || !f->notify)
		return has_no_webhook(stack, err);

	sch_free(&md_notify_schema, TAKE(f->notify));
	store_tx_touch_version(tx, f);
	if (!f->repository)
		follow_remove(tx, stack);
	return 0;
}

int follow_resume(struct store_tx *tx, const char *stack, const struct str_map *file_secrets, struct mesh_err *err)
{
	struct md_follow *f = edit(tx, stack);
	if (!f || !f->repository)
		return follows_nothing(stack, err);

	interrupt(tx, f, MD_FOLLOW_PENDING);
	if (!file_secrets->n)
		return 0;

	smap_set_all(&f->repository->file_secrets, file_secrets);
	return check_repository(store_tx_base(tx), f->repository, err);
}

bool follow_has_limits(const struct store *s)
{
	return store_level(s) >= STORE_LEVEL_PRIVATE;
}

int follow_approve(struct store_tx *tx, const char *stack, const char *commit, const char *user, struct mesh_err *err)
{
	struct md_follow *f = edit(tx, stack);
	if (!f || !f->repository)
		return follows_nothing(stack, err);
	if (strlen(commit) < COMMIT_DIGITS_MIN)
		return mesh_fail(err, MESH_E_INVALID, "name the commit by at least %d digits", COMMIT_DIGITS_MIN);

	struct md_follow_status *st = &f->status;
	if (st->state != MD_FOLLOW_WAITING || !st->commit)
		return mesh_fail(err, MESH_E_CONFLICT, "no commit of stack %s waits: see meshctl stack following",
		                 stack);
	if (!starts_with(st->commit, commit))
		return mesh_fail(err, MESH_E_CONFLICT, "the commit that waits is %.12s, and not %.64s: review that one",
		                 st->commit, commit);

	str_set(&st->approved, st->commit);
	str_set(&st->approver, user);
	interrupt(tx, f, MD_FOLLOW_PENDING);
	return 0;
}

void follow_approve_next(struct store_tx *tx, const char *stack, const char *id, const char *user)
{
	struct md_follow *f = edit(tx, stack) ?: store_tx_edit(tx, STORE_FOLLOW, id);
	if (!f || !follow_has_limits(store_tx_base(tx)))
		return;

	str_set(&f->status.approved, MD_FOLLOW_NEXT);
	str_set(&f->status.approver, user);
}

void follow_suspend(struct store_tx *tx, const char *stack, const char *why)
{
	struct md_follow *f = edit(tx, stack);
	if (!f || !f->repository)
		return;

	interrupt(tx, f, MD_FOLLOW_SUSPENDED);
	f->status.message = xstrdup(why);
}

void follow_first_release(struct store_tx *tx, const char *stack)
{
	struct md_follow *f = edit(tx, stack);
	if (f && f->notify)
		f->notify->release = 0;
}

void follow_remove(struct store_tx *tx, const char *stack)
{
	const struct md_follow *f = store_by_name(store_tx_base(tx), STORE_FOLLOW, stack);
	if (f)
		store_tx_delete(tx, STORE_FOLLOW, f->meta.id);
}
