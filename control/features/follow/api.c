/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The routes of following, and the one for webhooks of pushes. */
#include "base/core/sha256.h"
#include "base/spec/routes/route.h"
#include "base/text/utf8.h"
#include "control/api/common/handler.h"
#include "control/api/common/notice.h"
#include "control/api/common/push.h"
#include "control/features/follow/requests.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"

#define APPROVER_MAX 200 /* The author of a release has at most this many bytes. */

/* Returns the URL for pushes at the service's first host name, or NULL if the front door cannot take them there. */
static char *webhook_url_at(const struct md_service *svc, const char *stack)
{
	struct md_http http = { 0 };
	char *url = NULL;

	int rc = md_http_parse(&svc->spec.labels, &http, NULL);
	bool has_exact_host = !rc && http.hosts.n && *http.hosts.v[0] != '*';
	if (has_exact_host && http.tls != DOOR_TLS_PASSTHROUGH) {
		const char *scheme = http.tls == DOOR_TLS_OFF ? "http" : "https";
		url = xasprintf("%s://%s" MD_PUSH_PATH "%s", scheme, http.hosts.v[0], stack);
	}

	md_http_fini(&http);
	return url;
}

/* Returns the URL at a host name of the stack, or else of any service. Returns NULL if no name is suitable. */
static char *webhook_url(const struct store *s, const char *stack)
{
	char *url = NULL;
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc) {
		if (!md_has_names(&svc->spec.labels))
			continue;
		if (url && !streq(smap_get(&svc->spec.labels, MD_LABEL_STACK), stack))
			continue;

		char *candidate = webhook_url_at(svc, stack);
		if (candidate) {
			free(url);
			url = candidate;
		}
	}
	return url;
}

static void write_follow(struct jw *w, const struct req *r, const struct md_follow *f)
{
	struct md_follow shown = *f;
	struct md_notify notify;
	CLEAN_FREE char *origin = NULL;
	if (f->notify) {
		origin = notice_origin(f->notify->url);
		notify = *f->notify;
		notify.url = origin;
		shown.notify = &notify;
	}

	/* Logs and messages may quote files, which a read-only user must not see. */
	char hidden[] = "only users with full rights see why";
	if (r->read_only_user) {
		shown.status.log = NULL;
		if (f->status.state == MD_FOLLOW_FAILED || f->status.state == MD_FOLLOW_WAITING)
			shown.status.message = hidden;
	}

	CLEAN_FREE char *webhook = NULL;
	if (f->repository && !streq(f->repository->webhook_secret, ""))
		webhook = webhook_url(r->store, f->stack);

	jw_open(w, '{');
	md_json_members(w, &md_follow_schema, &shown, 0, md_follow_schema.n);
	jw_kstr(w, "Webhook", webhook);
	jw_close(w, '}');
}

static void api_follow_list(struct req *r)
{
	struct jw w = jw_begin('[');
	STORE_EACH(r->store, STORE_FOLLOW, struct md_follow, f)
		write_follow(&w, r, f);
	req_reply_close(r, 200, &w);
}

static void api_follow_inspect(struct req *r)
{
	const struct md_follow *f = store_by_name(r->store, STORE_FOLLOW, r->arg[0]);
	struct jw w = { 0 };
	if (!f) {
		req_error(r, 404, "stack %.80s follows no repository", r->arg[0]);
		return;
	}

	write_follow(&w, r, f);
	req_reply_json(r, 200, &w);
}

/* On the socket, the client names the approver, as it does the author of a release. */
static const char *approver_of(struct req *r)
{
	if (r->user)
		return r->user;

	const char *claimed = req_query(r, "author") ?: "";
	size_t n = strlen(claimed);
	bool is_name = n && n <= APPROVER_MAX && utf8_span(claimed, n) == n;
	return is_name ? claimed : "root";
}

static int set_repository(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	char id[MESH_ID_LEN + 1];
	api_new_id(r->api, id);
	int rc = follow_set_repository(tx, r->arg[0], id, r->data, err);
	if (!rc)
		follow_approve_next(tx, r->arg[0], id, approver_of(r));
	return rc;
}

