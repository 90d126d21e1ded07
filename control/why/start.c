/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses a task whose program never ran, by the error of its node. */
#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

/* Returns the name of the task's image. The digest is left out if the name has a tag. */
static const char *image_of(struct inquiry *q, const struct md_task *t)
{
	const char *image = t->spec.container && t->spec.container->image ? t->spec.container->image : "";
	const char *name = why_text(q, "%.*s", (int)strcspn(image, "@"), image);
	const char *last_part = strrchr(name, '/') ?: name;
	bool has_tag = strchr(last_part, ':');

	return has_tag ? name : image;
}

/* Returns the registry in an image's name, or "" for Docker Hub. */
static const char *registry_of(struct inquiry *q, const char *image)
{
	size_t n = strcspn(image, "/");
	bool named = image[n] && (strcspn(image, ".:") < n || starts_with(image, "localhost/"));
	return named ? why_text(q, "%.*s", (int)n, image) : "";
}

static void advise_login(struct inquiry *q, struct finding *f, const char *registry)
{
	const char *argument = *registry ? why_quote(q, registry) : "";
	finding_command(f, "meshctl login%s%s", *argument ? " " : "", argument);
	why_update(q, f, "--with-registry-auth --force");
}

/* Returns the length of an image's name without its tag. */
static size_t repository_len(const char *image)
{
	const char *last = strrchr(image, '/') ?: image;
	return (size_t)(last - image) + strcspn(last, ":@");
}

static void show_other_tag(struct inquiry *q, struct finding *f, const char *image)
{
	size_t n = repository_len(image);
	STORE_EACH(q->s, STORE_TASK, struct md_task, t) {
		if (t->status.state != MD_TASK_RUNNING)
			continue;

		const char *other = image_of(q, t);
		if (repository_len(other) != n || strncmp(other, image, n) || streq(other, image))
			continue;

		finding_evidence(f, "another tag exists: %s runs %s", why_host(q, t->node.s), other);
		return;
	}
}

static struct finding *no_image(struct inquiry *q, int severity, const struct md_task *t)
{
	const char *image = image_of(q, t);
	const char *registry = registry_of(q, image);
	const char *host = why_host(q, t->node.s);
	bool has_login = t->spec.container && !streq(t->spec.container->pull_auth, "");
	struct finding *f;

	switch (t->status.cause) {
	case CAUSE_REGISTRY_LOGIN:
		f = why_add(q, severity, FOUND_LOGIN,
		            has_login ? "the registry refuses the service's login for %s"
		                      : "the registry wants a login for %s, and the service has none",
		            image);
		finding_mend(f, "log in, and give the login to the service; registries also answer so for a name that "
		                "does not exist");
		advise_login(q, f, registry);
		return f;
	case CAUSE_REGISTRY_LIMIT:
		f = why_add(q, severity, FOUND_REGISTRY, "the registry limits how often %s may pull", host);
		finding_mend(f, "wait, or log in for a higher limit and give the login to the service");
		advise_login(q, f, registry);
		return f;
	case CAUSE_REGISTRY_ERROR:
		f = why_add(q, severity, FOUND_REGISTRY, "the registry of %s answers with an error", image);
		finding_mend(f, "fix what the registry says; or load the image on a manager");
		return f;
	case CAUSE_PLATFORM:
		f = why_add(q, severity, FOUND_PLATFORM, "image %s is not built for the processor of %s", image, host);
		finding_mend(f, "use an image for that platform");
		why_update(q, f, "--image IMAGE");
		return f;
	case CAUSE_REGISTRY_TLS:
		f = why_add(q, severity, FOUND_REGISTRY, "%s cannot make a trusted connection to the registry of %s",
		            host, image);
		finding_mend(f, "install the registry's root certificate on the nodes; one without TLS must be in "
		                "MESH_INSECURE_REGISTRIES");
		finding_command(f, "meshctl pull %s   # on %s", why_quote(q, image), host);
		return f;
	case CAUSE_REGISTRY_UNREACHABLE:
		f = why_add(q, severity, FOUND_REGISTRY, "no node has image %s, and %s does not reach its registry",
		            image, host);
		finding_mend(
			f,
			"check the image's name, and the node's way to the registry; or load the image on a manager");
		why_update(q, f, "--image IMAGE");
		break;
	default:
		f = why_add(q, severity, FOUND_IMAGE, "there is no image %s, on no node and not in its registry",
		            image);
		finding_mend(f, "correct its name or tag; or push it, or load it on a manager");
		why_update(q, f, "--image IMAGE:TAG");
	}

	show_other_tag(q, f, image);
	finding_command(f, "meshctl load -i FILE");
	finding_or(f);
	return f;
}

