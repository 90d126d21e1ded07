/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the command line of a task: a program that cannot be run, and flags of meshctl that stand behind the image. */
#include <ctype.h>

#include "control/model/objects/service.h"
#include "control/why/inquiry.h"
#include "control/why/paths.h"

/* Flags of "service create", with the flag of "service update" that does the same. */
static const struct flag {
	const char *names, *update;
	const char *value; /* what its value contains; NULL: it has none */
	bool telling;      /* programs hardly have such a flag */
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

/* "8080:80", and not the address of "httpd -p 127.0.0.1:80". */
static bool is_port_pair(const char *text)
{
	size_t n = strspn(text, "0123456789");
	return n && text[n] == ':' && isdigit((unsigned char)text[n + 1]);
}

/* The flag at args[i]; *value is its value, and *used how many arguments both take. */
static const struct flag *flag_at(struct inquiry *q, const struct str_list *args, size_t i, const char **value,
                                  size_t *used)
{
	const char *arg = args->v[i], *equals = strchr(arg, '=');
	const char *name = why_text(q, " %.*s ", (int)strcspn(arg, "="), arg);
	const char *next = i + 1 < args->n ? args->v[i + 1] : NULL, *given = equals ? equals + 1 : next;
	for (const struct flag *f = flags; *arg == '-' && f < flags + ARRAY_SIZE(flags); f++) {
		*value = f->value ? given : NULL;
		*used = *value && !equals ? 2 : 1;
		if (!strstr(f->names, name) || (f->value && (!*value || !strstr(*value, f->value))))
			continue;
		if (!streq(f->value, ":") || is_port_pair(*value))
			return f;
	}
	return NULL;
}

/* Returns NULL if no flag is in the wrong place. sure: the first argument was taken for the program. */
static struct finding *misplaced_flags(struct inquiry *q, int severity, const struct str_list *args, bool sure)
{
	CLEAN_STRS struct str_list rest = { 0 };
	const char *moved = "", *first = sure ? args->v[0] : NULL, *value;
	for (size_t i = 0, used; i < args->n; i += used) {
		const struct flag *f = flag_at(q, args, i, &value, &used);
		if (f && (f->telling || (first && !rest.n) || (!i && severity > FINDING_INFO))) {
			first = first ?: args->v[i];
			if (f->update)
				moved = why_text(q, "%s%s %s%s", moved, f->update, value ? why_quote(q, value) : "",
				                 value ? " " : "");
		} else {
			used = 1;
			strs_add(&rest, args->v[i]);
		}
	}
	if (!first)
		return NULL;
	struct finding *f =
		why_add(q, severity, FOUND_FLAGS,
	                "`%s` stands after the image, so it went to the container and not to meshctl", first);
	finding_evidence(f, "the container's arguments: %.*s", WHY_LINE_MAX, why_words(q, args, 0));
	finding_mend(f, "put the flags of meshctl before the image");
	const char *program = sure && rest.n && *rest.v[0] == '-' ? "PROGRAM " : "";
	why_update(q, f, "%s--args %s", moved, why_quotef(q, "%s%s", program, why_words(q, &rest, 0)));
	return f;
}

/* The first argument is a flag, and was taken for the program. */
static struct finding *flags_for_program(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct str_list *args = &t->spec.container->args, *own = &why_facts_of(q, t)->cmd;
	const char *value;
	size_t used;
	if (flag_at(q, args, 0, &value, &used))
		return misplaced_flags(q, severity, args, true);
	struct finding *f = why_add(q, severity, FOUND_FLAGS,
	                            "`%.80s` stands after the image, where the program's name belongs", args->v[0]);
	finding_evidence(f, "the container's arguments: %.*s", WHY_LINE_MAX, why_words(q, args, 0));
	finding_mend(f, "a flag of meshctl goes before the image; one of the program goes after the program's name");
	why_update(q, f, "--args %s",
	           why_quotef(q, "%s %s", own->n ? why_quote(q, own->v[0]) : "PROGRAM", why_words(q, args, 0)));
	return f;
}

static bool has_entrypoint(const struct md_container_spec *c)
{
	return c->command.n && *c->command.v[0];
}

/* The words of which the first is the task's program. */
static const struct str_list *program_words(const struct md_container_spec *c, const struct why_task *facts)
{
	if (has_entrypoint(c))
		return &c->command;
	if (facts->entrypoint.n && !c->command.n)
		return &facts->entrypoint;
	return c->args.n ? &c->args : &facts->cmd;
}

/* The arguments that follow those words if they are an entrypoint; otherwise "". */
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
	if (words == &facts->entrypoint && !c->args.n && facts->cmd.n) /* another entrypoint drops the image's CMD */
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
	if (words != &facts->entrypoint && words != &facts->cmd && facts->entrypoint.n + facts->cmd.n)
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
	if (!t->status.container || t->status.container->exit_code != 127 || !name)
		return NULL;
	struct finding *f = mounted_program(q, severity, t, why_facts_of(q, t)->program ?: name);
	if (f)
		return f;
	if (why_facts_of(q, t)->program || why_log_says(q, t, SAYS_CR))
		return unable_to_run(q, severity, t, name);
	const struct str_list *words = has_entrypoint(c) && streq(c->command.v[0], name) ? &c->command : &c->args;
	if (*name == '-' && c->args.n && streq(c->args.v[0], name))
		return flags_for_program(q, severity, t);
	f = why_add(q, severity, FOUND_COMMAND, "the image has no program `%.80s` (exit code 127)", name);
	if (q->facts->files_hidden)
		finding_evidence(
			f, "a script without its interpreter fails alike; a read-only user is not told which it is");
	if (words->n && streq(words->v[0], name)) {
		mend_program(q, f, t, words);
	} else {
		finding_mend(f, "correct the command or script that calls it, or use an image that has it");
		why_update(q, f, "--args 'PROGRAM ARGUMENTS'");
	}
	return f;
}

