/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/registry.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text/base64.h"
#include "base/core/buf.h"
#include "base/text/url.h"
#include "cli/core/api.h"
#include "cli/core/docker_config.h"
#include "cli/core/program.h"

#define TOKEN_USER "<token>" /* the user's name under which a helper keeps an identity token */

/* ---- names ---- */

char *image_with_tag(const char *image)
{
	const char *slash = strrchr(image, '/');
	const char *last = slash ? slash : image;

	return strchr(last, ':') || strchr(image, '@') ? xstrdup(image) : xasprintf("%s:latest", image);
}

static char *host_of(const char *address)
{
	return url_part_dup(url_parse(address, URL_ADDRESS).authority);
}

char *registry_server(const char *address)
{
	CLEAN_FREE char *host = host_of(address);

	if (!*address || streq(host, "docker.io") || streq(host, "index.docker.io") ||
	    streq(host, "registry-1.docker.io"))
		return xstrdup(REGISTRY_HUB);
	return TAKE(host);
}

/* The first part of an image's name is a registry if it cannot be a name on Docker Hub. */
char *registry_of(const char *image)
{
	CLEAN_FREE char *first = xstrndup(image, strcspn(image, "/"));
	bool named =
		strchr(image, '/') && (strpbrk(first, ".:ABCDEFGHIJKLMNOPQRSTUVWXYZ") || streq(first, "localhost"));

	return registry_server(named ? first : "");
}

/* Older clients and other tools write keys such as "https://host/v1/". */
static bool is_key_of(const char *key, const char *server)
{
	CLEAN_FREE char *host = host_of(key), *its = registry_server(key);

	/* Docker Desktop keeps tokens that are no logins below Docker Hub's address. */
	return streq(its, server) && !strstr(key, "-token") == !strstr(host, "-token");
}

/* ---- credential helpers ---- */

/* "": the credentials are in config.json. */
static const char *helper_of(const json_t *config, const char *server)
{
	return json_string_value(json_object_get(jo(config, "credHelpers"), server)) ?: js(config, "credsStore");
}

/* out may be NULL. MESH_E_NOT_FOUND: the helper has nothing for the server. */
static int helper_call(const char *helper, const char *verb, const char *input, json_t **out, struct mesh_err *err)
{
	CLEAN_FREE char *program = xasprintf("docker-credential-%s", helper), *file = docker_config_path("config.json");
	const char *argv[] = { program, verb, NULL };
	struct buf in = { 0 }, said = { 0 };

	buf_puts(&in, input);
	int rc = program_run(argv, &in, false, &said, err);
	const char *text = buf_str(&said);
	if (rc == -ENOENT)
		rc = mesh_fail(err, MESH_E_RUNTIME, "%s is not in $PATH: install it, or remove \"%s\" from %s", program,
		               helper, file);
	else if (rc > 0)
		rc = mesh_fail(err, strstr(text, "credentials not found") ? MESH_E_NOT_FOUND : MESH_E_RUNTIME,
		               "%s %s failed with the status %d: %.*s", program, verb, rc, (int)strcspn(text, "\n"),
		               text);
	else if (!rc && out && !json_is_object(*out = json_loads(text, 0, NULL)))
		rc = mesh_fail(err, MESH_E_PROTOCOL, "%s %s did not answer with a JSON object", program, verb);
	mesh_wipe(in.data, in.len);
	mesh_wipe(said.data, said.len);
	buf_fini(&in);
	buf_fini(&said);
	return rc;
}

static json_t *helper_get(const char *helper, const char *server)
{
	struct mesh_err why = { 0 };
	JSON_CLEAN kept = NULL;
	int rc = helper_call(helper, "get", server, &kept, &why);

	if (rc < 0 && rc != MESH_E_NOT_FOUND)
		fprintf(stderr, "WARNING: no credentials for %s: %s\n", server, why.msg);
	if (rc < 0 || !*js(kept, "Secret"))
		return NULL;
	if (streq(js(kept, "Username"), TOKEN_USER))
		return json_pack("{s:s,s:s}", "serveraddress", server, "identitytoken", js(kept, "Secret"));
	return json_pack("{s:s,s:s,s:s}", "serveraddress", server, "username", js(kept, "Username"), "password",
	                 js(kept, "Secret"));
}

static int helper_store(const char *helper, const json_t *credentials, struct mesh_err *err)
{
	const char *token = js(credentials, "identitytoken");
	JSON_CLEAN kept = json_pack("{s:s,s:s,s:s}", "ServerURL", js(credentials, "serveraddress"), "Username",
	                            *token ? TOKEN_USER : js(credentials, "username"), "Secret",
	                            *token ? token : js(credentials, "password"));
	CLEAN_FREE char *text = json_line(kept);
	int rc = helper_call(helper, "store", text, NULL, err);

	mesh_wipe(text, strlen(text));
	return rc;
}

/* ---- reading ---- */