/* Returns the mount whose source or target the subject of the task's error has, or NULL. The longest match wins. */
static const struct md_mount *mount_in(const struct md_task *t, const char *subject)
{
	const struct md_mount *best = NULL;
	size_t longest = 0;

	LIST_EACH(&t->spec.container->mounts, const struct md_mount, m) {
		const char *names[] = { m->source, m->target };
		for (size_t k = 0; k < ARRAY_SIZE(names); k++)
			if (names[k] && strlen(names[k]) > longest && strstr(subject, names[k])) {
				best = m;
				longest = strlen(names[k]);
			}
	}
	return best;
}

/* Only its node knows the name of an anonymous volume. Returns NULL unless exactly one such volume has a driver's options. */
static const struct md_mount *anonymous_with_driver(const struct md_task *t)
{
	const struct md_mount *found = NULL;

	LIST_EACH(&t->spec.container->mounts, const struct md_mount, m) {
		if (!streq(m->source, "") || !m->volume || !m->volume->driver)
			continue;
		if (found)
			return NULL;
		found = m;
	}
	return found;
}

static struct finding *no_mount(struct inquiry *q, int severity, const struct md_task *t)
{
	const char *subject = streq(t->status.subject, "") ? nullptr : t->status.subject;
	/* The runtime's complaint has no subject, and the mount's source or target may be anywhere in it. */
	const struct md_mount *m = mount_in(t, subject ?: t->status.err);
	const char *host = why_host(q, t->node.s);
	struct finding *f;

	if (t->status.cause == CAUSE_BIND_SOURCE) {
		const char *missing = subject ?: "PATH";
		f = why_add(q, severity, FOUND_MOUNT, "the source of a bind mount, %s, does not exist on %s", missing,
		            host);
		finding_mend(f,
		             "%scorrect the path if it is mistyped; otherwise create it on each node that may run the "
		             "task, or keep the task on a node that has it",
		             smap_get(&t->service_labels, MD_LABEL_STACK)
		                     ? "send the files of a project with meshctl stack deploy --with-files. Or "
		                     : "");
		if (m && !m->read_only) /* An empty directory is of no use to a program that only reads. */
			finding_command(f, "mkdir -p %s   # on %s", why_quote(q, missing), host);
		why_update(q, f, "--constraint-add node.hostname==NODE");
		return f;
	}

	if (t->status.cause == CAUSE_VOLUME_COPY) {
		f = why_add(q, severity, FOUND_MOUNT, "%s refuses its copy of a volume", host);
		finding_mend(f, "leave the mount as it is, and see which copy has the data");
		finding_command(f, "meshctl volume ls");
		return f;
	}

	if (!m)
		m = anonymous_with_driver(t);

	const char *target = m ? m->target : NULL;
	if (target)
		f = why_add(q, severity, FOUND_MOUNT, "%s cannot make the mount at %s", host, target);
	else
		f = why_add(q, severity, FOUND_MOUNT, "%s cannot make the mounts", host);
	finding_mend(f, "correct what the error names: the mount's source, target or options, or its server");
	why_update(q, f, "--mount-rm %s --mount-add MOUNT", target ? why_quote(q, target) : "TARGET");
	return f;
}

/* Returns a copy of the name. The runtime's complaint has no subject, but may contain it. */
static char *capability_at_fault(const struct md_task *t)
{
	if (!streq(t->status.subject, ""))
		return xstrdup(t->status.subject);

	const char *name = strstr(t->status.err, "CAP_");
	return name ? xstrndup(name, strcspn(name, "\"` ")) : xstrdup("CAPABILITY");
}

/* An update that adds a dropped capability cancels the drop, and vice versa. */
static struct finding *no_capability(struct inquiry *q, int severity, const struct md_task *t)
{
	struct finding *f = why_add(q, severity, FOUND_CAPABILITY, "a capability cannot be given");
	CLEAN_FREE char *name = capability_at_fault(t);

	finding_mend(f, "correct its name, or take it out of the service");
	if (strs_has(&t->spec.container->cap_drop, name))
		why_update(q, f, "--cap-add %s", why_quote(q, name));
	else
		why_update(q, f, "--cap-drop %s", why_quote(q, name));
	return f;
}

static struct finding *bad_file(struct inquiry *q, int severity, enum finding_code code, const char *name,
                                const struct md_file_target *file)
{
	const char *kind = code == FOUND_SECRET ? "secret" : "config";

	struct finding *f = why_add(q, severity, code, "a %s cannot be given to the task", kind);
	finding_mend(f, "a %s cannot be changed: create a correct one, and put it in the place of %s", kind, name);
	why_give_again(q, f, (struct why_given){ kind, name, file }, "NEW", file->uid ?: "0");
	return f;
}

