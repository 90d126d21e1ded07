/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/core/command.h"
#include "cli/core/units.h"

const struct flag global_flags[] = {
	{ "host", 'H', F_STR, "string", NULL,
	  "Daemon to connect to: unix:///path, tcp://host:port or ssh://user@host" },
	{ "context", 'c', F_STR, "string", NULL, "Context that names the daemon (meshctl context)", "context" },
	{ "debug", 'D', F_BOOL, NULL, NULL, "Print the requests to the daemon" },
};
const size_t global_nflags = ARRAY_SIZE(global_flags);

static bool name_matches(const struct command *cmd, const char *name)
{
	return !strcmp(cmd->name, name) || (cmd->alias && !strcmp(cmd->alias, name));
}

const struct command *command_find(const struct command *in, const char *name)
{
	for (const struct command *const *s = in->subs; s && *s; s++)
		if (name_matches(*s, name))
			return *s;
	return NULL;
}

static int usage_fail(struct cli *c, struct mesh_err *err, const char *fmt, ...) MESH_PRINTF(3, 4);
static int usage_fail(struct cli *c, struct mesh_err *err, const char *fmt, ...)
{
	char text[512];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	return mesh_fail(err, MESH_E_USAGE, "%s\nSee '%s --help'.", text, c->path);
}

/* Commands of docker's client for single containers and images that meshctl lacks. */
static bool only_docker_has(const char *path, const char *word)
{
	static const char *const words[] = { "diff", "export", "history", "import",  "pause",
		                             "port", "rename", "search",  "unpause", "update" };

	if (strcmp(path, "meshctl") && strcmp(path, "meshctl container") && strcmp(path, "meshctl image"))
		return false;
	for (size_t i = 0; i < ARRAY_SIZE(words); i++)
		if (!strcmp(words[i], word))
			return true;
	return false;
}

/* The command for a word that users know from other tools, or that lacks its group; NULL: there is none. */
static const char *meant_by(const char *path, const char *word)
{
	static const char *const rows[][2] = {
		{ "compose", "stack deploy -c FILE STACK" },
		{ "deploy", "stack deploy -c FILE STACK" },
		{ "up", "stack deploy -c FILE STACK" },
		{ "down", "stack rm STACK" },
		{ "rollback", "service rollback SERVICE" },
		{ "pool", "machine pool" },
		{ "pools", "machine pool" },
		{ "init", "swarm init" },
		{ "join", "swarm join" },
	};

	for (size_t i = 0; streq(path, "meshctl") && i < ARRAY_SIZE(rows); i++)
		if (streq(rows[i][0], word))
			return rows[i][1];
	return NULL;
}

static int unknown_command(struct cli *c, const struct command *at, const char *word, struct mesh_err *err)
{
	const char *names[96];
	size_t n = 0;

	for (const struct command *const *s = at->subs; *s && n < ARRAY_SIZE(names); s++)
		if (!(*s)->hidden)
			names[n++] = (*s)->name;
	const char *near = meant_by(c->path, word) ?: suggest(word, names, n);
	if (only_docker_has(c->path, word))
		(void)usage_fail(c, err, "meshctl has no '%s'. Docker's client has it: docker -H %s%s %s%s", word,
		                 c->host ?: getenv("MESH_HOST") ?: getenv("DOCKER_HOST") ?: "unix:///run/mesh/mesh.sock", c->path + strlen("meshctl"), word, streq(word, "update") ? "\nFor a service, use 'meshctl service update'." : "");
	else if (near)
		(void)usage_fail(c, err, "'%s' is not a %s command. Did you mean '%s'?", word, c->path, near);
	else
		(void)usage_fail(c, err, "'%s' is not a %s command.", word, c->path);
	err->code = MESH_E_INVALID; /* docker exits with 1 for a wrong command, 125 for a wrong flag */
	return MESH_E_INVALID;
}

static ssize_t flag_index(const struct command *cmd, const char *name, size_t len)
{
	for (size_t i = 0; i < cmd->nflags; i++)
		if (strlen(cmd->flags[i].name) == len && !strncmp(cmd->flags[i].name, name, len))
			return (ssize_t)i;
	return -1;
}

static ssize_t flag_short_index(const struct command *cmd, char sh)
{
	for (size_t i = 0; i < cmd->nflags; i++)
		if (cmd->flags[i].sh == sh)
			return (ssize_t)i;
	return -1;
}

static bool is_word_of(const struct flag *f, const char *text)
{
	CLEAN_FREE char *words = xasprintf(" %s ", f->comp ?: ""), *word = xasprintf(" %s ", text);

	return *text && !strchr(text, ' ') && strstr(words, word);
}

