/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Completion. The shells' scripts only pass the words on to "meshctl __complete". It finds commands and flags in the
 * table that also parses them, and asks the daemon for names of objects.
 */
#include <stdio.h>
#include <string.h>

#include "base/core/buf.h"
#include "cli/commands.h"
#include "cli/context/store.h"
#include "cli/core/api.h"
#include "cli/core/command.h"

static void offer(const char *word, const char *prefix, const char *text)
{
	if (!strncmp(word, prefix, strlen(prefix)))
		printf(text ? "%s\t%s\n" : "%s\n", word, text);
}

/* Which path lists the objects of a kind. Waits at most a second; without an answer nothing is offered. */
static const struct {
	const char *kind, *path, *name;
} kinds[] = {
	{ "service", "/services", "Spec.Name" },
	{ "node", "/nodes", "Description.Hostname" },
	{ "network", "/networks", "Name" },
	{ "secret", "/secrets", "Spec.Name" },
	{ "pool", "/_mesh/pools", "Spec.Name" },
	{ "config", "/configs", "Spec.Name" },
	{ "volume", "/volumes", "Name" },
	{ "container", "/containers/json", NULL },
	{ "image", "/images/json", NULL },
	{ "user", "/_mesh/users", "Name" },
	{ "address", "/_mesh/addresses", "Address" },
	{ "peer", "/_mesh/vpn/peers", "Name" },
};

static void offer_list(const json_t *list, const char *prefix)
{
	EACH(v, (json_t *)list) {
		const char *s = json_string_value(v);
		if (s)
			offer(*s == '/' ? s + 1 : s, prefix, NULL);
	}
}

static void offer_contexts(const char *prefix)
{
	JSON_CLEAN all = context_list();

	EACH(meta, all)
		offer(js(meta, "Name"), prefix, NULL);
}

/* A name with a part in capitals, as in mesh.http.routes.NAME.KEY, is offered up to that part. behind follows other names. */
static void offer_labels(const char *prefix, const char *behind)
{
	static const char begin[] = "\n  mesh.";

	for (const char *row = strstr(cmd_labels.more, begin); row; row = strstr(row, begin)) {
		row += strlen("\n  ");
		size_t n = strspn(row, "abcdefghijklmnopqrstuvwxyz0123456789.-");
		CLEAN_FREE char *word = xasprintf("%.*s%s", (int)n, row, row[n] == '=' ? behind : "");
		offer(word, prefix, NULL);
	}
}

static void offer_objects(struct cli *c, const char *kind, const char *prefix)
{
	if (!strcmp(kind, "context"))
		offer_contexts(prefix);
	if (starts_with(kind, "label"))
		offer_labels(prefix, kind + strlen("label"));
	for (size_t k = 0; k < ARRAY_SIZE(kinds); k++) {
		JSON_CLEAN list = NULL;
		if (strcmp(kinds[k].kind, kind))
			continue;
		if (context_apply(c, NULL) < 0)
			return;
		c->http = http_new(c->host);
		c->api_minor = 44;
		struct http_request req = { .method = "GET", .path = kinds[k].path, .timeout_ms = 1000 };
		if (api_call(c, &req, &list, NULL) < 0)
			return;
		json_t *items = json_is_object(list) ? jo(list, "Volumes") : list;
		EACH(o, items) {
			if (kinds[k].name)
				offer(js(o, kinds[k].name), prefix, NULL);
			else
				offer_list(jo(o, kind[0] == 'c' ? "Names" : "RepoTags"), prefix);
		}
	}
}

static void offer_kind(struct cli *c, const char *comp, const char *prefix)
{
	char word[64];

	if (!strchr(comp, ' ')) {
		offer_objects(c, comp, prefix);
		return;
	}
	for (const char *p = comp; *p;) {
		size_t n = strcspn(p, " ");
		snprintf(word, sizeof(word), "%.*s", (int)n, p);
		offer(word, prefix, NULL);
		p += n + (p[n] == ' ');
	}
}

static const struct flag *flag_of(const struct command *cmd, const char *word)
{
	for (size_t i = 0; i < cmd->nflags; i++) {
		const struct flag *f = &cmd->flags[i];
		if ((!strncmp(word, "--", 2) && !strcmp(word + 2, f->name)) ||
		    (word[0] == '-' && word[1] && !word[2] && word[1] == f->sh))
			return f;
	}
	for (size_t i = 0; i < global_nflags; i++)
		if ((word[0] == '-' && word[1] == global_flags[i].sh && !word[2]) ||
		    (!strncmp(word, "--", 2) && !strcmp(word + 2, global_flags[i].name)))
			return &global_flags[i];
	return NULL;
}

