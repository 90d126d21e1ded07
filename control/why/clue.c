/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/why/clue.h"

#include <ctype.h>
#include <sys/stat.h>

#include "base/text/path.h"
#include "base/text/text.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"
#include "control/why/paths.h"

#define SECRETS "/run/secrets/"
#define MANY_FILES 65536
#define VARIABLE_NAME_MIN 3
#define QUOTED_MIN 3 /* A shorter text could be in a line by chance. */

static void pass_if(struct clue *c, enum check check, bool holds)
{
	if (holds)
		c->passed |= check;
}

static void set_word(struct clue *c, const char *name, const char *value)
{
	smap_set(&c->words, name, value ?: "");
}

/* ---- files ---- */

const struct md_mount *why_mount_of(const struct md_task *t, const char *path)
{
	if (!path)
		return NULL;

	const struct md_mount *found = NULL;
	size_t longest = 0;
	LIST_EACH(&t->spec.container->mounts, const struct md_mount, m) {
		CLEAN_FREE char *target = path_in_root(m->target);
		if (m->target && path_below(path, target) && strlen(target) > longest) {
			found = m;
			longest = strlen(target);
		}
	}
	return found;
}

const char *why_secret_path(struct inquiry *q, const struct md_secret_ref *s)
{
	const char *name = s->file && s->file->name ? s->file->name : "";
	return *name == '/' ? name : why_text(q, SECRETS "%s", name);
}

struct why_given why_given_at(struct inquiry *q, const struct md_task *t, const char *path)
{
	if (!path)
		return (struct why_given){ 0 };

	LIST_EACH(&t->spec.container->secrets, const struct md_secret_ref, s)
		if (path_same(why_secret_path(q, s), path))
			return (struct why_given){ "secret", s->secret_name, s->file };
	LIST_EACH(&t->spec.container->configs, const struct md_config_ref, c)
		if (c->file && path_same(c->file->name, path))
			return (struct why_given){ "config", c->config_name, c->file };
	return (struct why_given){ 0 };
}

const struct md_secret *why_secret_named(struct inquiry *q, const char *name)
{
	const char *stack = smap_get(&q->service->spec.labels, MD_LABEL_STACK);
	const struct md_secret *own =
		stack ? store_by_name(q->s, STORE_SECRET, why_text(q, "%s_%s", stack, name)) : NULL;
	return own ?: store_by_name(q->s, STORE_SECRET, name);
}

void why_give_again(struct inquiry *q, struct finding *f, struct why_given g, const char *source, const char *uid)
{
	const char *target = g.file->name ?: g.name;
	const char *gid = g.file->gid ?: "0";
	const char *value =
		why_quotef(q, "source=%s,target=%s,uid=%s,gid=%s,mode=0%o", source, target, uid, gid, g.file->mode);

	why_update(q, f, "--%s-rm %s --%s-add %s", g.kind, why_quote(q, g.name), g.kind, value);
}

static bool is_scratch(const char *path)
{
	return path_below(path, "/tmp") || path_below(path, "/run") || path_below(path, "/var/tmp") ||
	       path_below(path, "/var/run") || path_below(path, "/var/lock") || path_below(path, "/var/cache");
}

/* "No such file" about a file that is being created means that its directory is missing. */
static bool is_written(const char *path, const char *line)
{
	const char *type = strrchr(path, '.');
	return text_has_any(line, "create |creating |writable|write |writing|touch:") || streq(type, ".log") ||
	       streq(type, ".pid") || streq(type, ".lock");
}

static void examine_mount(struct clue *c, const char *path)
{
	const struct md_mount *m = why_mount_of(c->t, path);
	if (!m)
		return;

	c->passed |= IN_MOUNT;
	pass_if(c, IN_READ_ONLY, m->read_only);
	pass_if(c, IN_TMPFS, m->type == MD_MOUNT_TMPFS);
	pass_if(c, IN_VOLUME, m->type == MD_MOUNT_VOLUME && !streq(m->source, ""));
	pass_if(c, IN_BIND, m->type == MD_MOUNT_BIND);
	set_word(c, "mount", m->target);
	set_word(c, "volume", m->source);
}

/* If the line has no path, the suspect is a volume whose target has a dot in its name, as files do. */
static bool is_mounted_for_file(const struct md_mount *m, const char *path)
{
	const char *name = strrchr(m->target ?: "", '/');
	if (!name)
		return false;
	if (path)
		return path_same(path, m->target);
	return m->type == MD_MOUNT_VOLUME && strchr(name, '.');
}

