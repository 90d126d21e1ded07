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

/* Returns holds. */
static bool note(struct clue *c, enum check check, bool holds)
{
	c->passed |= check * holds;
	return holds;
}

static void word(struct clue *c, const char *name, const char *value)
{
	smap_set(&c->words, name, value ?: "");
}

/* ---- files ---- */

const struct md_mount *why_mount_of(const struct md_task *t, const char *path)
{
	const struct md_mount *found = NULL;
	size_t longest = 0;
	LIST_EACH(&t->spec.container->mounts, const struct md_mount, m) {
		CLEAN_FREE char *target = path_in_root(m->target);
		if (path && m->target && path_below(path, target) && strlen(target) > longest) {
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
	LIST_EACH(&t->spec.container->secrets, const struct md_secret_ref, s)
		if (path && path_same(why_secret_path(q, s), path))
			return (struct why_given){ "secret", s->secret_name, s->file };
	LIST_EACH(&t->spec.container->configs, const struct md_config_ref, c)
		if (path && c->file && path_same(c->file->name, path))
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
	why_update(q, f, "--%s-rm %s --%s-add %s", g.kind, why_quote(q, g.name), g.kind,
	           why_quotef(q, "source=%s,target=%s,uid=%s,gid=%s,mode=0%o", source, g.file->name ?: g.name, uid,
	                      g.file->gid ?: "0", g.file->mode));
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

static void examine_mounts(struct clue *c, const char *path)
{
	const struct md_mount *in = why_mount_of(c->t, path);
	if (note(c, IN_MOUNT, in)) {
		note(c, IN_READ_ONLY, in->read_only);
		note(c, IN_TMPFS, in->type == MD_MOUNT_TMPFS);
		note(c, IN_VOLUME, in->type == MD_MOUNT_VOLUME && !streq(in->source, ""));
		note(c, IN_BIND, in->type == MD_MOUNT_BIND);
		word(c, "mount", in->target);
		word(c, "volume", in->source);
	}
	LIST_EACH(&c->t->spec.container->mounts, const struct md_mount, m) {
		const char *name = strrchr(m->target ?: "", '/');
		if (name && note(c, FOR_FILE,
		                 path ? path_same(path, m->target) : m->type == MD_MOUNT_VOLUME && strchr(name, '.'))) {
			word(c, "file", m->target);
			return;
		}
	}
}

static void examine_secret(struct clue *c, const char *name)
{
	word(c, "secret", name);
	if (why_secret_named(c->q, name))
		return;
	LIST_EACH(&c->t->spec.container->secrets, const struct md_secret_ref, s) {
		const char *path = why_secret_path(c->q, s), *own = strrchr(path, '/') + 1;
		if (note(c, SIMILAR_SECRET,
		         text_is_typo(name, own) || strcasestr(own, name) || strcasestr(name, own))) {
			word(c, "similar_secret", path);
			return;
		}
	}
}

static void examine_path(struct clue *c, const char *path)
{
	const struct why_task *image = why_facts_of(c->q, c->t);
	const struct md_container_status *end = c->t->status.container;
	CLEAN_FREE char *parent = why_path_parent(path);
	word(c, "path", path);
	word(c, "parent", parent);
	c->given = why_given_at(c->q, c->t, path);
	if (note(c, GIVEN, c->given.file)) {
		word(c, "kind", c->given.kind);
		word(c, "name", c->given.name);
		word(c, "owner", c->given.file->uid ?: "0");
		word(c, "mode", why_text(c->q, "0%o", c->given.file->mode));
	}
	note(c, IN_IMAGE, strs_has(&image->filled, path));
	note(c, ABSENT, !(c->passed & (GIVEN | IN_IMAGE)) && !(end && end->exit_code == 127));
	if (!note(c, OF_KERNEL, path_below(path, "/proc") || path_below(path, "/sys") || path_below(path, "/dev")))
		note(c, NO_PARENT, is_written(path, c->line) && !strs_has(&image->filled, parent));
	if (note(c, SECRET, starts_with(path, SECRETS)))
		examine_secret(c, path + strlen(SECRETS));

	const char *dir = strs_has(&image->bare, parent) ? parent : path;
	bool makes_it = text_has_any(c->line, "mkdir|create directory|" SAYS_NO_TMP);
	if (note(c, BARE, dir == parent || (strs_has(&image->bare, path) && makes_it)))
		word(c, "directory", dir);
	note(c, SCRATCH, is_scratch(dir));
}

static void examine_script(struct clue *c)
{
	const struct why_task *image = why_facts_of(c->q, c->t);
	const char *interpreter = image->program && !why_mount_of(c->t, image->program) ? image->interpreter : NULL;
	note(c, CRLF, text_has_any(c->line, SAYS_CR) || text_has_any(interpreter, "\r"));
	if (note(c, LACKS_INTERPRETER, interpreter && !why_mount_of(c->t, interpreter)))
		word(c, "interpreter", why_text(c->q, "%.80s", interpreter));
	word(c, "script", interpreter ? why_text(c->q, "%.120s", image->program) : "a script");
}

/* ---- settings ---- */

static void examine_user(struct clue *c, const struct md_container_spec *spec)
{
	const char *user = streq(spec->user, "") ? why_facts_of(c->q, c->t)->user : spec->user;
	const char *name = user ? why_text(c->q, "%.*s", (int)strcspn(user, ":"), user) : "";
	const struct md_file_target *file = c->given.file;
	if (!note(c, LACKS_RIGHTS,
	          *name && !streq(name, "root") && !streq(name, "0") && !text_has_any(c->line, SAYS_NO_GRANT)))
		return;
	note(c, GIVEN_TO_OTHER, file && !(file->mode & S_IROTH) && !streq(file->uid, name));
	word(c, "user", why_text(c->q, "%.64s", user));
	word(c, "uid", name[strspn(name, "0123456789")] ? "UID" : name);
}

static void examine_capabilities(struct clue *c, const struct md_container_spec *spec)
{
	const struct str_list *added = &spec->cap_add;
	bool network = text_has_any(c->line, "RTNETLINK|SIOC|iptables|nft");
	bool sets_user = strs_has(added, "CAP_CHOWN") && strs_has(added, "CAP_SETUID") && strs_has(added, "CAP_SETGID");
	note(c, LACKS_CAPABILITY, !text_has_any(why_words(c->q, added, 0), network ? "ALL|NET_ADMIN" : "ALL"));
	note(c, CANNOT_SET_USER, text_has_any(why_words(c->q, &spec->cap_drop, 0), "ALL") && !sets_user);
	word(c, "capability", network ? "NET_ADMIN" : "CAPABILITY");
}

/* The first word like DATABASE_URL. */
static const char *variable_in(struct inquiry *q, const char *line)
{
	for (const char *p = line; *p;) {
		size_t n = strspn(p, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");
		bool alone = n >= 3 && isupper((unsigned char)*p) && !islower((unsigned char)p[n]);
		if (alone && (memchr(p, '_', n) || starts_with(p + n, " is ") || starts_with(p + n, " must ") ||
		              starts_with(p + n, ": parameter")))
			return why_text(q, "%.*s", (int)n, p);
		p += n ?: 1;
	}
	return NULL;
}

/* A list of variables in a stack file, and an env file, keep the quotes around a value. */
static bool has_quoted(const char *line, const char *value)
{
	size_t n = strcspn(value, " ");
	return n >= 3 && strchr("\"'", *value) && value[strlen(value) - 1] == *value &&
	       memmem(line, strlen(line), value, n);
}

static void examine_variables(struct clue *c, const struct str_list *env)
{
	const char *name = variable_in(c->q, c->line);
	bool set = false;
	for (size_t i = 0; i < env->n; i++) {
		const char *key = why_text(c->q, "%.*s", (int)strcspn(env->v[i], "="), env->v[i]);
		const char *equals = env->v[i] + strlen(key), *value = equals + (*equals != '\0');
		set |= streq(key, name) && *value;
		if (name && text_is_typo(key, name))
			word(c, "has", why_text(c->q, " (the service has %s)", key));
		if (!(c->passed & QUOTED) && note(c, QUOTED, has_quoted(c->line, value)))
			word(c, "quoted", key);
	}
	note(c, LACKS_VARIABLE, name && !set);
	word(c, "variable", name);
}

static void examine_limits(struct clue *c, const struct md_container_spec *spec)
{
	const struct md_resource_requirements *r = c->t->spec.resources;
	note(c, LIMITS_PIDS, r && r->limits && r->limits->pids > 0);
	LIST_EACH(&spec->ulimits, const struct md_ulimit, u)
		if (streq(u->name, "nofile") && u->soft >= 0 && u->soft < MANY_FILES)
			word(c, "files", why_text(c->q, "%d", MANY_FILES));

	const char *args =
		why_words(c->q, spec->args.n || spec->command.n ? &spec->args : &why_facts_of(c->q, c->t)->cmd, 0);
	const char *size = strstr(args, "old-space-size=") ?: strstr(args, "old_space_size=");
	if (!note(c, HEAP_IN_ARGS, size))
		return;
	size = strchr(size, '=') + 1;
	word(c, "args", why_text(c->q, "%.*sMEGABYTES%s", (int)(size - args), args, size + strcspn(size, " '\"")));
}

void clue_examine(struct clue *c)
{
	const struct md_container_spec *spec = c->t->spec.container;
	CLEAN_FREE char *path = why_path_in(c->line);
	word(c, "host", why_host(c->q, c->t->node.s));
	word(c, "directory", "DIRECTORY");
	word(c, "files", "NUMBER");
	note(c, READ_ONLY, spec->read_only);
	if (path)
		examine_path(c, path);
	examine_mounts(c, path);
	examine_script(c);
	examine_user(c, spec);
	examine_capabilities(c, spec);
	examine_variables(c, &spec->env);
	examine_limits(c, spec);
}
