/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses a task whose program never ran, by the error of its node. */
#include "control/why/inquiry.h"

static const char *image_of(struct inquiry *q, const struct md_task *t)
{
	const char *image = t->spec.container && t->spec.container->image ? t->spec.container->image : "";
	const char *digest = strchr(image, '@');
	const char *name = why_text(q, "%.*s", (int)strcspn(image, "@"), image), *last = strrchr(name, '/');
	return digest && !strchr(last ? last : name, ':') ? image : name;
}

/* The registry in an image's name; "" for Docker Hub. */
static const char *registry_of(struct inquiry *q, const char *image)
{
	size_t n = strcspn(image, "/");
	return image[n] && (strcspn(image, ".:") < n || starts_with(image, "localhost/"))
	               ? why_text(q, "%.*s", (int)n, image)
	               : "";
}

/* The error without the image's name, which may contain any word. */
static const char *without(struct inquiry *q, const char *text, const char *word)
{
	for (const char *at; *word && (at = strstr(text, word));)
		text = why_text(q, "%.*s%s", (int)(at - text), text, at + strlen(word));
	return text;
}

static void advise_login(struct inquiry *q, struct why_finding *f, const char *registry)
{
	why_command(f, "meshctl login%s%s", *registry ? " " : "", *registry ? why_quote(q, registry) : "");
	why_update(q, f, "--with-registry-auth --force");
}

/* The words behind this are the registry's, and say nothing about the node. */
#define SERVER_FAILED ": HTTP status 5"

static struct why_finding *registry_fails(struct inquiry *q, int severity, const struct md_task *t)
{
	struct why_finding *f =
		why_add(q, severity, "registry", "the registry of %s answers with an error", image_of(q, t));
	why_mend(f, "mend what the registry says; or load the image on a manager");
	return f;
}

static struct why_finding *no_image(struct inquiry *q, int severity, const struct md_task *t)
{
	const char *image = image_of(q, t), *registry = registry_of(q, image), *host = why_host(q, t->node.s);
	const char *err = without(q, t->status.err, image);
	struct why_finding *f;
	if (why_says(err, "unauthorized|authentication|access denied|denied:|status 401|status 403|docker login")) {
		bool sent = t->spec.container && t->spec.container->pull_auth && *t->spec.container->pull_auth;
		f = why_add(q, severity, "login",
		            sent ? "the registry refuses the service's login for %s"
		                 : "the registry wants a login for %s, and the service has none",
		            image);
		why_mend(f, "log in, and give the login to the service; registries also answer so for a name that does "
		            "not exist");
		advise_login(q, f, registry);
	} else if (why_says(err, "toomanyrequests|too many requests|status 429|rate limit")) {
		f = why_add(q, severity, "registry", "the registry limits how often %s may pull", host);
		why_mend(f, "wait, or log in for a higher limit and give the login to the service");
		advise_login(q, f, registry);
	} else if (why_says(err, "platform|no matching manifest")) {
		f = why_add(q, severity, "platform", "image %s is not built for the processor of %s", image, host);
		why_mend(f, "use an image for that platform");
		why_update(q, f, "--image IMAGE");
	} else if (why_says(err, "certificate|SSL|TLS")) {
		f = why_add(q, severity, "registry", "%s cannot make a trusted connection to the registry of %s", host,
		            image);
		why_mend(f, "install the registry's root certificate on the nodes; one without TLS must be in "
		            "MESH_INSECURE_REGISTRIES");
		why_command(f, "meshctl pull %s   # on %s", why_quote(q, image), host);
	} else if (why_says(err, "resolve|connect|timed out|timeout|unreachable")) {
		f = why_add(q, severity, "registry", "no node has image %s, and %s does not reach its registry", image,
		            host);
		why_mend(f,
		         "check the image's name, and the node's way to the registry; or load the image on a manager");
		why_update(q, f, "--image IMAGE");
		why_command(f, "meshctl load -i FILE");
	} else {
		f = why_add(q, severity, "image", "there is no image %s, on no node and not in its registry", image);
		why_mend(f, "correct its name or tag; or push it, or load it on a manager");
		why_update(q, f, "--image IMAGE:TAG");
		why_command(f, "meshctl load -i FILE");
	}
	return f;
}

