/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Remedies for what a log says about files. Each is checked against the task's mounts and its image. */
#include <sys/stat.h>

#include "base/text/path.h"
#include "base/text/text.h"
#include "control/model/labels/labels.h"
#include "control/why/inquiry.h"
#include "control/why/paths.h"

#define SECRETS "/run/secrets/"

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

static const char *secret_path(struct inquiry *q, const struct md_secret_ref *s)
{
	const char *name = s->file && s->file->name ? s->file->name : "";
	return *name == '/' ? name : why_text(q, SECRETS "%s", name);
}

/* Its file is NULL if the path is neither a secret nor a config. */
static struct why_given given_at(struct inquiry *q, const struct md_task *t, const char *path)
{
	LIST_EACH(&t->spec.container->secrets, const struct md_secret_ref, s)
		if (path && path_same(secret_path(q, s), path))
			return (struct why_given){ "secret", s->secret_name, s->file };
	LIST_EACH(&t->spec.container->configs, const struct md_config_ref, c)
		if (path && c->file && path_same(c->file->name, path))
			return (struct why_given){ "config", c->config_name, c->file };
	return (struct why_given){ 0 };
}

void why_give_again(struct inquiry *q, struct finding *f, struct why_given g, const char *source, const char *uid)
{
	why_update(q, f, "--%s-rm %s --%s-add %s", g.kind, why_quote(q, g.name), g.kind,
	           why_quote(q, why_text(q, "source=%s,target=%s,uid=%s,gid=%s,mode=0%o", source,
	                                 g.file->name ?: g.name, uid, g.file->gid ?: "0", g.file->mode)));
}

static bool is_of_kernel(const char *path)
{
	return path_below(path, "/proc") || path_below(path, "/sys") || path_below(path, "/dev");
}

static void advise_other_mount(struct inquiry *q, struct finding *f, const struct md_mount *m)
{
	why_update(q, f, "--mount-rm %s --mount-add MOUNT", why_quote(q, m->target));
}

/* ---- writing ---- */

static bool is_scratch(const char *path)
{
	static const char *const dirs[] = { "/tmp", "/run", "/var/tmp", "/var/run", "/var/lock", "/var/cache" };
	for (size_t i = 0; path && i < ARRAY_SIZE(dirs); i++)
		if (path_below(path, dirs[i]))
			return true;
	return false;
}

/* A tmpfs loses its files with the task, so it is advised only where programs keep nothing. */
static void advise_writable(struct inquiry *q, struct finding *f, const struct why_task *image, const char *line)
{
	CLEAN_FREE char *path = why_path_in(line), *parent = path ? why_path_parent(path) : NULL;
	const char *dir = NULL;
	if (path && strs_has(&image->bare, parent))
		dir = parent;
	else if (path && strs_has(&image->bare, path) && text_has_any(line, "mkdir|create directory|" WHY_SAYS_NO_TMP))
		dir = path;
	bool scratch = is_scratch(dir ?: path);
	finding_mend(f, "the service has --read-only: give the program %s%s",
	             scratch ? "a tmpfs, or a volume if the files must last"
	                     : "a volume, or a tmpfs if the files may be lost with each task",
	             dir ? "" : ". A tmpfs hides what the image has in its directory");
	const char *kind = scratch ? "type=tmpfs" : "source=VOLUME";
	why_update(q, f, "--mount-add %s", why_quote(q, why_text(q, "%s,target=%s", kind, dir ?: "DIRECTORY")));
	if (!dir)
		finding_update(f, q->name, "or let it write anywhere", "--read-only=false");
}

bool why_needs_to_write(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	CLEAN_FREE char *path = why_path_in(line);
	const struct md_mount *m = why_mount_of(t, path);
	if (given_at(q, t, path).file) {
		finding_mend(f, "%s is a secret or config, which no task can change: let the program work on a copy",
		             path);
	} else if (m && m->read_only) {
		finding_mend(f, "it writes to the mount at %s, which is read-only: mount that without readonly",
		             m->target);
		advise_other_mount(q, f, m);
	} else if (m) {
		finding_mend(f, "the disk or share behind the mount at %s is read-only: check it on %s", m->target,
		             why_host(q, t->node.s));
	} else if ((path && is_of_kernel(path)) || strstr(line, "sysctl")) {
		finding_mend(
			f,
			"a task cannot change the kernel's settings: give the service a sysctl, or set it on the node");
	} else if (t->spec.container->read_only) {
		advise_writable(q, f, why_facts_of(q, t), line);
	} else {
		return false;
	}
	return true;
}

/* Python names the directories that it has tried, but not why they have failed. */
bool why_needs_tmp(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	CLEAN_FREE char *path = why_path_in(line);
	return !why_mount_of(t, path) && why_needs_to_write(q, f, t, line);
}

