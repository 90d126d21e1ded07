/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/system/info_registry.h"

#include "base/core/mem.h"
#include "base/text/url.h"

#define DOCKER_HUB "docker.io"

static void write_mirrors(struct jw *w, struct api *a)
{
	const struct str_list *mirrors = api_images(a) ? images_mirrors(api_images(a)) : NULL;
	jw_kopen(w, "Mirrors", '[');
	for (size_t i = 0; mirrors && i < mirrors->n; i++) {
		CLEAN_FREE char *url = xasprintf("%s/", mirrors->v[i]);
		jw_str(w, url);
	}
	jw_close(w, ']');
}

/* The user and password of a proxy are hidden, as the engine does it. */
static void write_variable(struct jw *w, const char *key, const char *name, const char *other_name)
{
	const char *value = getenv(streq(getenv(name), "") ? other_name : name);
	const char *at = value ? strrchr(value, '@') : NULL, *rest = at ? url_rest(value) : NULL;
	int kept = rest && rest <= at ? (int)(rest - value) : 0;
	CLEAN_FREE char *hidden = at ? xasprintf("%.*sxxxxx:xxxxx%s", kept, value, at) : NULL;
	jw_kstr(w, key, hidden ? hidden : value ? value : "");
}

static void write_index(struct jw *w, struct api *a, const char *name, bool secure)
{
	bool official = streq(name, DOCKER_HUB);
	jw_kopen(w, name, '{');
	jw_kstr(w, "Name", name);
	if (official)
		write_mirrors(w, a);
	else
		jw_kraw(w, "Mirrors", "[]");
	jw_kbool(w, "Secure", secure);
	jw_kbool(w, "Official", official);
	jw_close(w, '}');
}

static void write_indexes(struct jw *w, struct api *a)
{
	CLEAN_STRS struct str_list insecure = { 0 };
	images_insecure_registries(&insecure);

	jw_kopen(w, "IndexConfigs", '{');
	write_index(w, a, DOCKER_HUB, !strs_has(&insecure, DOCKER_HUB));
	for (size_t i = 0; i < insecure.n; i++)
		if (!streq(insecure.v[i], DOCKER_HUB))
			write_index(w, a, insecure.v[i], false);
	jw_close(w, '}');
}

void info_write_registries(struct jw *w, struct api *a)
{
	jw_kstr(w, "IndexServerAddress", "https://index.docker.io/v1/");
	jw_kopen(w, "RegistryConfig", '{');
	jw_kraw(w, "AllowNondistributableArtifactsCIDRs", "[]");
	jw_kraw(w, "AllowNondistributableArtifactsHostnames", "[]");
	jw_kraw(w, "InsecureRegistryCIDRs", "[\"127.0.0.0/8\"]");
	write_indexes(w, a);
	write_mirrors(w, a);
	jw_close(w, '}');
	write_variable(w, "HttpProxy", "HTTP_PROXY", "http_proxy");
	write_variable(w, "HttpsProxy", "HTTPS_PROXY", "https_proxy");
	write_variable(w, "NoProxy", "NO_PROXY", "no_proxy");
}
