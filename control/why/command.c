/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the command line of a task: a program that cannot be run, and flags of meshctl that stand behind the image. */
#include <ctype.h>

#include "control/model/objects/service.h"
#include "control/why/inquiry.h"
#include "control/why/paths.h"

#define AT_ONCE_NS (5 * NS_PER_SEC) /* A program that rejects its arguments ends within this time. */

/* Each row has a flag of "service create", and the flag of "service update" that does the same. */
static const struct flag {
	const char *names, *update;
	const char *value; /* The flag's value contains this text. It is NULL if the flag takes no value. */
	bool distinctive;  /* Other programs hardly have such a flag. */
} flags[] = {
	{ " -p --publish ", "--publish-add", ":", true },
	{ " --publish ", "--publish-add", "", true },
	{ " -e --env ", "--env-add", "=", false },
	{ " --replicas ", "--replicas", "", true },
	{ " --network ", "--network-add", "", false },
	{ " --mount ", "--mount-add", "=", true },
	{ " --constraint ", "--constraint-add", "=", true },
	{ " --secret ", "--secret-add", "", false },
	{ " -l --label ", "--label-add", "=", false },
	{ " --limit-memory ", "--limit-memory", "", true },
	{ " --limit-cpu ", "--limit-cpu", "", true },
	{ " --health-cmd ", "--health-cmd", "", true },
	{ " --restart-condition ", "--restart-condition", "", true },
	{ " --name ", NULL, "", false },
	{ " --with-registry-auth ", "--with-registry-auth", NULL, true },
	{ " --detach ", NULL, NULL, false },
};

/* Accepts "8080:80", but not the address in "httpd -p 127.0.0.1:80". */
static bool is_port_pair(const char *text)
{
	size_t n = strspn(text, "0123456789");
	return n && text[n] == ':' && isdigit((unsigned char)text[n + 1]);
}

static bool accepts_value(const struct flag *f, const char *value)
{
	if (!value || !strstr(value, f->value))
		return false;
	return !streq(f->value, ":") || is_port_pair(value);
}

struct flag_match {
	const struct flag *flag; /* It is NULL if the argument is no flag of the table. */
	const char *value;
	size_t length; /* The flag and its value take so many arguments. */
};

static struct flag_match flag_at(struct inquiry *q, const struct str_list *args, size_t i)
{
	const char *arg = args->v[i];
	if (*arg != '-')
		return (struct flag_match){ 0 };

	const char *name = why_text(q, " %.*s ", (int)strcspn(arg, "="), arg);
	const char *equals = strchr(arg, '=');
	const char *next = i + 1 < args->n ? args->v[i + 1] : NULL;
	const char *value = equals ? equals + 1 : next;

	for (const struct flag *f = flags; f < flags + ARRAY_SIZE(flags); f++) {
		if (!strstr(f->names, name))
			continue;
		if (!f->value)
			return (struct flag_match){ .flag = f, .length = 1 };
		if (accepts_value(f, value))
			return (struct flag_match){ .flag = f, .value = value, .length = equals ? 1 : 2 };
	}
	return (struct flag_match){ 0 };
}

/* Returns the flag as "service update" takes it, with a space at its end, or "" if it takes none. */
static const char *update_flag(struct inquiry *q, const struct flag_match *m)
{
	if (!m->flag->update)
		return "";
	if (!m->value)
		return why_text(q, "%s ", m->flag->update);
	return why_text(q, "%s %s ", m->flag->update, why_quote(q, m->value));
}

/* A command that is written as one word has its arguments in the program's name. */
static const char *shown_program(struct inquiry *q, const char *program)
{
	size_t n = strcspn(program, " \t\n=");
	if (!q->facts->files_hidden || !program[n])
		return program;
	return why_text(q, "%.*s ...", (int)n, program);
}

static void show_arguments(struct inquiry *q, struct finding *f, const struct str_list *args)
{
	if (!q->facts->files_hidden)
		finding_evidence(f, "the container's arguments: %.*s", WHY_LINE_MAX, why_words(q, args, 0));
}

/* FIRST_WAS_RUN says that the task has failed because its first argument, a flag, was taken for the program. */
enum first_argument { FIRST_UNKNOWN, FIRST_WAS_RUN };

