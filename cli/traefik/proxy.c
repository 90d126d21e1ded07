/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/traefik/proxy.h"

#include "base/text/path.h"

bool traefik_is_proxy(const struct cv *service)
{
	const char *image = cv_at(service, "image"), *slash = strrchr(image, '/');
	CV_EACH(cv_get(service, "command"), it)
		if (!strncasecmp(cv_text(it->v), "--entrypoints.", strlen("--entrypoints.")))
			return true;
	CV_EACH(cv_get(service, "volumes"), it)
		if (words_have("/etc/traefik/traefik.* /traefik.yml /traefik.yaml /traefik.toml",
		               cv_at(it->v, "target")))
			return true;
	return words_have("traefik traefik:* traefik@*", slash ? slash + 1 : image);
}

void traefik_flatten(struct arena *a, const char *key, const struct cv *v, struct cv *out)
{
	if (!v->n || (v->kind == CV_LIST && v->items[0].v->kind < CV_LIST)) {
		if (*key)
			words_set(a, out, key, v->n ? words_join(a, v, ",") : cv_text(v));
		return;
	}
	CV_EACH(v, it)
		traefik_flatten(a,
		                it->key ? arena_printf(a, "%.300s%s%s", key, *key ? "." : "", words_lower(a, it->key))
		                        : arena_printf(a, "%.300s[%td]", key, it - v->items),
		                it->v, out);
}

/* ---- files ---- */

static void add_declared(const struct traefik_setup *s, const char *section, const char *folder, struct cv *mounts)
{
	CV_EACH(cv_get(s->proxy, section), it) {
		const char *source = cv_at(it->v, "source"),
			   *target = cv_get(it->v, "target") ? cv_at(it->v, "target") : source;
		struct cv *copy =
			words_child(s->a, mounts, arena_printf(s->a, "%s%s", *target == '/' ? "" : folder, target));
		const struct cv *declared = cv_get(cv_get(s->proxy_stack, section), source);
		CV_EACH(declared, field)
			if (words_have("file content environment", field->key))
				cv_set(s->a, copy, field->key, field->v);
		if (copy->n || !streq(section, "secrets"))
			continue;
		cv_set(s->a, copy, "external", cv_bool(s->a, true, NULL));
		words_set(s->a, copy, "name", *cv_at(declared, "name") ? cv_at(declared, "name") : source);
	}
}

/* Path in the container -> what is there, which is empty if that is not known. */
static struct cv *mounts_of(const struct traefik_setup *s)
{
	struct cv *mounts = cv_new(s->a, CV_MAP, NULL);
	CV_EACH(cv_get(s->proxy, "volumes"), it) {
		CLEAN_FREE char *target = path_in_root(cv_at(it->v, "target"));
		struct cv *what = words_child(s->a, mounts, target);
		if (streq(cv_at(it->v, "type"), "bind"))
			words_set(s->a, what, "file", cv_at(it->v, "source"));
	}
	add_declared(s, "configs", "/", mounts);
	add_declared(s, "secrets", "/run/secrets/", mounts);
	return mounts;
}

/* NULL: the path is in the image. */
static struct cv *mounted_at(const struct traefik_setup *s, const char *given)
{
	CLEAN_FREE char *path = path_in_root(given);
	const struct cv *mounts = mounts_of(s);
	const struct cv_item *best = NULL;
	CV_EACH(mounts, it)
		if (path_below(path, it->key) && (!best || strlen(it->key) > strlen(best->key)))
			best = it;
	if (best && cv_get(best->v, "file"))
		words_set(s->a, best->v, "file",
		          arena_printf(s->a, "%s%s", cv_at(best->v, "file"), path_below(path, best->key)));
	return best ? best->v : NULL;
}

struct cv *traefik_proxy_mounted(const struct traefik_setup *s, const char *path)
{
	struct cv *what = mounted_at(s, path);
	return what && what->n ? what : NULL;
}

static bool read_mounted(const struct traefik_setup *s, const struct cv *what, struct buf *text)
{
	const struct compose_opts *files = s->in->files;
	if (cv_get(what, "file"))
		return !files->read(files->arg, cv_at(what, "file"), COMPOSE_MAX_FILE, text, NULL);
	buf_puts(text, cv_at(what, "content"));
	return cv_get(what, "content");
}

static bool has_ending(const char *path, const char *endings)
{
	const char *dot = strrchr(path, '.');
	return dot && words_have(endings, dot);
}

/* NULL: it cannot be read, or is no YAML. */
static struct cv *document_of(const struct traefik_setup *s, const char *path, const struct cv *what)
{
	CLEAN_BUF struct buf text = { 0 };
	struct mesh_err err = { 0 };
	struct cv *root = NULL;
	if (has_ending(path, ".toml") || !read_mounted(s, what, &text) ||
	    yaml_read(s->a, "", buf_str(&text), text.len, &root, &err))
		return NULL;
	return !root || root->kind == CV_NULL ? cv_new(s->a, CV_MAP, NULL) : root->kind == CV_MAP ? root : NULL;
}

