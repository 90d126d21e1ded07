/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/why/file_lines.h"

#include <ctype.h>

#include "base/spec/label_places.h"
#include "control/model/labels/advice.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"

#define UPDATE FINDING_SERVICE "update "
#define SCALE FINDING_SERVICE "scale "

enum form {
	TEXT,    /* key: "value" */
	PLAIN,   /* key: value, for numbers and booleans */
	PAIR,    /* K=V is a member of a mapping */
	ITEM,    /* an element of a list */
	REMOVAL, /* a comment says what to take out */
};

/* The flags of "service update" that why advises. */
static const struct flag {
	const char *name, *path;
	enum form form;
	const char *section; /* of the file, if the value names one of its objects */
} flags[] = {
	{ "--args", "command", TEXT },
	{ "--cap-add", "cap_add", ITEM },
	{ "--cap-drop", "cap_drop", ITEM },
	{ "--config-add", "configs", ITEM, "configs" },
	{ "--config-rm", "configs", REMOVAL, "configs" },
	{ "--constraint-add", "deploy.placement.constraints", ITEM },
	{ "--constraint-rm", "deploy.placement.constraints", REMOVAL },
	{ "--container-label-rm", "labels", REMOVAL },
	{ "--dns-add", "dns", ITEM },
	{ "--entrypoint", "entrypoint", TEXT },
	{ "--env-add", "environment", PAIR },
	{ "--generic-resource-rm", "deploy.resources.reservations.generic_resources", REMOVAL },
	{ "--health-cmd", "healthcheck.test", TEXT },
	{ "--health-start-period", "healthcheck.start_period", TEXT },
	{ "--health-timeout", "healthcheck.timeout", TEXT },
	{ "--host-add", "extra_hosts", ITEM },
	{ "--image", "image", TEXT },
	{ "--label-add", "deploy.labels", PAIR },
	{ "--label-rm", "deploy.labels", REMOVAL },
	{ "--limit-cpu", "deploy.resources.limits.cpus", TEXT },
	{ "--limit-memory", "deploy.resources.limits.memory", TEXT },
	{ "--limit-pids", "deploy.resources.limits.pids", PLAIN },
	{ "--log-driver", "logging.driver", TEXT },
	{ "--log-opt", "logging.options", PAIR },
	{ "--mount-add", "volumes", ITEM, "volumes" },
	{ "--mount-rm", "volumes", REMOVAL },
	{ "--network-add", "networks", ITEM, "networks" },
	{ "--network-rm", "networks", REMOVAL, "networks" },
	{ "--publish-add", "ports", ITEM },
	{ "--publish-rm", "ports", REMOVAL },
	{ "--read-only", "read_only", PLAIN },
	{ "--replicas", "deploy.replicas", PLAIN },
	{ "--replicas-max-per-node", "deploy.placement.max_replicas_per_node", PLAIN },
	{ "--reserve-cpu", "deploy.resources.reservations.cpus", TEXT },
	{ "--reserve-memory", "deploy.resources.reservations.memory", TEXT },
	{ "--restart-condition", "deploy.restart_policy.condition", TEXT },
	{ "--secret-add", "secrets", ITEM, "secrets" },
	{ "--secret-rm", "secrets", REMOVAL, "secrets" },
	{ "--stop-signal", "stop_signal", TEXT },
	{ "--sysctl-rm", "sysctls", REMOVAL },
	{ "--ulimit-add", "ulimits", PAIR },
	{ "--ulimit-rm", "ulimits", REMOVAL },
	{ "--user", "user", TEXT },
	{ "--workdir", "working_dir", TEXT },
};

struct edit {
	const struct store *s;
	const struct md_service *svc;
	const char *stack;
	struct str_list comments; /* what the user must do by hand */
	struct str_list settings; /* the keys above a line and the line itself, with line breaks between them */
	struct str_list objects;  /* the same for sections other than services */
	bool inexpressible;       /* a value has no lines, so the command stays */
};

/* ---- values ---- */

