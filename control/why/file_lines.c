/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/why/file_lines.h"

#include <ctype.h>

#include "base/spec/label_places.h"
#include "base/spec/short_rules.h"
#include "control/model/labels/advice.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"

#define UPDATE FINDING_SERVICE "update "
#define SCALE FINDING_SERVICE "scale "

enum form {
	TEXT,    /* The value is written in quotes. */
	PLAIN,   /* The value is a number or a boolean, and has no quotes. */
	PAIR,    /* The value K=V becomes a member of a mapping. */
	ITEM,    /* The value becomes an element of a list. */
	REMOVAL, /* A comment says what to take out. */
};

/* Each flag of "service update" that why advises has a row with its place in a stack file. */
static const struct flag {
	const char *name, *path;
	enum form form;
	const char *section; /* If this is set, the value names an object in this section of the file. */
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
	{ "--dns-rm", "dns", REMOVAL },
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
	struct str_list comments; /* These say what the user must do by hand. */
	struct str_list settings; /* Each has the keys above a line and the line itself, joined by line breaks. */
	struct str_list objects;  /* These are like settings, but for sections other than services. */
	bool inexpressible;       /* A value has no lines, so the command stays. */
};

/* ---- values ---- */

/* Undoes why_quote for the word at p, and adds it to out. Returns the end of the word. */
static const char *read_word(const char *p, struct str_list *out)
{
	CLEAN_BUF struct buf word = { 0 };
	bool quoted = false;

	for (; *p; p++) {
		if (*p == '\'') {
			quoted = !quoted;
			continue;
		}
		if (!quoted && *p == ' ')
			break;
		if (!quoted && *p == '\\' && p[1])
			p++;
		buf_put(&word, p, 1);
	}

	strs_add(out, buf_str(&word));
	return p;
}

/* Splits a command into its words. Returns the note that follows them after a #, or NULL. */
static const char *split_words(const char *p, struct str_list *out)
{
	for (;;) {
		p += strspn(p, " ");
		if (!*p)
			return NULL;
		if (*p == '#')
			return p + strspn(p, "# ");
		p = read_word(p, out);
	}
}

/* Writes a quoted string of YAML. A stack file doubles each $. */
static void put_text(struct buf *out, const char *text)
{
	buf_puts(out, "\"");
	for (const char *p = text; *p; p++)
		if (iscntrl((unsigned char)*p))
			buf_printf(out, "\\x%02x", *p);
		else if (*p == '$')
			buf_puts(out, "$$");
		else if (*p == '"' || *p == '\\')
			buf_printf(out, "\\%c", *p);
		else
			buf_put(out, p, 1);
	buf_puts(out, "\"");
}

static bool is_number(const char *text)
{
	return *text && !text[strspn(text, "0123456789")];
}

/* Returns the key of one of the stack's own objects, or NULL. A file knows a secret without its version. */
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

/* Returns what the file calls an object of the section. Without a section, the name is no object's and stays. */
static const char *key_of(const struct edit *e, const char *section, const char *name)
{
	if (!section)
		return name;
	return own_key(e, section, name) ?: name;
}

/* Writes the key of an object. One that is not the stack's own also gets an entry in its section. */
static void put_reference(struct edit *e, const char *section, const char *name, struct buf *out)
{
	if (section && !own_key(e, section, name))
		strs_addf(&e->objects, "%s\n%s: {%s}", section, name,
		          streq(section, "volumes") ? "" : "external: true");
	put_text(out, key_of(e, section, name));
}

/* Returns the file's name for a member of a flag's value, or NULL if it is not known. */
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
	bool mount = streq(flag->path, "volumes");
	bool typed = strstr(value, "type=");
	const char *section = mount && typed && !strstr(value, "type=volume") ? NULL : flag->section;

	buf_puts(out, mount && !typed ? "{type: volume, " : "{");
	for (char *rest = copy; rest;) {
		char *text = strsep(&rest, ",");
		const char *key = member_key(strsep(&text, "="));
		if (!key) {
			e->inexpressible = true;
			return;
		}

		buf_printf(out, "%s: ", key);
		if (!text || streq(key, "read_only"))
			buf_puts(out, text && strchr("0fF", *text) ? "false" : "true");
		else if (streq(key, "source"))
			put_reference(e, section, text, out);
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
		put_reference(e, flag->section, name, out);
	}
}

static bool is_policy(const struct flag *flag, const char *pair)
{
	return streq(flag->path, "deploy.labels") &&
	       (starts_with(pair, MD_LABEL_ALLOW_FROM "=") || starts_with(pair, MD_LABEL_ALLOW_TO "="));
}

static void put_rules(const struct edit *e, const char *value, struct buf *out)
{
	CLEAN_STRS struct str_list own = { 0 };

	STORE_EACH(e->s, STORE_SERVICE, struct md_service, other)
		if (streq(smap_get(&other->spec.labels, MD_LABEL_STACK), e->stack))
			strs_add(&own, other->spec.name);

	CLEAN_FREE char *rules = short_rules(value, e->stack, &own);
	put_text(out, rules);
}

