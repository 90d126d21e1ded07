/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Splits a command or entrypoint that is one text. Compose and docker stack have different rules for that. */
#include <ctype.h>
#include <string.h>

#include "base/core/mem.h"
#include "cli/compose/schema.h"
#include "cli/core/api.h"
#include "cli/core/spec.h"

/* ---- the rules of Compose ---- */

struct splitter {
	json_t *words;
	struct buf word;
	bool has_word; /* Two quotes make an empty word. */
	char quote;    /* It is the character that ends the open quotation, or 0. */
};

static void add_char(struct splitter *s, char c)
{
	buf_put(&s->word, &c, 1);
	s->has_word = true;
}

static void end_word(struct splitter *s)
{
	if (s->has_word)
		json_array_append_new(s->words, json_string(buf_str(&s->word)));
	buf_clear(&s->word);
	s->has_word = false;
}

/* `a b` and $(a b) are not run. They stay in one word, with their marks. */
static void take_quoted(struct splitter *s, char c)
{
	if (c != s->quote || c == '`' || c == ')')
		add_char(s, c);
	if (c == s->quote)
		s->quote = 0;
}

/* Returns false for a character that Compose refuses here. */
static bool take_plain(struct splitter *s, char c)
{
	bool after_dollar = s->word.len && s->word.data[s->word.len - 1] == '$';

	if (c == ')' || (c == '(' && !after_dollar))
		return false;

	if (strchr(" \t\r\n", c)) {
		end_word(s);
	} else if (c == '\'' || c == '"') {
		s->quote = c;
		s->has_word = true;
	} else {
		add_char(s, c);
		if (c == '`' || c == '(')
			s->quote = c == '(' ? ')' : c;
	}
	return true;
}

/* Returns NULL if Compose refuses the text. It stops at an operator of the shell, where *rest then points. */
static json_t *compose_split(const char *text, const char **rest)
{
	struct splitter s = { json_array() };
	const char *p = text;
	bool valid = true;

	for (; valid && *p && (s.quote || !strchr(";&|<>", *p)); p++) {
		bool escapes = *p == '\\' && s.quote != '\'';
		if (escapes && !p[1])
			valid = false;
		else if (escapes)
			add_char(&s, *++p);
		else if (s.quote)
			take_quoted(&s, *p);
		else
			valid = take_plain(&s, *p);
	}

	/* The 2 of 2>&1 belongs to the operator. */
	if (*p != '>' || !isdigit((unsigned char)*buf_str(&s.word)))
		end_word(&s);
	buf_fini(&s.word);
	*rest = p;
	if (!valid || s.quote)
		json_decref(TAKE(s.words));
	return s.words;
}

/* ---- which rules apply ---- */

/* Does docker stack take a part of the text for a comment? It would then not see a further word. */
static bool has_comment(const char *text, const json_t *words)
{
	CLEAN_FREE char *longer = xasprintf("%s x x", text);
	JSON_CLEAN more = NULL;

	return !shell_split(longer, &more, NULL) && json_array_size(more) == json_array_size(words);
}

/* A file that may be for either program gets the rules that drop no word. */
static bool follows_compose(enum dialect dialect, const char *dropped)
{
	return dialect == DIALECT_COMPOSE || (dialect == DIALECT_EITHER && !*dropped);
}

static void tell_compose_rules(struct check *ck, const struct cv *v, const char *path, const char *dropped)
{
	if (*dropped)
		warn_at(ck, v,
		        "%.250s ends before \"%c\", as in Compose, because no shell runs it. To keep the rest, write "
		        "sh -c '...', or a list",
		        path, *dropped);
	else if (ck->c->dialect == DIALECT_EITHER)
		warn_at(ck, v, "%.250s is split as in Compose, and docker stack would find other words: write a list",
		        path);
}

static void tell_stack_rules(struct check *ck, const struct cv *v, const char *path, const json_t *words,
                             const char *operator)
{
	if (has_comment(v->s, words))
		warn_at(ck, v, "%.250s ends before \"#\", as in docker stack. To keep the rest, write a list", path);
	else if (*operator)
		warn_at(ck, v,
		        "%.250s passes \"%c\" to the program, as in docker stack. Compose would drop it with the rest: "
		        "write sh -c '...', or a list",
		        path, *operator);
	else
		warn_at(ck, v, "%.250s is split as in docker stack, and Compose would find other words: write a list",
		        path);
}

/* The list keeps the text, for command_keep_running. */
static struct cv *list_of(struct check *ck, const struct cv *text, const json_t *words)
{
	struct cv *list = cv_new(ck->a, CV_LIST, text);

	list->s = text->s;
	EACH(w, words)
		cv_add(ck->a, list, cv_str(ck->a, arena_str(ck->a, js(w, ""), json_string_length(w)), text));
	return list;
}

static int split_text(struct check *ck, struct cv **v, const char *path, struct mesh_err *err)
{
	struct mesh_err why = { 0 };
	const char *dropped;
	JSON_CLEAN of_compose = compose_split((*v)->s, &dropped);
	JSON_CLEAN of_stack = NULL;
	int rc = shell_split((*v)->s, &of_stack, &why);
	bool differ = of_compose && !json_equal(of_compose, of_stack);

	if (differ && (rc < 0 || follows_compose(ck->c->dialect, dropped))) {
		tell_compose_rules(ck, *v, path, dropped);
		*v = list_of(ck, *v, of_compose);
		return 0;
	}
	if (rc < 0)
		return cv_fail(*v, err, "%.250s: %s", path, why.msg);

	if (differ || has_comment((*v)->s, of_stack))
		tell_stack_rules(ck, *v, path, of_stack, dropped);
	*v = list_of(ck, *v, of_stack);
	return 0;
}

int norm_command(struct check *ck, struct cv **v, const struct cv_path *at, struct mesh_err *err)
{
	if (streq(at->key, "entrypoint") && (*v)->kind >= CV_STR && !(*v)->n && !*(*v)->s)
		warn_at(ck, *v, "%.250s is empty, so the image's stays: write the command as entrypoint",
		        cv_path_str(ck->a, at));
	if ((*v)->kind == CV_NULL)
		*v = cv_new(ck->a, CV_LIST, *v);
	if ((*v)->kind != CV_STR || cv_unresolved(ck, *v))
		return 0;
	return split_text(ck, v, cv_path_str(ck->a, at), err);
}

static void keep_running(struct plan *p, const char *name, struct cv *s, const char *key, const char *field)
{
	struct check ck = { p->c, &p->c->arena };
	const struct cv *list = cv_get(s, key);
	JSON_CLEAN words = json_list(list);
	JSON_CLEAN of_stack = NULL;

	if (!list || !*list->s || shell_split(list->s, &of_stack, NULL) || json_equal(words, of_stack))
		return;
	if (!json_equal(jo(jo(plan_deployed(p, name), "Spec.TaskTemplate.ContainerSpec"), field), of_stack))
		return;

	warn_at(&ck, list,
	        "services.%.80s.%s keeps the words with which the service runs, which are those of docker stack. To "
	        "change them, write a list",
	        name, key);
	cv_set(ck.a, s, key, list_of(&ck, list, of_stack));
}

void command_keep_running(struct plan *p, const char *name, struct cv *s)
{
	keep_running(p, name, s, "entrypoint", "Command");
	keep_running(p, name, s, "command", "Args");
}