/* Checks a value by its type, before the command starts. */
static int value_check(const struct flag *f, const char *text, struct mesh_err *err)
{
	int64_t v;
	double d;
	char *end;

	switch (f->type) {
	case F_BOOL:
		if (parse_bool(text) >= 0 || is_word_of(f, text))
			return 0;
		return mesh_fail(err, MESH_E_INVALID, "not %s", f->comp ? f->arg : "true or false");
	case F_INT:
	case F_UINT:
		errno = 0;
		v = strtoll(text, &end, 0);
		if (end == text || *end || errno)
			return mesh_fail(err, MESH_E_INVALID, "not a whole number");
		if (f->type == F_UINT && v < 0)
			return mesh_fail(err, MESH_E_INVALID, "must not be negative");
		return 0;
	case F_FLOAT:
		d = strtod(text, &end);
		(void)d;
		return end == text || *end ? mesh_fail(err, MESH_E_INVALID, "not a number") : 0;
	case F_DURATION:
		return duration_parse(text, &v, err);
	case F_BYTES:
		return parse_bytes(text, &v, err);
	case F_CPUS:
		return parse_nano_cpus(text, &v, err);
	default:
		return 0;
	}
}

static int flag_store(struct cli *c, const struct flag *f, struct flag_value *val, const char *text, const char *typed,
                      struct mesh_err *err)
{
	struct mesh_err why = { 0 };

	if (value_check(f, text, &why) < 0)
		return usage_fail(c, err, "invalid argument \"%s\" for \"%s\" flag: %s", text, typed, why.msg);
	val->set = true;
	/* As in docker, a list of addresses or subnets may also be one value with commas. */
	bool commas = f->type == F_LIST && f->arg && strcmp(f->name, "compose-file") &&
	              (!strcmp(f->arg, "strings") || !strcmp(f->arg, "ipNetSlice"));
	for (const char *comma; commas && (comma = strchr(text, ',')); text = comma + 1) {
		CLEAN_FREE char *part = xstrndup(text, (size_t)(comma - text));
		strs_add(&val->text, part);
	}
	strs_add(&val->text, text);
	return 0;
}

struct cursor {
	int i, argc;
	char **argv;
};

static int global_set(struct cli *c, const struct flag *f, const char *text)
{
	if (f->sh == 'H') {
		free(c->host);
		c->host = xstrdup(text);
	} else if (f->sh == 'c') {
		c->context = text;
	} else {
		c->debug = parse_bool(text) > 0;
	}
	return 0;
}

/* The flag of the command that is most likely meant by a name that it does not have, or NULL. */
static const char *similar_flag(const struct command *cmd, const char *name)
{
	/* What run and service create, or other programs, call differently. */
	static const char *const others[][2] = {
		{ "add-host", "host" },
		{ "cpus", "limit-cpu" },
		{ "memory", "limit-memory" },
		{ "net", "network" },
		{ "port", "publish" },
		{ "ports", "publish" },
		{ "restart", "restart-condition" },
		{ "scale", "replicas" },
		{ "volume", "mount" },
		{ "limit-cpu", "cpus" },
		{ "limit-memory", "memory" },
		{ "file", "compose-file" },
	};
	const struct command *of = cmd->bare ? cmd->bare : cmd;
	CLEAN_FREE const char **names = xcalloc(of->nflags + global_nflags + 1, sizeof(*names));
	size_t n = 0;

	for (size_t i = 0; i < of->nflags; i++)
		names[n++] = of->flags[i].name;
	for (size_t i = 0; i < ARRAY_SIZE(others); i++)
		for (size_t k = 0; k < n && !strcmp(others[i][0], name); k++)
			if (!strncmp(names[k], others[i][1], strlen(others[i][1])))
				return names[k];
	for (size_t i = 0; i < global_nflags; i++)
		names[n++] = global_flags[i].name;
	names[n++] = "help";
	return suggest(name, names, n);
}

static int unknown_flag(struct cli *c, const char *name, struct mesh_err *err)
{
	CLEAN_FREE char *refused = xasprintf(" %s ", c->cmd->refused ? c->cmd->refused : ""),
			*word = xasprintf(" %s ", name);
	const char *near = similar_flag(c->cmd, name);

	if (*name && strstr(refused, word))
		return usage_fail(c, err, "meshd does not support --%s. The manual's page engine.md says why.", name);
	return near ? usage_fail(c, err, "unknown flag: --%s\nDid you mean '--%s'?", name, near)
	            : usage_fail(c, err, "unknown flag: --%s", name);
}

/* word: all after the dash. It may be a long name that lacks its second dash. */
static int unknown_letter(struct cli *c, char letter, const char *word, struct mesh_err *err)
{
	CLEAN_FREE char *name = xstrndup(word, strcspn(word, "="));
	const char *near = strlen(name) > 2 ? similar_flag(c->cmd, name) : NULL;

	if (streq(name, "v") || streq(name, "p") || streq(name, "f"))
		near = similar_flag(c->cmd, *name == 'v' ? "volume" : *name == 'p' ? "publish" : "file");
	return near ? usage_fail(c, err, "unknown shorthand flag: '%c' in -%s\nDid you mean '--%s'?", letter, word,
	                         near)
	            : usage_fail(c, err, "unknown shorthand flag: '%c' in -%s", letter, word);
}