/* Returns NULL if no flag is in the wrong place. */
static struct finding *misplaced_flags(struct inquiry *q, int severity, const struct str_list *args,
                                       enum first_argument role)
{
	CLEAN_STRS struct str_list rest = { 0 };
	const char *moved = "";
	const char *first = role == FIRST_WAS_RUN ? args->v[0] : NULL;

	for (size_t i = 0; i < args->n;) {
		/* A flag that other programs have too counts only at the beginning of the arguments. */
		bool suspect = (first && !rest.n) || (i == 0 && severity > FINDING_INFO);
		struct flag_match m = flag_at(q, args, i);

		if (m.flag && (m.flag->distinctive || suspect)) {
			if (!first)
				first = args->v[i];
			moved = why_text(q, "%s%s", moved, update_flag(q, &m));
			i += m.length;
		} else {
			strs_add(&rest, args->v[i]);
			i++;
		}
	}
	if (!first)
		return NULL;
	if (q->facts->files_hidden)
		first = why_text(q, "%.*s", (int)strcspn(first, "="), first);

	struct finding *f =
		why_add(q, severity, FOUND_FLAGS,
	                "`%s` stands after the image, so it went to the container and not to meshctl", first);
	show_arguments(q, f, args);
	finding_mend(f, "put the flags of meshctl before the image");

	bool lacks_program = role == FIRST_WAS_RUN && rest.n && *rest.v[0] == '-';
	const char *program = lacks_program ? "PROGRAM " : "";
	why_update(q, f, "%s--args %s", moved, why_quotef(q, "%s%s", program, why_words(q, &rest, 0)));
	return f;
}

/* The first argument is a flag, and was taken for the program. */
static struct finding *flags_for_program(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct str_list *args = &t->spec.container->args;
	const struct str_list *own = &why_facts_of(q, t)->cmd;
	if (flag_at(q, args, 0).flag)
		return misplaced_flags(q, severity, args, FIRST_WAS_RUN);

	struct finding *f =
		why_add(q, severity, FOUND_FLAGS, "`%.80s` stands after the image, where the program's name belongs",
	                shown_program(q, args->v[0]));
	show_arguments(q, f, args);
	finding_mend(f, "a flag of meshctl goes before the image; one of the program goes after the program's name");
	why_update(q, f, "--args %s",
	           why_quotef(q, "%s %s", own->n ? why_quote(q, own->v[0]) : "PROGRAM", why_words(q, args, 0)));
	return f;
}

static bool has_entrypoint(const struct md_container_spec *c)
{
	return c->command.n && *c->command.v[0];
}

/* Returns the list, of the spec or of the image, whose first word is the task's program. */
static const struct str_list *program_words(const struct md_container_spec *c, const struct why_task *facts)
{
	if (has_entrypoint(c))
		return &c->command;
	if (facts->entrypoint.n && !c->command.n)
		return &facts->entrypoint;
	return c->args.n ? &c->args : &facts->cmd;
}

/* Returns the arguments that follow the result of program_words if that is an entrypoint, and otherwise "". */
static const char *arguments_after(struct inquiry *q, const struct md_task *t, const struct str_list *words)
{
	const struct md_container_spec *c = t->spec.container;
	const struct why_task *facts = why_facts_of(q, t);

	if (words == &facts->entrypoint)
		return why_words(q, c->args.n ? &c->args : &facts->cmd, 0);
	return words == &c->command ? why_words(q, &c->args, 0) : "";
}

static void mend_program(struct inquiry *q, struct finding *f, const struct md_task *t, const struct str_list *words)
{
	const char *program = words->n ? words->v[0] : "";
	const struct md_container_spec *c = t->spec.container;
	const struct why_task *facts = why_facts_of(q, t);
	const char *flag = words == &c->command || words == &facts->entrypoint ? "--entrypoint" : "--args";
	const char *rest = words->n > 1 ? why_text(q, " %s", why_words(q, words, 1)) : "";

	/* Another entrypoint drops the image's CMD, so the advice repeats that as arguments. */
	if (words == &facts->entrypoint && !c->args.n && facts->cmd.n)
		flag = why_text(q, "%s %s %s", "--args", why_quote(q, arguments_after(q, t, words)), flag);

	if (strchr(program, ' ')) {
		finding_mend(f, "the program and its arguments were given as one word: take the quotes away");
		why_update(q, f, "%s %s", flag, why_quotef(q, "%s%s", program, rest));
	} else if (facts->similar) {
		finding_mend(f, "did you mean %.64s?", facts->similar);
		why_update(q, f, "%s %s", flag, why_quotef(q, "%s%s", why_quote(q, facts->similar), rest));
	} else {
		finding_mend(f, "name a program that the image has, with its directory if that is not in PATH");
		why_update(q, f, "%s %s", flag, why_quotef(q, "PROGRAM%s", rest));
	}

	bool from_image = words == &facts->entrypoint || words == &facts->cmd;
	if (!from_image && (facts->entrypoint.n || facts->cmd.n))
		finding_evidence(f, "the image's own command: %.120s%s%.120s", why_words(q, &facts->entrypoint, 0),
		                 facts->entrypoint.n && facts->cmd.n ? " " : "", why_words(q, &facts->cmd, 0));
}