static void put_line(struct edit *e, const struct flag *flag, const char *key, const char *value, struct buf *out)
{
	const char *equals = strchr(value, '=');
	bool has_rules = is_policy(flag, value);

	if (flag->form == PAIR) {
		buf_printf(out, "%s\n%.*s: ", key, (int)strcspn(value, "="), value);
		value = equals ? equals + 1 : "";
	} else if (flag->form == ITEM) {
		buf_printf(out, "%s\n- ", key);
	} else {
		buf_printf(out, "%s: ", key);
	}

	if (flag->form == PLAIN || streq(key, "ulimits"))
		buf_puts(out, value);
	else if (flag->form == ITEM && equals && (flag->section || streq(key, "ports")))
		put_members(e, flag, value, out);
	else if (has_rules)
		put_rules(e, value, out);
	else
		put_name(e, flag, value, out);
}

/* ---- flags ---- */

/* An update that adds a dropped capability cancels the drop, and vice versa. Returns the list that loses it, or NULL. */
static const char *cancelled_list(const struct edit *e, const struct flag *flag, const char *value)
{
	const struct md_container_spec *c = e->svc->spec.task.container;
	if (!c)
		return NULL;

	if (streq(flag->name, "--cap-add") && strs_has(&c->cap_drop, value))
		return "cap_drop";
	if (streq(flag->name, "--cap-drop") && strs_has(&c->cap_add, value))
		return "cap_add";
	return NULL;
}

static void add_flag(struct edit *e, const struct flag *flag, const char *value)
{
	const char *from = flag->form == REMOVAL ? flag->path : cancelled_list(e, flag, value);
	if (from) {
		strs_addf(&e->comments, "# remove %s from %s", key_of(e, flag->section, value), from);
		return;
	}

	CLEAN_BUF struct buf line = { 0 };
	const char *key = flag->path;
	for (const char *dot = strchr(key, '.'); dot; dot = strchr(key, '.')) {
		buf_printf(&line, "%.*s\n", (int)(dot - key), key);
		key = dot + 1;
	}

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

static const struct flag *flag_named(const char *name)
{
	for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
		if (streq(flags[i].name, name))
			return &flags[i];
	return NULL;
}

/* The words are flags and their values. Returns false if a file cannot express one of them. */
static bool add_flags(struct edit *e, const struct str_list *words)
{
	for (size_t i = 0; i < words->n; i++) {
		CLEAN_FREE char *name = xstrndup(words->v[i], strcspn(words->v[i], "="));
		const struct flag *flag = flag_named(name);
		if (!flag)
			return false;

		const char *equals = strchr(words->v[i], '=');
		if (!equals)
			i++; /* The value is the next word. */
		if (i == words->n)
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
		const char *entry = entries->v[i];
		const char *previous = i > 0 ? entries->v[i - 1] : "";
		const char *p = entry;
		int indent = 2 * depth;

		for (const char *end = strchr(p, '\n'); end; end = strchr(p, '\n')) {
			bool written = strncmp(previous, entry, (size_t)(end + 1 - entry)) == 0;
			if (!written)
				strs_addf(out, "%*s%.*s:", indent, "", (int)(end - p), p);
			p = end + 1;
			indent += 2;
		}
		strs_addf(out, "%*s%s", indent, "", p);
	}
}

/* The edits of several services of a stack make one piece of YAML, in which no key may come twice. */
struct block {
	const char *stack; /* It is NULL if no further edit may join the block. */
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
	bool joins_block = !note && b->stack && streq(b->stack, e->stack) && !strs_has(&b->services, name);

	if (!joins_block) {
		end_block(b, out);
		if (note)
			strs_addf(out, "# in the file of stack %s, %s", e->stack, note);
		else
			strs_addf(out, "# in the file of stack %s", e->stack);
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

/* Returns "FLAGS SERVICE" for a command that updates or scales a service, and otherwise NULL. The caller frees it. */
static char *update_arguments(const char *command)
{
	if (starts_with(command, UPDATE))
		return xstrdup(command + strlen(UPDATE));
	if (!starts_with(command, SCALE))
		return NULL;

	const char *name = command + strlen(SCALE);
	const char *equals = strchr(name, '=');
	return equals ? xasprintf("--replicas%s %.*s", equals, (int)(equals - name), name) : NULL;
}

/* Adds the lines that replace the command. Returns false if there are none. */
static bool convert(const struct store *s, const char *command, struct block *b, struct str_list *out)
{
	CLEAN_FREE char *arguments = update_arguments(command);
	if (!arguments)
		return false;

	CLEAN_STRS struct str_list words = { 0 };
	const char *note = split_words(arguments, &words);
	if (!words.n)
		return false;

	const struct md_service *svc = store_by_name(s, STORE_SERVICE, words.v[words.n - 1]);
	const char *stack = svc ? smap_get(&svc->spec.labels, MD_LABEL_STACK) : NULL;
	if (!stack)
		return false;

	struct edit e = { .s = s, .svc = svc, .stack = stack };
	struct str_list flag_words = { .v = words.v, .n = words.n - 1 };
	bool done = add_flags(&e, &flag_words);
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