static int long_flag(struct cli *c, struct cursor *cur, struct mesh_err *err)
{
	const char *word = cur->argv[cur->i] + 2;
	const char *eq = strchr(word, '=');
	size_t len = eq ? (size_t)(eq - word) : strlen(word);
	ssize_t at = c->cmd ? flag_index(c->cmd, word, len) : -1;
	const struct flag *f = at >= 0 ? &c->cmd->flags[at] : NULL;
	char typed[80];

	for (size_t i = 0; !f && i < global_nflags; i++)
		if (strlen(global_flags[i].name) == len && !strncmp(global_flags[i].name, word, len))
			f = &global_flags[i];
	snprintf(typed, sizeof(typed), "--%.*s", (int)len, word);
	if (!f)
		return unknown_flag(c, typed + 2, err);
	const char *text = eq ? eq + 1 : "true";
	bool word_follows = cur->i + 1 < cur->argc && is_word_of(f, cur->argv[cur->i + 1]);
	if (!eq && (f->type != F_BOOL || word_follows)) {
		if (++cur->i >= cur->argc)
			return usage_fail(c, err, "flag needs an argument: %s", typed);
		text = cur->argv[cur->i];
	}
	return at < 0 ? global_set(c, f, text) : flag_store(c, f, &c->vals[at], text, typed, err);
}

/* Parses -itv, -n5, -n 5 and -n=5. */
static int short_flags(struct cli *c, struct cursor *cur, bool *help, struct mesh_err *err)
{
	const char *p = cur->argv[cur->i] + 1;

	for (; *p; p++) {
		ssize_t at = flag_short_index(c->cmd, *p);
		const struct flag *f = at >= 0 ? &c->cmd->flags[at] : NULL;
		char typed[96];
		int rc;

		for (size_t i = 0; !f && i < global_nflags; i++)
			if (global_flags[i].sh == *p && (*p != 'c' || c->cmd == c->root)) /* commands have other -c */
				f = &global_flags[i];
		if (!f && *p == 'h') {
			*help = true;
			continue;
		}
		if (!f)
			return unknown_letter(c, *p, cur->argv[cur->i] + 1, err);
		if (f->sh && at >= 0)
			snprintf(typed, sizeof(typed), "-%c, --%s", *p, f->name);
		else
			snprintf(typed, sizeof(typed), "-%c", *p);
		const char *text = "true";
		bool rest = false;
		if (f->type != F_BOOL) {
			rest = true;
			if (p[1])
				text = p[1] == '=' ? p + 2 : p + 1;
			else if (++cur->i < cur->argc)
				text = cur->argv[cur->i];
			else
				return usage_fail(c, err, "flag needs an argument: '%c' in -%c", *p, *p);
		} else if (p[1] == '=') {
			rest = true;
			text = p + 2;
		}
		rc = at < 0 ? global_set(c, f, text) : flag_store(c, f, &c->vals[at], text, typed, err);
		if (rc < 0 || rest)
			return rc;
	}
	return 0;
}

static int arity_check(struct cli *c, struct mesh_err *err)
{
	const struct command *cmd = c->cmd;
	const char *how = NULL;
	int n = cmd->min;

	if (cmd->min == cmd->max && c->nargs != cmd->min) {
		if (!cmd->min)
			return usage_fail(c, err, "'%s' accepts no arguments", c->path);
		how = "requires exactly";
	} else if (c->nargs < cmd->min) {
		how = "requires at least";
	} else if (cmd->max >= 0 && c->nargs > cmd->max) {
		how = "accepts at most";
		n = cmd->max;
	}
	if (!how)
		return 0;
	int rc = mesh_fail(err, MESH_E_USAGE, "'%s' %s %d argument%s\nUsage: %s %s\nSee '%s --help'.", c->path, how, n,
	                   n == 1 ? "" : "s", c->path, cmd->usage ? cmd->usage : "", c->path);
	/* docker exits with 1 for a wrong number of arguments, 125 for wrong flags */
	err->code = MESH_E_INVALID;
	(void)rc;
	return MESH_E_INVALID;
}

static void enter(struct cli *c, const struct command *sub, int argc)
{
	args_clear(c);
	c->cmd = sub;
	c->vals = xcalloc(sub->nflags + 1, sizeof(*c->vals));
	c->args = xcalloc((size_t)argc + 1, sizeof(*c->args));
	snprintf(c->path + strlen(c->path), sizeof(c->path) - strlen(c->path), " %s", sub->name);
}