/* Nodes do not look into mounts, so a missing script and one that cannot run look alike. */
static struct finding *mounted_program(struct inquiry *q, int severity, const struct md_task *t, const char *path)
{
	const struct md_mount *m = why_mount_of(t, path);
	struct why_given g = why_given_at(q, t, path);
	if (*path != '/' || (!m && !g.file))
		return NULL;

	const char *fault;
	const char *first_step = "";
	if (g.file) {
		fault = why_text(q, "of the %s %s cannot be run", g.kind, g.name);
	} else {
		fault = why_text(q, "is not in the mount at %s, or cannot be run", m->target);
		first_step = why_text(q, "if the mount on %s lacks it, correct the path or the mount; otherwise ",
		                      why_host(q, t->node.s));
	}

	struct finding *f = why_add(q, severity, FOUND_COMMAND, "%.120s %s (exit code 127)", path, fault);
	if (why_facts_of(q, t)->program && !g.file)
		finding_evidence(f, "the image has %.120s, but the mount hides it", path);
	finding_mend(f, "%scheck that the file has no Windows line ends (CRLF), and that the image has its interpreter",
	             first_step);
	return f;
}

/* A shell also says "not found" of a program whose interpreter is missing. */
static struct finding *unable_to_run(struct inquiry *q, int severity, const struct md_task *t, const char *name)
{
	const char *program = why_facts_of(q, t)->program;
	struct finding *f =
		why_add(q, severity, FOUND_COMMAND, "%s cannot be run (exit code 127)",
	                program ? why_text(q, "the image has %.120s, but `%.80s`", program, name) : "a script");

	/* A script may have changed PATH or its directory before it called the program. */
	if (program && *name != '/' && !why_facts_of(q, t)->interpreter)
		finding_mend(
			f,
			"call it by that path. If that fails too, it was built for a C library that the image lacks");
	else
		why_guess_as(q, f, t, why_log_says(q, t, SAYS_CR) ?: "", SAYS_NO_INTERPRETER);
	return f;
}

/* A shell, an entrypoint or --init ends with 127 and "sh: x: not found" or "exec x: No such file or directory". */
static struct finding *missed_by_shell(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	CLEAN_FREE char *name = why_missed_file(why_facts_of(q, t));
	if (!t->status.container || t->status.container->exit_code != WHY_EXIT_NOT_FOUND || !name)
		return NULL;

	struct finding *f = mounted_program(q, severity, t, why_facts_of(q, t)->program ?: name);
	if (f)
		return f;
	if (why_facts_of(q, t)->program || why_log_says(q, t, SAYS_CR))
		return unable_to_run(q, severity, t, name);
	if (*name == '-' && c->args.n && streq(c->args.v[0], name))
		return flags_for_program(q, severity, t);

	f = why_add(q, severity, FOUND_COMMAND, "the image has no program `%.80s` (exit code 127)", name);
	if (q->facts->files_hidden)
		finding_evidence(
			f, "a script without its interpreter fails alike; a read-only user is not told which it is");

	const struct str_list *words = has_entrypoint(c) && streq(c->command.v[0], name) ? &c->command : &c->args;
	if (words->n && streq(words->v[0], name)) {
		mend_program(q, f, t, words);
	} else {
		finding_mend(f, "correct the command or script that calls it, or use an image that has it");
		why_update(q, f, "--args 'PROGRAM ARGUMENTS'");
	}
	return f;
}

/* Returns whether the word is an operator or a variable that only a shell understands. */
static bool is_for_shell(struct inquiry *q, const struct md_task *t, const char *word)
{
	if (strchr(word, ' '))
		return false;
	if (strstr(" && || | > >> 2>&1 ", why_text(q, " %s ", word)))
		return true;

	const char *variable = strchr(word, '$');
	if (!variable || strpbrk(word, "|;&<>()`'\""))
		return false;

	/* A variable counts only if the log shows that nothing has expanded it. */
	bool has_name = isupper((unsigned char)variable[1]) || variable[1] == '{';
	return has_name && why_log_says(q, t, variable);
}