static void examine_file_mounts(struct clue *c, const char *path)
{
	LIST_EACH(&c->t->spec.container->mounts, const struct md_mount, m)
		if (is_mounted_for_file(m, path)) {
			c->passed |= FOR_FILE;
			set_word(c, "file", m->target);
			return;
		}
}

static void examine_secret(struct clue *c, const char *name)
{
	c->passed |= SECRET;
	set_word(c, "secret", name);
	if (why_secret_named(c->q, name))
		return;

	LIST_EACH(&c->t->spec.container->secrets, const struct md_secret_ref, s) {
		const char *path = why_secret_path(c->q, s);
		const char *own = strrchr(path, '/') + 1;
		if (text_is_typo(name, own) || strcasestr(own, name) || strcasestr(name, own)) {
			c->passed |= SIMILAR_SECRET;
			set_word(c, "similar_secret", path);
			return;
		}
	}
}

static void examine_given(struct clue *c, const char *path)
{
	c->given = why_given_at(c->q, c->t, path);
	if (!c->given.file)
		return;

	c->passed |= GIVEN;
	set_word(c, "kind", c->given.kind);
	set_word(c, "name", c->given.name);
	set_word(c, "owner", c->given.file->uid ?: "0");
	set_word(c, "mode", why_text(c->q, "0%o", c->given.file->mode));
}

/* Finds the directory at which a mount would make the path writable without hiding files of the image. */
static void examine_directory(struct clue *c, const char *path, const char *parent)
{
	const struct why_task *image = why_facts_of(c->q, c->t);
	bool parent_is_bare = strs_has(&image->bare, parent);
	bool is_directory = text_has_any(c->line, "mkdir|create directory|" SAYS_NO_TMP);
	const char *dir = parent_is_bare ? parent : path;

	if (parent_is_bare || (is_directory && strs_has(&image->bare, path))) {
		c->passed |= BARE;
		set_word(c, "directory", dir);
	}
	pass_if(c, SCRATCH, is_scratch(dir));
}

static void examine_path(struct clue *c, const char *path)
{
	const struct why_task *image = why_facts_of(c->q, c->t);
	const struct md_container_status *status = c->t->status.container;
	bool is_program = status && status->exit_code == WHY_EXIT_NOT_FOUND;
	CLEAN_FREE char *parent = why_path_parent(path);

	set_word(c, "path", path);
	set_word(c, "parent", parent);
	examine_given(c, path);

	if (strs_has(&image->filled, path))
		c->passed |= IN_IMAGE;
	else if (!c->given.file && !is_program)
		c->passed |= ABSENT;

	if (path_below(path, "/proc") || path_below(path, "/sys") || path_below(path, "/dev"))
		c->passed |= OF_KERNEL;
	else if (is_written(path, c->line) && !strs_has(&image->filled, parent))
		c->passed |= NO_PARENT;

	if (starts_with(path, SECRETS))
		examine_secret(c, path + strlen(SECRETS));
	examine_directory(c, path, parent);
}

static void examine_script(struct clue *c)
{
	const struct why_task *image = why_facts_of(c->q, c->t);
	bool from_image = image->program && !why_mount_of(c->t, image->program);
	const char *interpreter = from_image ? image->interpreter : NULL;

	pass_if(c, CRLF, text_has_any(c->line, SAYS_CR) || text_has_any(interpreter, "\r"));
	if (interpreter && !why_mount_of(c->t, interpreter)) {
		c->passed |= LACKS_INTERPRETER;
		set_word(c, "interpreter", why_text(c->q, "%.80s", interpreter));
	}
	set_word(c, "script", interpreter ? why_text(c->q, "%.120s", image->program) : "a script");
}

/* ---- settings ---- */

static void examine_user(struct clue *c, const struct md_container_spec *spec)
{
	const char *user = streq(spec->user, "") ? why_facts_of(c->q, c->t)->user : spec->user;
	const char *name = user ? why_text(c->q, "%.*s", (int)strcspn(user, ":"), user) : "";
	bool root = !*name || streq(name, "root") || streq(name, "0");
	if (root || text_has_any(c->line, SAYS_NO_GRANT))
		return;

	const struct md_file_target *file = c->given.file;
	c->passed |= LACKS_RIGHTS;
	pass_if(c, GIVEN_TO_OTHER, file && !(file->mode & S_IROTH) && !streq(file->uid, name));

	bool numeric = name[strspn(name, "0123456789")] == '\0';
	set_word(c, "user", why_text(c->q, "%.64s", user));
	set_word(c, "uid", numeric ? name : "UID");
}