static void reply_warnings(struct req *r)
{
	struct jw w = jw_begin('{');
	jw_kstrs(&w, "Warnings", &r->warnings);
	req_reply_close(r, 200, &w);
}

static void api_follow_repository(struct req *r)
{
	if (!req_decode_data(r, &md_repository_schema))
		return;

	follow_warn_of_losses(r->store, r->arg[0], r->data, &r->warnings);
	req_change(r, set_repository, reply_warnings);
}

static int clear_repository(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return follow_clear_repository(tx, r->arg[0], err);
}

static void api_follow_repository_remove(struct req *r)
{
	req_change(r, clear_repository, reply_warnings);
}

static int change_settings(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return follow_change(tx, r->arg[0], r->data, err);
}

static void free_changes(void *changes)
{
	json_decref(changes);
}

static void api_follow_settings(struct req *r)
{
	SCH_LOCAL(md_repository, given);
	json_t *changes = req_json(r);
	if (!changes)
		return;
	req_keep(r, changes, free_changes);
	if (req_decode(r, &md_repository_schema, &given))
		return;

	req_change(r, change_settings, reply_warnings);
}

static int set_notify(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	char id[MESH_ID_LEN + 1];
	api_new_id(r->api, id);
	return follow_set_notify(tx, r->arg[0], id, r->data, err);
}

static void api_follow_notify(struct req *r)
{
	if (req_decode_data(r, &md_notify_schema))
		req_change(r, set_notify, reply_warnings);
}

static int clear_notify(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return follow_clear_notify(tx, r->arg[0], err);
}

static void api_follow_notify_remove(struct req *r)
{
	req_change(r, clear_notify, reply_warnings);
}

static int resume(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct md_repository *given = r->data;
	const struct str_map none = { 0 };
	return follow_resume(tx, r->arg[0], given ? &given->file_secrets : &none, err);
}

static void api_follow_resume(struct req *r)
{
	if (r->body.len && !req_decode_data(r, &md_repository_schema))
		return;
	req_change(r, resume, req_reply_ok);
}

static int approve(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return follow_approve(tx, r->arg[0], req_query(r, "commit") ?: "", approver_of(r), err);
}

static void api_follow_approve(struct req *r)
{
	req_change(r, approve, req_reply_ok);
}

/* Pushes that come in at the front door do not pass here (control/features/door/node/webhooks.h). */
static void api_follow_push(struct req *r)
{
	const char *token = req_header(r, "X-Gitlab-Token") ?: "";
	char digest[72];
	sha256_text(token, strlen(token), digest);
	const struct push_proof proof = {
		.github = req_header(r, "X-Hub-Signature-256"),
		.gitea = req_header(r, "X-Gitea-Signature"),
		.gitlab = digest,
	};

	const char *why;
	unsigned status = push_report(r->api, r->arg[0], &proof, &r->body, &why);
	if (why)
		req_error(r, status, "%s", why);
	else
		req_reply_empty(r, status);
}

const struct route follow_routes[] = {
	{ "GET", "/_mesh/follows", api_follow_list, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/follows/{}", api_follow_inspect, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/follows/{}/repository", api_follow_repository, R_MANAGER },
	{ "DELETE", "/_mesh/follows/{}/repository", api_follow_repository_remove, R_MANAGER },
	{ "POST", "/_mesh/follows/{}/settings", api_follow_settings, R_MANAGER },
	{ "POST", "/_mesh/follows/{}/resume", api_follow_resume, R_MANAGER },
	{ "POST", "/_mesh/follows/{}/approve", api_follow_approve, R_MANAGER },
	{ "POST", "/_mesh/follows/{}/notify", api_follow_notify, R_MANAGER },
	{ "DELETE", "/_mesh/follows/{}/notify", api_follow_notify_remove, R_MANAGER },
	{ "POST", MD_PUSH_PATH "{}", api_follow_push, R_WEBHOOK },
	{ 0 },
};