/* Is the word a flag of the subcommand that is meant when none is named? */
static bool is_bare_flag(const struct command *cmd, const char *word)
{
	if (!cmd->bare || word[0] != '-')
		return false;
	return word[1] == '-' ? flag_index(cmd->bare, word + 2, strcspn(word + 2, "=")) >= 0
	                      : flag_short_index(cmd->bare, word[1]) >= 0;
}

int args_parse(struct cli *c, int argc, char **argv, bool *help, struct mesh_err *err)
{
	struct cursor cur = { .i = 1, .argc = argc, .argv = argv };
	bool only_args = false, by_word = false;

	*help = false;
	c->cmd = c->root;
	snprintf(c->path, sizeof(c->path), "%s", c->root->name);
	c->args = xcalloc((size_t)argc + 1, sizeof(*c->args));
	c->vals = xcalloc(c->cmd->nflags + 1, sizeof(*c->vals));
	for (; cur.i < argc; cur.i++) {
		char *word = argv[cur.i];
		int rc = 0;

		if (is_bare_flag(c->cmd, word))
			enter(c, c->cmd->bare, argc);
		if (!only_args && !strcmp(word, "--")) {
			only_args = true;
			/* commands like exec pass on everything after their first argument */
			if (c->cmd->verbatim && c->nargs > 0)
				c->args[c->nargs++] = word;
		} else if (!only_args && !strcmp(word, "--help")) {
			*help = true;
		} else if (!only_args && !strncmp(word, "--", 2)) {
			rc = long_flag(c, &cur, err);
		} else if (!only_args && word[0] == '-' && word[1]) {
			rc = short_flags(c, &cur, help, err);
		} else if (c->cmd->subs && !strcmp(word, "help")) {
			*help = by_word = true;
		} else if (c->cmd->subs) {
			const struct command *sub = command_find(c->cmd, word);
			/* An address is no mistyped command. */
			if (!sub && c->cmd->bare && c->cmd->bare->max && strpbrk(word, ".:")) {
				sub = c->cmd->bare;
				cur.i--;
			}
			if (!sub)
				return *help && !by_word ? 0 : unknown_command(c, c->cmd, word, err);
			enter(c, sub, argc);
		} else {
			c->args[c->nargs++] = word;
			only_args |= c->cmd->verbatim;
		}
		if (rc < 0)
			return rc;
	}
	if (*help)
		return 0;
	if (c->cmd->bare)
		enter(c, c->cmd->bare, argc);
	return c->cmd->subs ? 0 : arity_check(c, err);
}

void args_clear(struct cli *c)
{
	for (size_t i = 0; c->vals && i < c->cmd->nflags; i++)
		strs_clear(&c->vals[i].text);
	free(c->vals);
	free(c->args);
	c->vals = NULL;
	c->args = NULL;
	c->nargs = 0;
}

bool flag_known(const struct cli *c, const char *name)
{
	return flag_index(c->cmd, name, strlen(name)) >= 0;
}

static const struct flag_value *value_of(const struct cli *c, const char *name, const struct flag **f)
{
	ssize_t at = flag_index(c->cmd, name, strlen(name));

	assert(at >= 0);
	*f = &c->cmd->flags[at];
	return &c->vals[at];
}

bool flag_given(const struct cli *c, const char *name)
{
	const struct flag *f;

	return flag_known(c, name) && value_of(c, name, &f)->set;
}

const char *flag_str(const struct cli *c, const char *name)
{
	const struct flag *f;
	const struct flag_value *v = value_of(c, name, &f);

	if (v->set)
		return v->text.v[v->text.n - 1];
	return f->def ? f->def : "";
}

const struct str_list *flag_list(const struct cli *c, const char *name)
{
	static const struct str_list none;
	const struct flag *f;

	return flag_known(c, name) ? &value_of(c, name, &f)->text : &none;
}

bool flag_bool(const struct cli *c, const char *name)
{
	return parse_bool(flag_str(c, name)) > 0;
}

int64_t flag_int(const struct cli *c, const char *name)
{
	const struct flag *f;
	int64_t v = 0;
	const char *text = flag_str(c, name);

	(void)value_of(c, name, &f);
	if (!*text)
		return 0;
	/* Given values were checked by value_check, and the defaults in our tables are valid. */
	if (f->type == F_DURATION)
		(void)(duration_parse(text, &v, NULL) < 0);
	else if (f->type == F_BYTES)
		(void)(parse_bytes(text, &v, NULL) < 0);
	else if (f->type == F_CPUS)
		(void)(parse_nano_cpus(text, &v, NULL) < 0);
	else
		v = strtoll(text, NULL, 0);
	return v;
}

double flag_float(const struct cli *c, const char *name)
{
	return strtod(flag_str(c, name), NULL);
}