static void examine_capabilities(struct clue *c, const struct md_container_spec *spec)
{
	const struct str_list *added = &spec->cap_add;
	bool network = text_has_any(c->line, "RTNETLINK|SIOC|iptables|nft");
	bool sets_user = strs_has(added, "CAP_CHOWN") && strs_has(added, "CAP_SETUID") && strs_has(added, "CAP_SETGID");

	pass_if(c, LACKS_CAPABILITY, !text_has_any(why_words(c->q, added, 0), network ? "ALL|NET_ADMIN" : "ALL"));
	pass_if(c, CANNOT_SET_USER, text_has_any(why_words(c->q, &spec->cap_drop, 0), "ALL") && !sets_user);
	set_word(c, "capability", network ? "NET_ADMIN" : "CAPABILITY");
}

/* The first n bytes of word are capitals, digits or underscores. Without an underscore, the text after them decides. */
static bool is_variable_name(const char *word, size_t n)
{
	const char *after = word + n;

	if (n < VARIABLE_NAME_MIN || !isupper((unsigned char)*word) || islower((unsigned char)*after))
		return false;
	if (memchr(word, '_', n))
		return true;
	return starts_with(after, " is ") || starts_with(after, " must ") || starts_with(after, ": parameter");
}

/* Returns the first word like DATABASE_URL, or NULL. */
static const char *variable_in(struct inquiry *q, const char *line)
{
	for (const char *p = line; *p;) {
		size_t n = strspn(p, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");
		if (is_variable_name(p, n))
			return why_text(q, "%.*s", (int)n, p);
		p += MAX(n, 1);
	}
	return NULL;
}

/* A list of variables in a stack file, and an env file, keep the quotes around a value. */
static bool has_quoted(const char *line, const char *value)
{
	size_t n = strcspn(value, " ");
	if (n < QUOTED_MIN)
		return false;

	bool quoted = strchr("\"'", *value) && value[strlen(value) - 1] == *value;
	return quoted && memmem(line, strlen(line), value, n);
}

static void examine_variables(struct clue *c, const struct str_list *env)
{
	const char *name = variable_in(c->q, c->line);
	bool set = false;

	for (size_t i = 0; i < env->n; i++) {
		const char *key = why_text(c->q, "%.*s", (int)strcspn(env->v[i], "="), env->v[i]);
		const char *equals = strchr(env->v[i], '=');
		const char *value = equals ? equals + 1 : "";

		if (streq(key, name) && *value)
			set = true;
		if (name && text_is_typo(key, name))
			set_word(c, "has", why_text(c->q, " (the service has %s)", key));
		if (!(c->passed & QUOTED) && has_quoted(c->line, value)) {
			c->passed |= QUOTED;
			set_word(c, "quoted", key);
		}
	}

	pass_if(c, LACKS_VARIABLE, name && !set);
	set_word(c, "variable", name);
}

static void examine_limits(struct clue *c, const struct md_container_spec *spec)
{
	const struct md_resource_requirements *r = c->t->spec.resources;
	pass_if(c, LIMITS_PIDS, r && r->limits && r->limits->pids > 0);

	LIST_EACH(&spec->ulimits, const struct md_ulimit, u)
		if (streq(u->name, "nofile") && u->soft >= 0 && u->soft < MANY_FILES)
			set_word(c, "files", why_text(c->q, "%d", MANY_FILES));
}

static void examine_heap_size(struct clue *c, const struct md_container_spec *spec)
{
	bool overrides_cmd = spec->args.n || spec->command.n;
	const char *args = why_words(c->q, overrides_cmd ? &spec->args : &why_facts_of(c->q, c->t)->cmd, 0);
	const char *option = strstr(args, "old-space-size=") ?: strstr(args, "old_space_size=");
	if (!option)
		return;

	const char *size = strchr(option, '=') + 1;
	const char *rest = size + strcspn(size, " '\"");
	c->passed |= HEAP_IN_ARGS;
	set_word(c, "args", why_text(c->q, "%.*sMEGABYTES%s", (int)(size - args), args, rest));
}

void clue_examine(struct clue *c)
{
	const struct md_container_spec *spec = c->t->spec.container;
	CLEAN_FREE char *path = why_path_in(c->line);

	set_word(c, "host", why_host(c->q, c->t->node.s));
	set_word(c, "directory", "DIRECTORY");
	set_word(c, "files", "NUMBER");

	if (path)
		examine_path(c, path);
	examine_mount(c, path);
	examine_file_mounts(c, path);
	examine_script(c);

	pass_if(c, READ_ONLY, spec->read_only);
	examine_user(c, spec);
	examine_capabilities(c, spec);
	examine_variables(c, &spec->env);
	examine_limits(c, spec);
	examine_heap_size(c, spec);
}
