/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses a program that has ended, by its exit code and its log. */
#include <signal.h>

#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

#define AT_ONCE_NS (2 * NS_PER_SEC)

static const char *meaning_of(int64_t code)
{
	static const char *const all[] = {
		[126] = "a program could not be run",
		[127] = "a program or library was not found",
		[129] = "SIGHUP",
		[130] = "SIGINT",
		[132] = "SIGILL: it uses an instruction that the processor lacks",
		[133] = "SIGTRAP",
		[134] = "SIGABRT: it has aborted itself",
		[135] = "SIGBUS: often a full /dev/shm or a file that was cut short",
		[136] = "SIGFPE: an arithmetic error",
		[137] = "SIGKILL: it was killed",
		[139] = "SIGSEGV: a segmentation fault",
		[141] = "SIGPIPE: it wrote to a closed connection",
		[143] = "SIGTERM: it was told to stop",
		[159] = "SIGSYS: a forbidden system call",
	};

	if ((uint64_t)code < ARRAY_SIZE(all) && all[code])
		return all[code];
	return "an error of the program itself";
}

/* Without arguments, these programs read commands from their input, and end when there is none. */
static bool is_interpreter(const char *program)
{
	static const char *const all[] = { "sh", "bash", "ash", "python", "python3", "node", "irb" };

	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		if (streq(program, all[i]))
			return true;
	return false;
}

static struct finding *tell_clean_exit(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct why_task *facts = why_facts_of(q, t);
	const struct md_container_spec *c = t->spec.container ?: q->spec;
	const struct str_list *words = c->args.n || c->command.n ? &c->args : &facts->cmd;
	const char *program = words->n == 1 ? basename(words->v[0]) : "";
	bool at_once = facts->ran_ns > 0 && facts->ran_ns < AT_ONCE_NS;

	struct finding *f = why_add(q, severity, FOUND_ENDS,
	                            "the program ends %swith exit code 0, but a service has to keep running",
	                            at_once ? "at once " : "");
	if ((c->command.n || words->n) && !q->facts->files_hidden)
		finding_evidence(f, "its command: %.120s%s%.120s", why_words(q, &c->command, 0),
		                 c->command.n ? " " : "", why_words(q, words, 0));

	if (is_interpreter(program))
		finding_mend(f, "%s ends when it has no input: give the service a program that keeps running", program);
	else
		finding_mend(f, "keep a server in the foreground, not as a daemon; work that ends is a job");
	why_update(q, f, "--args 'PROGRAM ARGUMENTS'");
	if (!why_is_server(t))
		finding_update(f, q->name, "to run it only once", "--restart-condition on-failure");
	finding_or(f);
	return f;
}

static struct finding *tell_crash(struct inquiry *q, int severity, const struct md_task *t)
{
	int64_t code = t->status.container ? t->status.container->exit_code : 0;
	/* The first process of a container ignores SIGABRT, so abort() ends it by a fault. */
	bool aborted = code == WHY_EXIT_SIGNAL + SIGSEGV && why_log_says(q, t, SAYS_ABORT);
	struct finding *f = why_add(q, severity, FOUND_CRASH, "the program fails with exit code %lld (%s)",
	                            (long long)code, aborted ? "it has aborted itself" : meaning_of(code));
	if (why_guess(q, f, t))
		return f;

	if (code == WHY_EXIT_SIGNAL + SIGKILL || code == WHY_EXIT_SIGNAL + SIGTERM)
		finding_mend(f, "find out who sends the signal: a user, or a program on the node or in the task");
	else if (why_facts_of(q, t)->log.n)
		finding_mend(f, "fix what the log says, in the service's variables, arguments, files or image");
	else
		finding_mend(f, "check the program's arguments, variables and log");
	finding_command(f, "meshctl service logs %s", q->name);

	if (t->spec.container && t->spec.container->read_only)
		finding_evidence(f, "the service has --read-only, so the program can write only to its mounts");
	return f;
}

struct finding *why_exited(struct inquiry *q, int severity, const struct md_task *t)
{
	if (t->status.state == MD_TASK_COMPLETE)
		return tell_clean_exit(q, severity, t);
	if (t->status.cause == CAUSE_OUT_OF_MEMORY)
		return why_out_of_memory(q, severity, t);
	return tell_crash(q, severity, t);
}