/* Returns NULL if the error is about none that the task has as a file. */
static struct finding *no_secret_or_config(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	enum cause cause = t->status.cause;
	const char *name = t->status.subject;

	LIST_EACH(&c->secrets, const struct md_secret_ref, secret)
		if (cause == CAUSE_SECRET && secret->file && streq(secret->secret_name, name))
			return bad_file(q, severity, FOUND_SECRET, name, secret->file);

	LIST_EACH(&c->configs, const struct md_config_ref, config)
		if (cause == CAUSE_CONFIG && config->file && streq(config->config_name, name))
			return bad_file(q, severity, FOUND_CONFIG, name, config->file);
	return NULL;
}

void why_make_room(struct finding *f, const char *host)
{
	finding_mend(f, "make room on the node; this command removes its unused images, also those that were loaded or "
	                "built, and `meshctl builder prune` there removes its build cache");
	finding_command(f, "meshctl image prune --all   # on %s", host);
}

/* Each of these causes names the setting at fault. */
static const struct setting {
	enum finding_code code;
	const char *text, *mend, *flags;
} settings[] = {
	[CAUSE_USER] = { FOUND_USER, "the image does not have the service's user or group",
	                 "name one that the image has, or give its number", "--user UID:GID" },
	[CAUSE_NO_COMMAND] = { FOUND_COMMAND, "neither the image nor the service names a program", "name one",
	                       "--args 'PROGRAM ARGUMENTS'" },
	[CAUSE_WORKDIR] = { FOUND_WORKDIR, "the working directory cannot be used",
	                    "name a directory by its absolute path", "--workdir /" },
	/* Managers refuse a driver or option that their own release lacks. */
	[CAUSE_LOG_DRIVER] = { FOUND_LOG_DRIVER, "the log driver cannot be used",
	                       "upgrade meshd on the node, or choose a driver that it has" },
	[CAUSE_SYSCTL] = { FOUND_SYSCTL, "a sysctl cannot be set in the container",
	                   "correct it, or remove it and set it on the nodes", "--sysctl-rm NAME" },
	[CAUSE_ULIMIT] = { FOUND_ULIMIT, "a ulimit cannot be set", "lower it, or remove it", "--ulimit-rm NAME" },
	[CAUSE_OPEN_FILES] = { FOUND_ULIMIT, "the container's start runs out of open files", "raise its limit",
	                       "--ulimit-add nofile=65536" },
	[CAUSE_STOP_SIGNAL] = { FOUND_SIGNAL, "the stop signal does not exist", "name another",
	                        "--stop-signal SIGTERM" },
	[CAUSE_LIMITS] = { FOUND_LIMITS, "the node cannot enforce a limit of the service",
	                   "remove the limit, or do what the error says",
	                   "--limit-memory 0 --limit-cpu 0 --limit-pids 0" },
};

/* Returns NULL if the cause says too little. The task must have an error and a container spec. */
static struct finding *explain(struct inquiry *q, int severity, const struct md_task *t)
{
	enum cause cause = t->status.cause;
	struct finding *f;

	switch (cause) {
	case CAUSE_DISK_FULL:
		f = why_add(q, severity, FOUND_DISK, "the node's disk is full");
		why_make_room(f, why_host(q, t->node.s));
		return f;
	case CAUSE_NO_IMAGE ... CAUSE_REGISTRY_ERROR:
		return no_image(q, severity, t);
	case CAUSE_MOUNT ... CAUSE_VOLUME_COPY:
		return no_mount(q, severity, t);
	case CAUSE_SECRET:
	case CAUSE_CONFIG:
		return no_secret_or_config(q, severity, t);
	case CAUSE_CAPABILITY:
		return no_capability(q, severity, t);
	default:
		break;
	}

	if (cause >= ARRAY_SIZE(settings) || !settings[cause].code)
		return NULL;

	const struct setting *s = &settings[cause];
	f = why_add(q, severity, s->code, "%s", s->text);
	finding_mend(f, "%s", s->mend);
	if (s->flags)
		why_update(q, f, "%s", s->flags);
	return f;
}

struct finding *why_not_started(struct inquiry *q, int severity, const struct md_task *t)
{
	const char *host = why_host(q, t->node.s);
	struct finding *f = t->status.err && t->spec.container ? explain(q, severity, t) : NULL;
	if (f)
		return f;

	f = why_add(q, severity, FOUND_START, "%s cannot start the task", host);
	finding_mend(f, "change the setting that the error names; if it names none, the node is at fault");
	finding_command(f, "meshctl why %s", why_quote(q, host));
	return f;
}