/* what is a file of configuration, or a folder of them. */
static bool add_documents(const struct traefik_setup *s, const char *path, const struct cv *what, struct cv *documents)
{
	static const char endings[] = ".yml .yaml .toml";
	CLEAN_STRS struct str_list below = { 0 };
	CLEAN_BUF struct buf ignored = { 0 };
	if (has_ending(path, endings)) {
		struct cv *root = document_of(s, path, what);
		if (root)
			cv_add(s->a, documents, root);
		return root;
	}
	if (read_mounted(s, what, &ignored))
		return true;
	bool all = cv_get(what, "file") && s->in->list(cv_at(what, "file"), &below);
	for (size_t i = 0; i < below.n; i++) {
		struct cv *file = cv_new(s->a, CV_MAP, NULL);
		words_set(s->a, file, "file", below.v[i]);
		all &= !has_ending(below.v[i], endings) || add_documents(s, below.v[i], file, documents);
	}
	return all;
}

bool traefik_proxy_files(const struct traefik_setup *s, struct cv *documents)
{
	const struct cv *named =
		cv_get(s->statics, "providers.file.directory") ?: cv_get(s->statics, "providers.file.filename");
	if (!named)
		return true;
	CLEAN_FREE char *path = path_in_root(cv_text(named));
	const struct cv *whole = mounted_at(s, path), *mounts = mounts_of(s);
	bool any = whole, all = !whole || add_documents(s, path, whole, documents);
	CV_EACH(mounts, it)
		if (path_below(it->key, path) && !streq(it->key, path)) {
			any = true;
			all &= add_documents(s, it->key, it->v, documents);
		}
	return any && all;
}

/* ---- the static configuration ---- */

/* Flags are --key=value, --key value, or --key for true. One that is repeated makes a list. */
static void add_flags(struct arena *a, const struct cv *words, struct cv *out)
{
	CV_EACH(words, it) {
		const char *word = cv_text(it->v), *equals = strchrnul(word, '=');
		const char *next = it + 1 < it_end ? cv_text(it[1].v) : "-";
		if (*word != '-')
			continue;
		word += strspn(word, "-");
		const char *key = words_lower(a, arena_str(a, word, (size_t)(equals - word)));
		const char *value = *equals ? equals + 1 : *next == '-' ? "true" : next;
		bool adds = cv_get(out, key) && has_ending(key, ".middlewares .trustedips");
		words_set(a, out, key, adds ? arena_printf(a, "%s,%s", cv_at(out, key), value) : value);
	}
}

static void add_variables(struct arena *a, const struct cv *environment, struct cv *out)
{
	CV_EACH(environment, it) {
		if (!starts_with(it->key, "TRAEFIK_"))
			continue;
		char *key = words_lower(a, it->key + strlen("TRAEFIK_"));
		for (char *c = key; (c = strchr(c, '_'));)
			*c = '.';
		words_set(a, out, key, cv_text(it->v));
	}
}

/* Traefik takes a file if it finds one, else its flags, else its variables. */
struct cv *traefik_proxy_statics(const struct traefik_setup *s)
{
	struct cv *given = cv_new(s->a, CV_MAP, NULL), *flat = cv_new(s->a, CV_MAP, NULL);
	add_flags(s->a, cv_get(s->proxy, "entrypoint"), given);
	add_flags(s->a, cv_get(s->proxy, "command"), given);
	const char *const paths[] = { cv_at(given, "configfile"),
		                      "/etc/traefik/traefik.toml",
		                      "/etc/traefik/traefik.yaml",
		                      "/etc/traefik/traefik.yml",
		                      "/traefik.toml",
		                      "/traefik.yaml",
		                      "/traefik.yml" };
	for (size_t i = !*paths[0]; i < ARRAY_SIZE(paths); i++) {
		CLEAN_BUF struct buf ignored = { 0 };
		const struct cv *what = mounted_at(s, paths[i]);
		if (i && !cv_get(mounts_of(s), paths[i]) && !read_mounted(s, what, &ignored))
			continue;
		const struct cv *root = document_of(s, paths[i], what);
		if (root)
			traefik_flatten(s->a, "", root, flat);
		return root ? flat : NULL;
	}
	if (!given->n)
		add_variables(s->a, cv_get(s->proxy, "environment"), given);
	return words_section(given, "providers") ? given : NULL;
}

long traefik_proxy_port(const struct traefik_setup *s, const char *entry)
{
	if (!words_section(s->statics, "entrypoints"))
		return words_have("web http", entry) ? 80 : words_have("websecure web-secure https", entry) ? 443 : 0;
	const char *address = cv_at(s->statics, arena_printf(s->a, "entrypoints.%s.address", entry));
	const struct cv *ports = cv_get(s->proxy, "ports");
	if (!words_have(":* 0.0.0.0:* [::]:*", address) || strstr(address, "/udp"))
		return 0;
	long port = strtol(strrchr(address, ':') + 1, NULL, 10);
	CV_EACH(ports, it) {
		const char *ip = cv_at(it->v, "host_ip"), *published = cv_at(it->v, "published");
		if (strtol(cv_at(it->v, "target"), NULL, 10) == port && !streq(cv_at(it->v, "protocol"), "udp") &&
		    (!*ip || words_have("0.0.0.0 ::", ip)) && words_have("80 443", published))
			return strtol(published, NULL, 10);
	}
	/* A Traefik that publishes nothing is reached by a tunnel, which may have its own login. */
	bool on_host = streq(cv_at(s->proxy, "network_mode"), "host") || cv_get(cv_get(s->proxy, "networks"), "host");
	return !s->proxy || on_host ? port : 0;
}