/* The mount whose source or target the error names. */
static const struct md_mount *mount_in(const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	const struct md_mount *best = NULL;
	size_t longest = 0;
	for (size_t i = 0; c && i < c->mounts.n; i++) {
		const char *names[] = { c->mounts.v[i].source, c->mounts.v[i].target };
		for (size_t k = 0; k < ARRAY_SIZE(names); k++)
			if (names[k] && strlen(names[k]) > longest && strstr(t->status.err, names[k])) {
				best = &c->mounts.v[i];
				longest = strlen(names[k]);
			}
	}
	return best;
}

static struct why_finding *no_mount(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct md_mount *m = mount_in(t);
	const char *host = why_host(q, t->node.s), *missing = strstr(t->status.err, "does not exist: ");
	struct why_finding *f;
	if (missing && why_says(t->status.err, "bind source")) {
		missing += strlen("does not exist: ");
		f = why_add(q, severity, "mount", "the source of a bind mount, %s, does not exist on %s", missing,
		            host);
		why_mend(f, "create it on each node that may run the task, or keep the task on a node that has it");
		why_command(f, "mkdir -p %s   # on %s", why_quote(q, missing), host);
		why_update(q, f, "--constraint-add node.hostname==NODE");
		return f;
	}
	if (starts_with(t->status.err, "volume ") && strstr(t->status.err, "see meshctl volume ls")) {
		f = why_add(q, severity, "mount", "%s refuses its copy of a volume", host);
		why_mend(f, "leave the mount as it is, and see which copy has the data");
		why_command(f, "meshctl volume ls");
		return f;
	}
	f = why_add(q, severity, "mount", "%s cannot make the mount%s%s", host, m && m->target ? " at " : "s",
	            m && m->target ? m->target : "");
	why_mend(f, "correct what the error names: the mount's source, target or options, or its server");
	why_update(q, f, "--mount-rm %s --mount-add MOUNT", m && m->target ? why_quote(q, m->target) : "TARGET");
	return f;
}

/* An update that adds a dropped capability cancels the drop, and vice versa. */
static struct why_finding *no_capability(struct inquiry *q, int severity, const struct md_task *t)
{
	struct why_finding *f = why_add(q, severity, "capability", "a capability cannot be given");
	const char *at = strstr(t->status.err, "CAP_");
	const char *name = at ? why_text(q, "%.*s", (int)strcspn(at, "\" "), at) : "CAPABILITY";
	why_mend(f, "correct its name, or take it out of the service with this command");
	if (strs_has(&t->spec.container->cap_drop, name))
		why_update(q, f, "--cap-add %s", why_quote(q, name));
	else
		why_update(q, f, "--cap-drop %s", why_quote(q, name));
	return f;
}

/* kind: "secret" or "config". NULL: the error is not about this one. */
static struct why_finding *bad_file(struct inquiry *q, int severity, const char *err, const char *kind,
                                    const char *name, const struct md_file_target *file)
{
	const char *subject = why_text(q, "%s %s", kind, name);
	if (!file || !starts_with(err, subject) || !strchr(": ", err[strlen(subject)]))
		return NULL;
	struct why_finding *f = why_add(q, severity, kind, "a %s cannot be given to the task", kind);
	why_mend(f, "a %s cannot be changed: create a correct one, and put it in the place of %s", kind, name);
	why_update(q, f, "--%s-rm %s --%s-add %s", kind, why_quote(q, name), kind,
	           why_quote(q, why_text(q, "source=NEW,target=%s,uid=%s,gid=%s,mode=0%o", file->name ?: name,
	                                 file->uid ?: "0", file->gid ?: "0", file->mode)));
	return f;
}