static struct finding *needs_shell(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	const char *first = NULL;
	CLEAN_BUF struct buf line = { 0 };

	for (size_t i = 0; i < c->args.n; i++) {
		const char *arg = c->args.v[i];
		bool for_shell = i > 0 && is_for_shell(q, t, arg);
		if (for_shell && !first)
			first = arg;

		if (i > 0)
			buf_puts(&line, " ");
		buf_puts(&line, for_shell ? arg : why_quote(q, arg));
	}
	if (!first)
		return NULL;

	struct finding *f =
		why_add(q, severity, t->status.state == MD_TASK_COMPLETE ? FOUND_ENDS : FOUND_CRASH,
	                "the program has got `%.80s` as an argument, because no shell runs its command", first);
	f->plain_text = "its command needs a shell, and has none";
	if (q->facts->files_hidden)
		str_set(&f->text, f->plain_text);
	finding_mend(f, "run the command through sh -c");
	if (!has_entrypoint(c) && *c->args.v[0] != '-')
		why_update(q, f, "--args %s", why_quotef(q, "sh -c %s", why_quote(q, buf_str(&line))));
	return f;
}

static struct finding *not_executable(struct inquiry *q, int severity, const struct md_task *t,
                                      const struct str_list *words)
{
	const char *program = words->n ? words->v[0] : "";
	const struct md_mount *m = *program == '/' ? why_mount_of(t, program) : NULL;
	const char *place = m ? why_text(q, "mount at %s", m->target) : "image";
	const char *rest = arguments_after(q, t, words);

	struct finding *f =
		why_add(q, severity, FOUND_COMMAND, "`%.80s` is in the %s, but is no program that may be run",
	                shown_program(q, program), place);
	finding_mend(f, "make it executable there (chmod +x), or run it through its interpreter");
	why_update(q, f, "--entrypoint sh --args %s",
	           why_quotef(q, "%s%s%s", why_words(q, words, 0), *rest ? " " : "", rest));
	return f;
}

/* Explains why the container runtime could not execute the task's program. */
static struct finding *exec_failed(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	const struct str_list *words = program_words(c, why_facts_of(q, t));
	const char *program = words->n ? words->v[0] : "";

	if (*program == '-' && words == &c->args)
		return flags_for_program(q, severity, t);
	if (t->status.cause == CAUSE_NOT_EXECUTABLE)
		return not_executable(q, severity, t, words);

	struct finding *f =
		why_add(q, severity, FOUND_COMMAND, "the image has no program `%.80s`", shown_program(q, program));
	mend_program(q, f, t, words);
	return f;
}

struct finding *why_bad_command(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	enum cause cause = t->status.cause;
	if (!c || t->status.state == MD_TASK_REJECTED || cause == CAUSE_OUT_OF_MEMORY)
		return NULL;

	bool exec_error = cause == CAUSE_NO_PROGRAM || cause == CAUSE_NOT_EXECUTABLE;
	if (!exec_error) {
		struct finding *f = missed_by_shell(q, severity, t);
		if (f)
			return f;
	}

	if (t->status.state == MD_TASK_COMPLETE || md_task_exited(t)) {
		struct finding *f = needs_shell(q, severity, t);
		if (f)
			return f;
	}

	if (exec_error)
		return exec_failed(q, severity, t);
	if ((!cause || cause == CAUSE_EXIT) && why_facts_of(q, t)->ran_ns <= AT_ONCE_NS)
		return misplaced_flags(q, severity, &c->args, FIRST_UNKNOWN);
	return NULL;
}

/* An entrypoint may ignore its arguments, so that the task runs without the port that was meant to be published. */
void why_assess_arguments(struct inquiry *q)
{
	if (!q->running.len || q->failed.len || !q->spec->args.n)
		return;

	const struct flag *first = flag_at(q, &q->spec->args, 0).flag;
	bool unpublished = first && streq(first->update, "--publish-add") && !q->service->endpoint.ports.n;
	misplaced_flags(q, unpublished ? FINDING_WARNING : FINDING_INFO, &q->spec->args, FIRST_UNKNOWN);
}