/* Only a tmpfs can be replaced without leaving data behind. */
bool why_needs_room(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	CLEAN_FREE char *path = why_path_in(line);
	const struct md_mount *m = why_mount_of(t, path);
	if (m && m->type == MD_MOUNT_TMPFS) {
		finding_mend(f, "the tmpfs at %s is full: give it a larger one", m->target);
		advise_other_mount(q, f, m);
	} else if (text_has_any(line, "/dev/shm|shared memory")) {
		finding_mend(f, "its shared memory is full: mount a larger tmpfs at /dev/shm");
	} else if (m) {
		finding_mend(f, "the disk behind the mount at %s is full: make room there", m->target);
	} else {
		finding_mend(f, "a tmpfs of the task or a disk of %s is full: make room there", why_host(q, t->node.s));
	}
	return true;
}

/* ---- reading ---- */

/* Nodes do not look into mounts, so a missing script and one that cannot run look alike. */
struct finding *why_mounted_program(struct inquiry *q, int severity, const struct md_task *t, const char *path)
{
	const struct md_mount *m = why_mount_of(t, path);
	struct why_given g = given_at(q, t, path);
	if (*path != '/' || (!m && !g.file))
		return NULL;
	struct finding *f = why_add(q, severity, FOUND_COMMAND, "%.120s %s (exit code 127)", path,
	                            g.file ? why_text(q, "of the %s %s cannot be run", g.kind, g.name)
	                                   : why_text(q, "is not in the mount at %s, or cannot be run", m->target));
	if (why_facts_of(q, t)->program && !g.file)
		finding_evidence(f, "the image has %.120s, but the mount hides it", path);
	finding_mend(f, "%scheck that the file has no Windows line ends (CRLF), and that the image has its interpreter",
	             g.file ? ""
	                    : why_text(q, "if the mount on %s lacks it, correct the path or the mount; otherwise ",
	                               why_host(q, t->node.s)));
	return f;
}

bool why_needs_mounted_file(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	CLEAN_FREE char *path = why_path_in(line);
	const struct md_mount *m = why_mount_of(t, path);
	if (!m || !strs_has(&why_facts_of(q, t)->filled, path))
		return false;
	finding_mend(f, "the image has %s, but the mount at %s hides it: give the mount another target", path,
	             m->target);
	advise_other_mount(q, f, m);
	return true;
}

bool why_needs_no_directory(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	CLEAN_FREE char *path = why_path_in(line);
	(void)q;
	LIST_EACH(&t->spec.container->mounts, const struct md_mount, m) {
		const char *name = m->target ? strrchr(m->target, '/') : NULL;
		if (!name || (path ? !path_same(path, m->target) : m->type != MD_MOUNT_VOLUME || !strchr(name, '.')))
			continue;
		finding_mend(f,
		             "the mount at %s is a directory: if a file belongs there, use a config, or bind a file "
		             "that exists",
		             m->target);
		return true;
	}
	return false;
}

/* The path of a secret of the task whose name is almost this one; NULL: it has none. */
static const char *similar_secret(struct inquiry *q, const struct md_task *t, const char *name)
{
	LIST_EACH(&t->spec.container->secrets, const struct md_secret_ref, s) {
		const char *path = secret_path(q, s), *own = strrchr(path, '/') + 1;
		if (text_is_typo(name, own) || strcasestr(own, name) || strcasestr(name, own))
			return path;
	}
	return NULL;
}

static void advise_secret(struct inquiry *q, struct finding *f, const struct md_task *t, const char *name)
{
	const char *stack = smap_get(&q->service->spec.labels, MD_LABEL_STACK);
	const char *of_stack = stack ? why_text(q, "%s_%s", stack, name) : NULL;
	LIST_EACH(&t->spec.container->secrets, const struct md_secret_ref, s)
		finding_evidence(f, "it has the secret %s", secret_path(q, s));
	bool in_stack = of_stack && store_by_name(q->s, STORE_SECRET, of_stack);
	bool exists = in_stack || store_by_name(q->s, STORE_SECRET, name);
	const char *similar = exists ? NULL : similar_secret(q, t, name);
	if (similar) {
		finding_mend(f,
		             "it reads " SECRETS "%s: if it means %s, correct the path or the secret's target; "
		             "otherwise create the secret and add it",
		             name, similar);
		return;
	}
	finding_mend(f, "it reads a secret that the service does not have: add it");
	if (in_stack)
		name = why_text(q, "source=%s,target=%s", of_stack, name);
	else if (!exists)
		finding_command(f, "meshctl secret create %s FILE", why_quote(q, name));
	why_update(q, f, "--secret-add %s", why_quote(q, name));
}