static void offer_flags(const struct command *cmd, const char *prefix)
{
	char word[80];

	for (size_t i = 0; i < cmd->nflags; i++) {
		snprintf(word, sizeof(word), "--%s", cmd->flags[i].name);
		offer(word, prefix, cmd->flags[i].help);
	}
	offer("--help", prefix, "Show help");
}

/* argv: the words after "meshctl". The last one is still being typed. */
int complete_words(struct cli *c, int argc, char **argv)
{
	const struct command *cmd = c->root;
	const char *last = argc ? argv[argc - 1] : "";
	const struct flag *want = NULL;

	c->cmd = c->root;
	for (int i = 0; i + 1 < argc; i++) {
		if (want) {
			if (want == &global_flags[0]) {
				free(c->host);
				c->host = xstrdup(argv[i]);
			} else if (!strcmp(want->name, "context")) {
				c->context = argv[i];
			}
			want = NULL;
			continue;
		}
		if (argv[i][0] == '-') {
			const struct flag *f = strchr(argv[i], '=') ? NULL : flag_of(cmd, argv[i]);
			bool offers_words = f && f->comp && i + 2 == argc && last[0] != '-';
			want = f && (f->type != F_BOOL || offers_words) ? f : NULL;
		} else if (cmd->subs && strcmp(argv[i], "help")) {
			const struct command *sub = command_find(cmd, argv[i]);
			if (!sub)
				return 0;
			cmd = sub;
		} else if (cmd->verbatim) {
			return 0;
		}
	}
	if (want) {
		if (want->comp)
			offer_kind(c, want->comp, last);
	} else if (last[0] == '-') {
		offer_flags(cmd->bare ? cmd->bare : cmd, last);
	} else if (cmd->subs) {
		for (const struct command *const *s = cmd->subs; *s; s++)
			if (!(*s)->hidden)
				offer((*s)->name, last, (*s)->summary);
	} else if (cmd->comp) {
		offer_kind(c, cmd->comp, last);
	}
	return 0;
}

static const char *complete_script(const char *shell)
{
	if (!strcmp(shell, "bash"))
		return "# bash completion for meshctl\n"
		       "_meshctl() {\n"
		       "	local IFS=$'\\n' cur=${COMP_WORDS[COMP_CWORD]}\n"
		       "	COMPREPLY=($(meshctl __complete \"${COMP_WORDS[@]:1:COMP_CWORD}\" 2>/dev/null | cut "
		       "-f1))\n"
		       "	[[ ${#COMPREPLY[@]} -eq 0 ]] && COMPREPLY=($(compgen -f -- \"$cur\"))\n"
		       "	if [[ ${COMPREPLY[0]} == mesh.*[=.] ]]; then compopt -o nospace 2>/dev/null; fi\n"
		       "}\n"
		       "complete -F _meshctl meshctl\n";
	if (!strcmp(shell, "zsh"))
		return "#compdef meshctl\n"
		       "_meshctl() {\n"
		       "	local -a found\n"
		       "	found=(${(f)\"$(meshctl __complete \"${(@)words[2,CURRENT]}\" 2>/dev/null | sed "
		       "'s/:/\\\\:/g;s/\\t/:/')\"})\n"
		       "	if [[ $found[1] == mesh.*[=.] ]]; then _describe meshctl found -S ''\n"
		       "	elif (( ${#found} )); then _describe meshctl found; else _files; fi\n"
		       "}\n"
		       /* A file in fpath is loaded as the body of the function, by the first completion. */
		       "if [[ $funcstack[1] == _meshctl ]]; then _meshctl \"$@\"; else compdef _meshctl meshctl; fi\n";
	if (!strcmp(shell, "fish"))
		return "# fish completion for meshctl\n"
		       "function __meshctl_complete\n"
		       "	set -l words (commandline -opc)\n"
		       "	meshctl __complete $words[2..-1] (commandline -ct) 2>/dev/null\n"
		       "end\n"
		       "complete -c meshctl -f -a '(__meshctl_complete)'\n";
	return NULL;
}

static int run_completion(struct cli *c, struct mesh_err *err)
{
	const char *script = complete_script(c->args[0]);

	if (!script)
		return mesh_fail(err, MESH_E_INVALID, "no completion for '%s': bash, zsh or fish", c->args[0]);
	fputs(script, stdout);
	return 0;
}

const struct command cmd_completion = {
	.name = "completion",
	.usage = "bash|zsh|fish",
	.summary = "Print a completion script for a shell",
	.run = run_completion,
	.min = 1,
	.max = 1,
	.comp = "bash zsh fish",
	.local = true,
	.example = "  meshctl completion bash > /etc/bash_completion.d/meshctl",
};
