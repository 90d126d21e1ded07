/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/registry.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/buf.h"
#include "cli/core/api.h"
#include "cli/core/show.h"

/* The registry in an image name; Docker Hub when there is none. */
static char *registry_of(const char *image)
{
	size_t n = strcspn(image, "/");

	if (!image[n] || (!memchr(image, '.', n) && !memchr(image, ':', n) && strncmp(image, "localhost", n)))
		return xstrdup("https://index.docker.io/v1/");
	return xstrndup(image, n);
}

static json_t *load_config(void)
{
	const char *dir = getenv("DOCKER_CONFIG"), *home = getenv("HOME");
	CLEAN_FREE char *path = dir && *dir ? xasprintf("%s/config.json", dir)
	                                    : xasprintf("%s/.docker/config.json", home ? home : "/root");

	return json_load_file(path, 0, NULL);
}

/* An entry of "auths" as the API takes credentials. NULL: it has none that can be read. */
static json_t *credentials(const char *host, const json_t *entry)
{
	const char *auth = js(entry, "auth");
	json_t *out = json_pack("{s:s}", "serveraddress", host);

	if (*auth) {
		struct buf decoded = { 0 };
		base64_decode_lenient(auth, &decoded);
		CLEAN_FREE uint8_t *plain = decoded.data;
		size_t n = decoded.len;
		uint8_t *colon = memchr(plain, ':', n);
		if (!colon) {
			json_decref(out);
			return NULL;
		}
		json_object_set_new(out, "username", json_stringn((char *)plain, (size_t)(colon - plain)));
		json_object_set_new(out, "password", json_stringn((char *)colon + 1, n - (size_t)(colon - plain) - 1));
		mesh_wipe(plain, n);
	}
	if (*js(entry, "identitytoken"))
		json_object_set_new(out, "identitytoken", json_string(js(entry, "identitytoken")));
	return out;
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
	CLEAN_FREE char *host = registry_of(image);
	JSON_CLEAN config = load_config();
	const json_t *entry = json_object_get(json_object_get(config, "auths"), host);
	JSON_CLEAN out = entry ? credentials(host, entry) : NULL;

	return out ? encode(out) : NULL;
}

char *registry_config(void)
{
	JSON_CLEAN config = load_config();
	JSON_CLEAN all = json_object();
	const char *host;
	json_t *entry;

	json_object_foreach(json_object_get(config, "auths"), host, entry) {
		json_t *one = credentials(host, entry);
		if (one)
			json_object_set_new(all, host, one);
	}
	return encode(all);
}

char *image_with_tag(const char *image)
{
	const char *slash = strrchr(image, '/');
	const char *last = slash ? slash : image;

	return strchr(last, ':') || strchr(image, '@') ? xstrdup(image) : xasprintf("%s:latest", image);
}