/* "No such file" about a file that is being created means that its directory is missing. */
static bool is_written(const char *path, const char *line)
{
	const char *type = strrchr(path, '.');
	return text_has_any(line, "create |creating |writable|write |writing|touch:") || streq(type, ".log") ||
	       streq(type, ".pid") || streq(type, ".lock");
}

bool why_needs_file(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	CLEAN_FREE char *path = why_path_in(line), *parent = path ? why_path_parent(path) : NULL;
	const struct md_mount *m = why_mount_of(t, path);
	int64_t code = t->status.container ? t->status.container->exit_code : 0;
	if (!path || code == 127 || given_at(q, t, path).file || strs_has(&why_facts_of(q, t)->filled, path))
		return false;
	if (starts_with(path, SECRETS)) {
		advise_secret(q, f, t, path + strlen(SECRETS));
	} else if (m) {
		finding_mend(f, "it misses %s in the mount at %s: correct the path, or put the file there on %s", path,
		             m->target, why_host(q, t->node.s));
	} else if (!is_of_kernel(path) && is_written(path, line) && !strs_has(&why_facts_of(q, t)->filled, parent)) {
		finding_mend(f,
		             "it cannot create %s without the directory %s: correct the path, or create that in the "
		             "image or by a mount",
		             path, parent);
	} else if (is_of_kernel(path) || text_has_any(line, ".sock|socket")) {
		finding_mend(f,
		             "it misses %s: a task has no sockets or devices of its node or of other services, unless "
		             "they are given to it",
		             path);
	} else if (text_has_any(line, "directory \"|directory '|directory /|mkdir|chdir|scandir")) {
		finding_mend(f, "it misses the directory %s: correct the path, or create it in the image or by a mount",
		             path);
	} else {
		finding_mend(f,
		             "it misses %s: correct the path. If it only reads that file, bring it by a config or a "
		             "mount; if it writes it, create its directory",
		             path);
		why_update(q, f, "--config-add %s", why_quote(q, why_text(q, "source=CONFIG,target=%s", path)));
	}
	return true;
}

bool why_needs_other_content(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	CLEAN_FREE char *path = why_path_in(line);
	struct why_given g = given_at(q, t, path);
	if (!g.file)
		return false;
	finding_mend(f, "%s is the %s %s: if its content is wrong, create a corrected %s and put it in that place",
	             path, g.kind, g.name, g.kind);
	why_give_again(q, f, g, "NEW", g.file->uid ?: "0");
	return true;
}

/* ---- permissions ---- */

bool why_needs_rights(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	const char *user = t->spec.container->user && *t->spec.container->user ? t->spec.container->user
	                                                                       : why_facts_of(q, t)->user;
	const char *name = user ? why_text(q, "%.*s", (int)strcspn(user, ":"), user) : "";
	bool by_server = text_has_any(line, WHY_SAYS_NO_GRANT);
	if (!*name || streq(name, "root") || streq(name, "0") || by_server)
		return false;
	CLEAN_FREE char *path = why_path_in(line);
	const struct md_mount *m = why_mount_of(t, path);
	struct why_given g = given_at(q, t, path);
	if (g.file && !(g.file->mode & S_IROTH) && !streq(g.file->uid, name)) {
		finding_mend(
			f,
			"it runs as user %.64s, but the %s %s has the owner %s and the mode 0%o: give it to that user",
			user, g.kind, g.name, g.file->uid ?: "0", g.file->mode);
		why_give_again(q, f, g, g.name, name[strspn(name, "0123456789")] ? "UID" : name);
	} else if (!g.file && m && m->type == MD_MOUNT_VOLUME && m->source && *m->source) {
		finding_mend(f,
		             "it runs as user %.64s, who may not do that in the volume %s: give that to the user "
		             "(chown) on %s. If it is empty, also add volume-nocopy to its mount, or the next start "
		             "gives it the owner of the image's directory",
		             user, m->source, why_host(q, t->node.s));
		if (!strchr(m->source, '{'))
			finding_command(f,
			                "meshctl volume inspect --format '{{.Mountpoint}}' %s   # on %s: its directory",
			                why_quote(q, m->source), why_host(q, t->node.s));
	} else if (!g.file && m && m->type == MD_MOUNT_BIND) {
		finding_mend(f,
		             "it runs as user %.64s, who may not do that in the bind mount at %s: if only this service "
		             "uses those files, give them to the user (chown) on %s; otherwise give it their group",
		             user, m->target, why_host(q, t->node.s));
	} else {
		finding_mend(f,
		             "it runs as user %.64s, who may not do that: give that user the files (chown), or run it "
		             "as another",
		             user);
		why_update(q, f, "--user UID");
	}
	return true;
}