/* A variable counts only if the log shows that nothing has expanded it. */
static bool is_for_shell(struct inquiry *q, const struct md_task *t, const char *word)
{
	const char *variable = strchr(word, '$');
	if (strchr(word, ' '))
		return false;
	return strstr(" && || | > >> 2>&1 ", why_text(q, " %s ", word)) ||
	       (variable && (isupper((unsigned char)variable[1]) || variable[1] == '{') &&
	        !strpbrk(word, "|;&<>()`'\"") && why_log_says(q, t, variable));
}

static struct finding *needs_shell(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	const char *first = NULL;
	CLEAN_BUF struct buf line = { 0 };
	for (size_t i = 0; i < c->args.n; i++) {
		bool bare = i && is_for_shell(q, t, c->args.v[i]);
		first = bare && !first ? c->args.v[i] : first;
		buf_printf(&line, "%s%s", i ? " " : "", bare ? c->args.v[i] : why_quote(q, c->args.v[i]));
	}
	if (!first)
		return NULL;
	struct finding *f =
		why_add(q, severity, t->status.state == MD_TASK_COMPLETE ? FOUND_ENDS : FOUND_CRASH,
	                "the program has got `%.80s` as an argument, because no shell runs its command", first);
	finding_mend(f, "run the command through sh -c");
	if (!has_entrypoint(c) && *c->args.v[0] != '-')
		why_update(q, f, "--args %s", why_quotef(q, "sh -c %s", why_quote(q, buf_str(&line))));
	return f;
}

struct finding *why_bad_command(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	enum cause cause = md_task_cause(t);
	if (!c || t->status.state == MD_TASK_REJECTED || cause == CAUSE_OUT_OF_MEMORY)
		return NULL;
	const struct str_list *words = program_words(c, why_facts_of(q, t));
	const char *program = words->n ? words->v[0] : "";
	bool exec = cause == CAUSE_NO_PROGRAM || cause == CAUSE_NOT_EXECUTABLE;
	struct finding *f = exec ? NULL : missed_by_shell(q, severity, t);
	if (!f && (t->status.state == MD_TASK_COMPLETE || md_task_exited(t)))
		f = needs_shell(q, severity, t);
	if (f)
		return f;
	bool ends_at_once = (!cause || cause == CAUSE_EXIT) && why_facts_of(q, t)->ran_ns <= 5 * NS_PER_SEC;
	if (!exec)
		return ends_at_once ? misplaced_flags(q, severity, &c->args, false) : NULL;
	if (*program == '-' && words == &c->args)
		return flags_for_program(q, severity, t);
	if (cause == CAUSE_NOT_EXECUTABLE) {
		const struct md_mount *m = *program == '/' ? why_mount_of(t, program) : NULL;
		f = why_add(q, severity, FOUND_COMMAND, "`%.80s` is in the %s, but is no program that may be run",
		            program, m ? why_text(q, "mount at %s", m->target) : "image");
		finding_mend(f, "make it executable there (chmod +x), or run it through its interpreter");
		const char *rest = arguments_after(q, t, words);
		why_update(q, f, "--entrypoint sh --args %s",
		           why_quotef(q, "%s%s%s", why_words(q, words, 0), *rest ? " " : "", rest));
	} else {
		f = why_add(q, severity, FOUND_COMMAND, "the image has no program `%.80s`", program);
		mend_program(q, f, t, words);
	}
	return f;
}

/* An entrypoint may ignore its arguments, so that the task runs without the port that was meant to be published. */
void why_assess_arguments(struct inquiry *q)
{
	const char *value;
	size_t used;
	const struct flag *first = q->spec->args.n ? flag_at(q, &q->spec->args, 0, &value, &used) : NULL;
	bool unpublished = first && streq(first->update, "--publish-add") && !q->service->endpoint.ports.n;
	if (q->running.len && !q->failed.len)
		misplaced_flags(q, unpublished ? FINDING_WARNING : FINDING_INFO, &q->spec->args, false);
}