static struct why_finding *no_secret_or_config(struct inquiry *q, int severity, const struct md_container_spec *c,
                                               const char *err)
{
	struct why_finding *f = NULL;
	for (size_t i = 0; c && !f && i < c->secrets.n; i++)
		f = bad_file(q, severity, err, "secret", c->secrets.v[i].secret_name, c->secrets.v[i].file);
	for (size_t i = 0; c && !f && i < c->configs.n; i++)
		f = bad_file(q, severity, err, "config", c->configs.v[i].config_name, c->configs.v[i].file);
	return f;
}

void why_make_room(struct why_finding *f, const char *host)
{
	why_mend(f,
	         "make room on the node; this command removes its unused images, also those that were loaded or built");
	why_command(f, "meshctl image prune --all   # on %s", host);
}

/* Errors that name the setting at fault. The first match wins. */
static const struct {
	const char *says, *cause, *text, *mend, *flags;
} settings[] = {
	{ "unable to find user|unable to find group|uids and gids", "user",
	  "the image does not have the service's user or group", "name one that the image has, or give its number",
	  "--user UID:GID" },
	{ "no command specified", "command", "neither the image nor the service names a program", "name one",
	  "--args 'PROGRAM ARGUMENTS'" },
	{ "working directory|chdir", "workdir", "the working directory cannot be used",
	  "name a directory by its absolute path", "--workdir /" },
	/* Managers refuse a driver or option that their own release lacks. */
	{ "logger:|log driver|logging driver", "log-driver", "the log driver cannot be used",
	  "upgrade meshd on the node, or choose a driver that it has", NULL },
	{ "sysctl|/proc/sys", "sysctl", "a sysctl cannot be set in the container",
	  "correct it, or remove it and set it on the nodes", "--sysctl-rm NAME" },
	{ "rlimit|ulimit", "ulimit", "a ulimit cannot be set", "lower it, or remove it", "--ulimit-rm NAME" },
	{ "too many open files", "ulimit", "the container's start runs out of open files", "raise its limit",
	  "--ulimit-add nofile=65536" },
	{ "stop signal", "signal", "the stop signal does not exist", "name another", "--stop-signal SIGTERM" },
	{ "cannot limit", "limits", "the node cannot enforce a limit of the service",
	  "remove the limit, or do what the error says", "--limit-memory 0 --limit-cpu 0 --limit-pids 0" },
};

struct why_finding *why_not_started(struct inquiry *q, int severity, const struct md_task *t)
{
	const char *err = t->status.err ? t->status.err : "", *host = why_host(q, t->node.s);
	struct why_finding *f = no_secret_or_config(q, severity, t->spec.container, err);
	if (f)
		return f;
	if (t->status.state == MD_TASK_REJECTED && strstr(err, SERVER_FAILED))
		return registry_fails(q, severity, t);
	if (why_says(err, "no space left|disk is full|disk quota")) {
		f = why_add(q, severity, "disk", "the node's disk is full");
		why_make_room(f, host);
		return f;
	}
	if (why_says(err, "invalid mount|cannot mount|mounts of type|subpath") || starts_with(err, "volume "))
		return no_mount(q, severity, t);
	if (t->status.state == MD_TASK_REJECTED &&
	    why_says(err, "no such image|registry|manifest|unauthorized|pull |reference|toomanyrequests"))
		return no_image(q, severity, t);
	if (t->spec.container && why_says(err, "capability"))
		return no_capability(q, severity, t);
	for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
		if (!why_says(err, settings[i].says))
			continue;
		f = why_add(q, severity, settings[i].cause, "%s", settings[i].text);
		why_mend(f, "%s", settings[i].mend);
		if (settings[i].flags)
			why_update(q, f, "%s", settings[i].flags);
		return f;
	}
	if (why_says(err, "mount"))
		return no_mount(q, severity, t);
	f = why_add(q, severity, "start", "%s cannot start the task", host);
	why_mend(f, "change the setting that the error names; if it names none, the node is at fault");
	why_command(f, "meshctl why %s", why_quote(q, host));
	return f;
}