/* Undoes why_quote. Returns the note that follows the words, or NULL. */
static const char *split_words(const char *p, struct str_list *out)
{
	while (*(p += strspn(p, " ")) && *p != '#') {
		CLEAN_BUF struct buf word = { 0 };
		for (bool quoted = false; *p && (quoted || *p != ' '); p++)
			if (*p == '\'')
				quoted = !quoted;
			else
				buf_put(&word, !quoted && *p == '\\' && p[1] ? ++p : p, 1);
		strs_add(out, buf_str(&word));
	}
	return *p ? p + strspn(p, "# ") : NULL;
}

/* A stack file doubles each $. */
static void put_text(struct buf *out, const char *text)
{
	buf_puts(out, "\"");
	for (const char *p = text; *p; p++)
		if (iscntrl((unsigned char)*p))
			buf_printf(out, "\\x%02x", *p);
		else
			buf_printf(out, "%s%c", *p == '$' ? "$" : *p == '"' || *p == '\\' ? "\\" : "", *p);
	buf_puts(out, "\"");
}

static bool is_number(const char *text)
{
	return *text && !text[strspn(text, "0123456789")];
}

/* The key of one of the stack's own objects, or NULL. A file knows a secret without its version. */
static const char *own_key(const struct edit *e, const char *section, const char *name)
{
	const struct str_map *labels;
	if (streq(section, "volumes"))
		return md_key_in_stack(e->stack, name);

	if (streq(section, "networks")) {
		const struct md_network *o = store_by_name(e->s, STORE_NETWORK, name);
		labels = o ? &o->spec.labels : NULL;
	} else {
		const struct md_secret *o =
			store_by_name(e->s, streq(section, "secrets") ? STORE_SECRET : STORE_CONFIG, name);
		labels = o ? &o->spec.labels : NULL;
	}
	if (!labels || !streq(smap_get(labels, MD_LABEL_STACK), e->stack))
		return NULL;
	return md_key_in_stack(e->stack, smap_get(labels, LABEL_VERSION_OF) ?: name);
}

/* The key of an object in the file. declare: one that is not the stack's gets an entry in its section. */
static const char *key_of(struct edit *e, const char *section, const char *name, bool declare)
{
	const char *key = section ? own_key(e, section, name) : name;
	if (!key && declare)
		strs_addf(&e->objects, "%s\n%s: {%s}", section, name,
		          streq(section, "volumes") ? "" : "external: true");
	return key ?: name;
}

