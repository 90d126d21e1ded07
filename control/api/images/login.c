/* SPDX-License-Identifier: GPL-2.0-or-later */
/* docker login: the credentials are tried at the registry. They are not kept here. */
#include "base/core/mem.h"
#include "control/api/common/body.h"
#include "control/api/images/handlers.h"
#include "control/api/images/images.h"
#include "control/manager/admission/stack_owner.h"

static void on_accepted(void *arg, const struct images_line *line)
{
	const char *token = line->text;
	struct req *r = arg;
	if (!req_live(r))
		return;
	struct jw w = jw_begin('{');
	jw_kstr(&w, "IdentityToken", token);
	jw_kstr(&w, "Status", "Login Succeeded");
	req_reply_close(r, 200, &w);
}

static void on_ended(void *arg, int code, const struct image *, const struct mesh_err *err)
{
	CLEAN_REQ struct req *r = arg;
	if (code && req_live(r)) /* after a 401, docker's client asks for another password */
		req_error(r, code == MESH_E_UNAUTHORIZED ? 401 : 500, "%s", mesh_err_text(err, code));
}

static void on_client_gone(void *arg)
{
	images_abandon(api_images(((struct req *)arg)->api), arg);
}

static bool has(const json_t *body, const char *key)
{
	return json_string_length(json_object_get(body, key)) > 0;
}

/* A stack's key can already make the manager ask these registries for a digest, with any credentials. */
static bool may_reach(const struct req *r, const char *host)
{
	if (!r->stack)
		return true;

	const struct store *s = r->api->ops->store(r->api->arg);
	return s && stack_has_registry(s, r->stack, host);
}

void api_auth(struct req *r)
{
	static const char host_chars[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]";
	struct images *im = api_images(r->api);
	json_auto_t *body = body_read(r, image_auth_fields);
	if (!body)
		return;
	CLEAN_FREE char *host = image_auth_host(json_string_value(json_object_get(body, "serveraddress")));
	if (!has(body, "identitytoken") && !(has(body, "username") && has(body, "password")))
		req_error(r, 400, "username and password are required, or an identity token");
	else if (strchr("-.", *host) || host[strspn(host, host_chars)] || strlen(host) > 255)
		req_error(r, 400, "invalid registry address: \"%.200s\"", host);
	else if (!may_reach(r, host))
		req_error(r, 403,
		          "serveraddress (%s): stack %.64s has no image of this registry, so its key cannot log in "
		          "there. "
		          "Let an administrator deploy one first",
		          host, r->stack);
	else if (!im)
		req_error(r, 501, "this daemon has no images");
	else
		images_login(im, host, buf_str(&r->body), on_accepted, on_ended, req_ref(r));
	req_watch(r, on_client_gone, r);
}