/* An entry of "auths" as the API takes credentials. NULL: it has none that can be read. */
static json_t *entry_credentials(const char *server, const json_t *entry)
{
	static const char *const members[] = { "username", "password", "identitytoken", "registrytoken" };
	JSON_CLEAN out = json_pack("{s:s}", "serveraddress", server);
	struct buf plain = { 0 };

	for (size_t i = 0; i < ARRAY_SIZE(members); i++)
		if (*js(entry, members[i]))
			json_object_set(out, members[i], jo(entry, members[i]));
	base64_decode_lenient(js(entry, "auth"), &plain);
	const char *pair = buf_str(&plain), *colon = strchr(pair, ':');
	if (colon) {
		json_object_set_new(out, "username", json_stringn(pair, (size_t)(colon - pair)));
		json_object_set_new(out, "password", json_string(colon + 1));
	}
	mesh_wipe(plain.data, plain.len);
	buf_fini(&plain);
	return json_object_size(out) > 1 ? TAKE(out) : NULL;
}

static json_t *credentials_of(const json_t *config, const char *server)
{
	json_t *auths = jo(config, "auths"), *entry, *found;
	const char *key;

	if (*helper_of(config, server))
		return helper_get(helper_of(config, server), server);
	found = entry_credentials(server, json_object_get(auths, server));
	json_object_foreach(auths, key, entry)
		if (!found && is_key_of(key, server))
			found = entry_credentials(server, entry);
	return found;
}

json_t *registry_credentials(const char *server)
{
	JSON_CLEAN config = docker_config_read();

	return credentials_of(config, server);
}

static char *encode(const json_t *o)
{
	CLEAN_FREE char *text = json_line(o);
	char *encoded = base64_dup(text, strlen(text), true);

	mesh_wipe(text, strlen(text));
	return encoded;
}

char *registry_auth(const char *image)
{
	CLEAN_FREE char *server = registry_of(image);
	JSON_CLEAN found = registry_credentials(server);

	return found ? encode(found) : NULL;
}

static void add_servers(json_t *all, const json_t *config, json_t *servers)
{
	const char *server;
	json_t *unused, *one;

	json_object_foreach(servers, server, unused)
		if (!json_object_get(all, server) && (one = credentials_of(config, server)))
			json_object_set_new(all, server, one);
}

char *registry_config(void)
{
	JSON_CLEAN config = docker_config_read();
	JSON_CLEAN all = json_object();
	JSON_CLEAN listed = NULL;
	struct mesh_err why = { 0 };

	if (*js(config, "credsStore") && helper_call(js(config, "credsStore"), "list", "", &listed, &why) < 0)
		fprintf(stderr, "WARNING: no credentials: %s\n", why.msg);
	add_servers(all, config, *js(config, "credsStore") ? listed : jo(config, "auths"));
	add_servers(all, config, jo(config, "credHelpers"));
	return encode(all);
}

/* ---- writing ---- */

struct storing {
	const json_t *credentials;
	bool *in_file;
};

static void set_secret(json_t *entry, const json_t *credentials)
{
	const char *token = js(credentials, "identitytoken");
	CLEAN_FREE char *pair =
		xasprintf("%s:%s", js(credentials, "username"), *token ? "" : js(credentials, "password"));
	CLEAN_FREE char *auth = base64_dup(pair, strlen(pair), false);

	json_object_set_new(entry, "auth", json_string(auth));
	if (*token)
		json_object_set_new(entry, "identitytoken", json_string(token));
	mesh_wipe(pair, strlen(pair));
}

static int store(json_t *config, const void *arg, struct mesh_err *err)
{
	const struct storing *s = arg;
	const char *server = js(s->credentials, "serveraddress"), *helper = helper_of(config, server);
	int rc = *helper ? helper_store(helper, s->credentials, err) : 0;

	if (rc < 0)
		return rc;
	json_t *entry = json_object();
	if (!*helper)
		set_secret(entry, s->credentials);
	*s->in_file = !*helper;
	if (!json_is_object(jo(config, "auths")))
		jset(config, "auths", json_object());
	json_object_set_new(jo(config, "auths"), server, entry);
	return 0;
}

int registry_store(const json_t *credentials, struct mesh_err *err)
{
	bool in_file = false;
	struct storing s = { credentials, &in_file };
	int rc = docker_config_change(store, &s, err);

	return rc < 0 ? mesh_wrap(err, rc, "the login is right, but cannot be kept") : in_file;
}

static int erase(json_t *config, const void *arg, struct mesh_err *err)
{
	const char *server = arg, *helper = helper_of(config, server), *key;
	json_t *auths = jo(config, "auths"), *entry;
	size_t before = json_object_size(auths);
	int rc = *helper ? helper_call(helper, "erase", server, NULL, err) : MESH_E_NOT_FOUND;
	void *next;

	if (rc < 0 && rc != MESH_E_NOT_FOUND)
		return rc;
	json_object_foreach_safe(auths, next, key, entry) if (is_key_of(key, server)) json_object_del(auths, key);
	return json_object_size(auths) < before ? 0 : rc < 0 ? rc : 1;
}

int registry_erase(const char *server, struct mesh_err *err)
{
	return docker_config_change(erase, server, err);
}