/* The file's name for a member of a flag's value; NULL: it is not known. */
static const char *member_key(const char *name)
{
	static const char *const same[] = { "gid", "mode", "protocol", "published", "source", "target", "type", "uid" };
	static const char *const renamed[][2] = {
		{ "destination", "target" }, { "dst", "target" }, { "readonly", "read_only" },
		{ "ro", "read_only" },       { "src", "source" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(same); i++)
		if (streq(name, same[i]))
			return name;
	for (size_t i = 0; i < ARRAY_SIZE(renamed); i++)
		if (streq(name, renamed[i][0]))
			return renamed[i][1];
	return NULL;
}

/* "source=a,target=/b" is the long syntax of ports, volumes, secrets and configs. */
static void put_members(struct edit *e, const struct flag *flag, const char *value, struct buf *out)
{
	CLEAN_FREE char *copy = xstrdup(value);
	bool mount = streq(flag->path, "volumes"), typed = strstr(value, "type=");
	const char *section = mount && typed && !strstr(value, "type=volume") ? NULL : flag->section;
	buf_puts(out, mount && !typed ? "{type: volume, " : "{");
	for (char *rest = copy, *text; (text = strsep(&rest, ","));) {
		const char *key = member_key(strsep(&text, "="));
		if (!key) {
			e->inexpressible = true;
			return;
		}

		buf_printf(out, "%s: ", key);
		if (!text || streq(key, "read_only"))
			buf_puts(out, text && strchr("0fF", *text) ? "false" : "true");
		else if (streq(key, "source"))
			put_text(out, key_of(e, section, text, true));
		else if (is_number(text) && !streq(key, "uid") && !streq(key, "gid"))
			buf_puts(out, text);
		else
			put_text(out, text);
		buf_puts(out, rest ? ", " : "}");
	}
}

/* Without a target, a task gets a secret or config under its key, which may differ from its name. */
static void put_name(struct edit *e, const struct flag *flag, const char *name, struct buf *out)
{
	bool file = streq(flag->section, "secrets") || streq(flag->section, "configs");
	if (file && own_key(e, flag->section, name)) {
		CLEAN_FREE char *members = xasprintf("source=%s,target=%s", name, name);
		put_members(e, flag, members, out);
	} else {
		put_text(out, key_of(e, flag->section, name, true));
	}
}

static void put_line(struct edit *e, const struct flag *flag, const char *key, const char *value, struct buf *out)
{
	size_t n = strcspn(value, "=");
	if (flag->form == PAIR) {
		buf_printf(out, "%s\n%.*s: ", key, (int)n, value);
		value += n + !!value[n];
	} else {
		buf_printf(out, flag->form == ITEM ? "%s\n- " : "%s: ", key);
	}
	if (flag->form == PLAIN || streq(key, "ulimits"))
		buf_puts(out, value);
	else if (flag->form == ITEM && value[n] && (flag->section || streq(key, "ports")))
		put_members(e, flag, value, out);
	else
		put_name(e, flag, value, out);
}

/* ---- flags ---- */

/* An update that adds a dropped capability cancels the drop, and vice versa. Returns the list that loses it, or NULL. */
static const char *cancelled_list(const struct edit *e, const struct flag *flag, const char *value)
{
	const struct md_container_spec *c = e->svc->spec.task.container;
	if (c && streq(flag->name, "--cap-add") && strs_has(&c->cap_drop, value))
		return "cap_drop";
	return c && streq(flag->name, "--cap-drop") && strs_has(&c->cap_add, value) ? "cap_add" : NULL;
}

static void add_flag(struct edit *e, const struct flag *flag, const char *value)
{
	CLEAN_BUF struct buf line = { 0 };
	const char *from = flag->form == REMOVAL ? flag->path : cancelled_list(e, flag, value), *key = flag->path;
	if (from) {
		strs_addf(&e->comments, "# remove %s from %s", key_of(e, flag->section, value, false), from);
		return;
	}
	for (const char *dot; (dot = strchr(key, '.')); key = dot + 1)
		buf_printf(&line, "%.*s\n", (int)(dot - key), key);
	put_line(e, flag, key, value, &line);
	strs_add(&e->settings, buf_str(&line));
}

/* A service is on the network "default" only while its file names no other. */
static void keep_default_network(struct edit *e)
{
	const struct md_task_spec *task = &e->svc->spec.task;
	const struct md_network *only =
		task->networks.n == 1 ? store_get(e->s, STORE_NETWORK, task->networks.v[0].target) : NULL;
	if (!only)
		return;

	const char *key = own_key(e, "networks", only->spec.name);
	if (streq(key, "default"))
		strs_add_once(&e->settings, "networks\n- \"default\"");
	else if (!key) /* The file may have given that name to "default". */
		strs_add_once(&e->comments, "# if the service has no key networks yet, also list default");
}

/* Some keys of a file switch others off, or on. This adds what makes up for that. */
static void offset_side_effects(struct edit *e, const char *flag, const char *value, const struct str_list *words)
{
	static const char *const short_limits[][2] = { { "--limit-cpu", "cpus" },
		                                       { "--limit-memory", "mem_limit" },
		                                       { "--limit-pids", "pids_limit" } };
	const struct md_task_spec *task = &e->svc->spec.task;

	if (streq(flag, "--network-add") && !strs_has(words, "--network-rm"))
		keep_default_network(e);

	/* restart_policy replaces all of "restart: on-failure:3". */
	if (streq(flag, "--restart-condition") && task->restart && task->restart->max_attempts.v)
		strs_addf(&e->settings, "deploy\nrestart_policy\nmax_attempts: %llu",
		          (unsigned long long)task->restart->max_attempts.v);

	/* A log driver refuses the options of another. */
	if (streq(flag, "--log-driver") && task->log_driver && !streq(task->log_driver->name, value))
		LIST_EACH(&task->log_driver->options, const struct str_pair, option)
			strs_addf(&e->comments, "# remove %s from logging.options", option->key);

	/* A deploy refuses a short key below the limit, and a limit of 0 leaves it in force. */
	for (size_t i = 0; i < ARRAY_SIZE(short_limits); i++)
		if (streq(flag, short_limits[i][0]) && task->resources && task->resources->limits)
			strs_addf(&e->comments, "# remove %s if the service has that key", short_limits[i][1]);
}

/* words: the flags and their values. False: a file cannot express one of them. */
static bool add_flags(struct edit *e, const struct str_list *words)
{
	for (size_t i = 0; i < words->n; i++) {
		CLEAN_FREE char *name = xstrndup(words->v[i], strcspn(words->v[i], "="));
		const char *equals = strchr(words->v[i], '=');
		const struct flag *flag = flags;
		while (flag < flags + ARRAY_SIZE(flags) && !streq(flag->name, name))
			flag++;
		if (flag == flags + ARRAY_SIZE(flags) || (!equals && ++i == words->n))
			return false;

		const char *value = equals ? equals + 1 : words->v[i];
		add_flag(e, flag, value);
		offset_side_effects(e, name, value, words);
	}
	return !e->inexpressible;
}

/* Writes each key once, above all the lines that it has. */
static void put_tree(struct str_list *entries, int depth, struct str_list *out)
{
	strs_sort(entries);
	for (size_t i = 0; i < entries->n; i++) {
		const char *entry = entries->v[i], *p = entry;
		int indent = 2 * depth;
		for (const char *end; (end = strchr(p, '\n')); p = end + 1, indent += 2)
			if (!i || strncmp(entries->v[i - 1], entry, (size_t)(end + 1 - entry)) != 0)
				strs_addf(out, "%*s%.*s:", indent, "", (int)(end - p), p);
		strs_addf(out, "%*s%s", indent, "", p);
	}
}

/* The edits of several services of a stack make one piece of YAML, in which no key may come twice. */
struct block {
	const char *stack; /* NULL: no further edit may join it */
	struct str_list services, objects;
};

static void end_block(struct block *b, struct str_list *out)
{
	put_tree(&b->objects, 0, out);
	strs_clear(&b->services);
	strs_clear(&b->objects);
}

static void put_edit(struct edit *e, const char *note, struct block *b, struct str_list *out)
{
	const char *name = e->svc->spec.name;
	if (note || !b->stack || !streq(b->stack, e->stack) || strs_has(&b->services, name)) {
		end_block(b, out);
		strs_addf(out, "# in the file of stack %s%s%s", e->stack, note ? ", " : "", note ?: "");
		strs_add(out, "services:");
	}
	b->stack = note ? NULL : e->stack;
	strs_add(&b->services, name);

	strs_addf(out, "  %s:", md_key_in_stack(e->stack, name) ?: name);
	for (size_t i = 0; i < e->comments.n; i++)
		strs_addf(out, "    %s", e->comments.v[i]);
	put_tree(&e->settings, 2, out);
	for (size_t i = 0; i < e->objects.n; i++)
		strs_add_once(&b->objects, e->objects.v[i]);
}

/* Returns whether lines stand for the command. */
static bool convert(const struct store *s, const char *command, struct block *b, struct str_list *out)
{
	CLEAN_STRS struct str_list words = { 0 };
	const char *name = starts_with(command, SCALE) ? command + strlen(SCALE) : "", *equals = strchr(name, '=');
	CLEAN_FREE char *scale = equals ? xasprintf("--replicas%s %.*s", equals, (int)(equals - name), name) : NULL;
	if (!scale && !starts_with(command, UPDATE))
		return false;
	const char *note = split_words(scale ?: command + strlen(UPDATE), &words);
	struct edit e = { s, words.n ? store_by_name(s, STORE_SERVICE, words.v[words.n - 1]) : NULL };
	e.stack = e.svc ? smap_get(&e.svc->spec.labels, MD_LABEL_STACK) : NULL;
	bool done = e.stack && add_flags(&e, &(struct str_list){ words.v, words.n - 1 });
	if (done)
		put_edit(&e, note, b, out);
	strs_clear(&e.comments);
	strs_clear(&e.settings);
	strs_clear(&e.objects);
	return done;
}

void why_advise_files(const struct store *s, struct finding *f)
{
	struct str_list kept = { 0 };
	struct block block = { 0 };
	for (size_t i = 0; i < f->commands.n; i++)
		if (!convert(s, f->commands.v[i], &block, &f->lines))
			strs_add(&kept, f->commands.v[i]);
	end_block(&block, &f->lines);
	strs_clear(&f->commands);
	f->commands = kept;
}
