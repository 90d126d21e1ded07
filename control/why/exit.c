/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses a program that has ended, by its exit code and by what its log says about the service's settings. */
#include <ctype.h>

#include "base/text/text.h"
#include "control/model/labels/pod.h"
#include "control/why/digest.h"
#include "control/why/inquiry.h"
#include "control/why/paths.h"

#define MANY_FILES 65536

static const char *meaning_of(int64_t code)
{
	static const struct {
		int code;
		const char *text;
	} all[] = {
		{ 126, "a program could not be run" },
		{ 127, "a program or library was not found" },
		{ 129, "SIGHUP" },
		{ 130, "SIGINT" },
		{ 132, "SIGILL: it uses an instruction that the processor lacks" },
		{ 133, "SIGTRAP" },
		{ 134, "SIGABRT: it has aborted itself" },
		{ 135, "SIGBUS: often a full /dev/shm or a file that was cut short" },
		{ 136, "SIGFPE: an arithmetic error" },
		{ 137, "SIGKILL: it was killed" },
		{ 139, "SIGSEGV: a segmentation fault" },
		{ 141, "SIGPIPE: it wrote to a closed connection" },
		{ 143, "SIGTERM: it was told to stop" },
		{ 159, "SIGSYS: a forbidden system call" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		if (all[i].code == code)
			return all[i].text;
	return "an error of the program itself";
}

static struct finding *has_finished(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct why_task *facts = why_facts_of(q, t);
	const struct md_container_spec *c = t->spec.container ? t->spec.container : q->spec;
	const struct str_list *words = c->args.n || c->command.n ? &c->args : &facts->cmd;
	const char *program =
		words->n == 1 ? strrchr(words->v[0], '/') ? strrchr(words->v[0], '/') + 1 : words->v[0] : "";
	struct finding *f = why_add(q, severity, FOUND_ENDS,
	                            "the program ends %swith exit code 0, but a service has to keep running",
	                            facts->ran_ns > 0 && facts->ran_ns < 2 * NS_PER_SEC ? "at once " : "");
	if (c->command.n + words->n)
		finding_evidence(f, "its command: %.120s%s%.120s", why_words(q, &c->command, 0),
		                 c->command.n ? " " : "", why_words(q, words, 0));
	if (strstr(" sh bash ash python python3 node irb ", why_text(q, " %s ", program)))
		finding_mend(f, "%s ends when it has no input: give the service a program that keeps running", program);
	else
		finding_mend(f, "keep a server in the foreground, not as a daemon; work that ends is a job");
	why_update(q, f, "--args 'PROGRAM ARGUMENTS'");
	if (!why_is_server(t))
		finding_update(f, q->name, "to run it only once", "--restart-condition on-failure");
	return f;
}

/* The first word like DATABASE_URL. */
static const char *variable_in(struct inquiry *q, const char *line)
{
	for (const char *p = line; *p;) {
		size_t n = strspn(p, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");
		bool alone = n >= 3 && isupper((unsigned char)*p) && !islower((unsigned char)p[n]);
		if (alone && (memchr(p, '_', n) || starts_with(p + n, " is ") || starts_with(p + n, " must ") ||
		              starts_with(p + n, ": parameter")))
			return why_text(q, "%.*s", (int)n, p);
		p += n ? n : 1;
	}
	return NULL;
}

static bool needs_variable(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	const struct str_list *env = &t->spec.container->env;
	const char *name = variable_in(q, line), *similar = NULL;
	if (!name)
		return false;
	for (size_t i = 0; i < env->n; i++) {
		const char *value = strchrnul(env->v[i], '=');
		const char *key = why_text(q, "%.*s", (int)(value - env->v[i]), env->v[i]);
		if (streq(key, name) && strlen(value) > 1)
			return false;
		if (text_is_typo(key, name))
			similar = key;
	}
	finding_mend(f, "the log names the variable %s: set it%s", name,
	             similar ? why_text(q, " (the service has %s)", similar) : "");
	why_update(q, f, "--env-add %s=VALUE", name);
	return true;
}

static bool needs_capability(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	const struct md_container_spec *c = t->spec.container;
	bool network = text_has_any(line, "RTNETLINK|SIOC|iptables|nft");
	if (text_has_any(why_words(q, &c->cap_add, 0), network ? "ALL|NET_ADMIN" : "ALL"))
		return false;
	if (c->cap_drop.n)
		finding_evidence(f, "the service drops the capabilities %s", why_join(q, &c->cap_drop));
	if (text_has_any(why_words(q, &c->cap_drop, 0), "ALL") && text_has_any(line, "chown|setuid|setgid|setgroups") &&
	    !(strs_has(&c->cap_add, "CAP_CHOWN") && strs_has(&c->cap_add, "CAP_SETUID") &&
	      strs_has(&c->cap_add, "CAP_SETGID"))) {
		finding_mend(f, "a program that starts as root and changes its user needs three capabilities: add "
		                "them, or start it as that user");
		why_update(q, f, "--cap-add CHOWN --cap-add SETUID --cap-add SETGID");
		return true;
	}
	finding_mend(
		f,
		"the kernel refuses something that may need a capability: add the one that the program's manual names");
	why_update(q, f, "--cap-add %s", network ? "NET_ADMIN" : "CAPABILITY");
	return true;
}

static bool needs_descriptors(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	bool low = false;
	(void)line;
	LIST_EACH(&t->spec.container->ulimits, const struct md_ulimit, u)
		low |= streq(u->name, "nofile") && u->soft >= 0 && u->soft < MANY_FILES;
	finding_mend(f, "raise its limit of open files, or find what the program leaves open");
	why_update(q, f, "--ulimit-add nofile=%s", low ? why_text(q, "%d", MANY_FILES) : "NUMBER");
	return true;
}

static bool needs_processes(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	(void)line;
	return why_raise_pids(q, f, t);
}

static bool show_pod(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	(void)t;
	(void)line;
	STORE_EACH(q->s, STORE_SERVICE, struct md_service, v)
		if (v != q->service && md_pod_same(&v->spec.labels, &q->service->spec.labels))
			finding_evidence(f, "it shares its ports with %s of its pod", v->spec.name);
	return true;
}

static bool calls_itself(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	(void)t;
	if (!text_has_any(line, "127.0.0.1|localhost|::1"))
		return false;
	finding_mend(f,
	             "it calls localhost, which in a task is the task itself: call the other service by its name, on a "
	             "shared network");
	why_update(q, f, "--env-add VARIABLE=SERVICE");
	return true;
}

/* A size on the command line overrides that of NODE_OPTIONS. */
static bool needs_node_heap(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	const struct md_container_spec *c = t->spec.container;
	const struct why_task *image = why_facts_of(q, t);
	const char *args = why_words(q, c->args.n || c->command.n ? &c->args : &image->cmd, 0);
	const char *size = strstr(args, "old-space-size=") ?: strstr(args, "old_space_size=");
	(void)line;
	finding_mend(f, "Node's heap is full: allow a larger one, or find what the program keeps%s",
	             size ? "" : "; a size in an entrypoint or script overrides this variable");
	if (!size) {
		why_update(q, f, "--env-add NODE_OPTIONS=--max-old-space-size=MEGABYTES");
		return true;
	}
	size = strchr(size, '=') + 1;
	why_update(
		q, f, "--args %s",
		why_quote(q, why_text(q, "%.*sMEGABYTES%s", (int)(size - args), args, size + strcspn(size, " '\""))));
	return true;
}

/* A list of variables in a stack file, and an env file, keep the quotes around a value. */
static bool has_quoted_value(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	const struct str_list *env = &t->spec.container->env;
	for (size_t i = 0; i < env->n; i++) {
		const char *equals = strchr(env->v[i], '='), *value = equals ? equals + 1 : "";
		size_t word = strcspn(value, " ");
		if (word < 3 || !strchr("\"'", *value) || value[strlen(value) - 1] != *value ||
		    !memmem(line, strlen(line), value, word))
			continue;
		finding_mend(f, "the quotes of %s are part of its value: set it without them",
		             why_text(q, "%.*s", (int)(equals - env->v[i]), env->v[i]));
		return true;
	}
	return false;
}

/* The first hint that applies wins. Those without a function need nothing but the line. */
static const struct {
	const char *says;
	why_hint_fn *fn;
	const char *mend, *flags;
} hints[] = {
	{ "\"|'", has_quoted_value },
	{ "exec format error", NULL,
	  "the image is built for another processor, or a script lacks its #! line: use another image",
	  "--image IMAGE" },
	{ "exec container process|error while loading shared|bad interpreter", why_needs_interpreter },
	{ "JavaScript heap out of memory", needs_node_heap },
	/* Unlike JAVA_TOOL_OPTIONS, this variable overrides the command line. */
	{ "OutOfMemoryError: Java heap", NULL,
	  "Java's heap is full: allow a larger one, or find what the program keeps",
	  "--env-add _JAVA_OPTIONS=-XmxSIZE" },
	{ WHY_SAYS_MISSING, why_needs_mounted_file },
	{ "No module named|Cannot find module|Cannot find package|ClassNotFoundException", NULL,
	  "the image lacks that module, or a mount hides it: correct its name, or build the image with it",
	  "--image IMAGE" },
	{ WHY_SAYS_READ_ONLY, why_needs_to_write },
	{ WHY_SAYS_NO_TMP, why_needs_tmp },
	{ "can't fork|cannot fork|create thread|native thread|pthread_create|fork:", needs_processes },
	{ "too many open files", needs_descriptors },
	{ "address already in use|address in use|EADDRINUSE", show_pod,
	  "another program of the task, its pod or the host's network has that port: let it listen on another",
	  "--args 'PROGRAM ARGUMENTS'" },
	{ "assign requested address|address not available|EADDRNOTAVAIL", NULL,
	  "it listens on an address that the task does not have: let it listen on 0.0.0.0",
	  "--args 'PROGRAM ARGUMENTS'" },
	{ "no space left", why_needs_room },
	{ "group or world access|are too open", NULL,
	  "the program wants a file that only its user can read: give a secret or config uid=UID and mode=0400" },
	{ "is a directory|EISDIR", why_needs_no_directory },
	{ "unable to open database file", NULL,
	  "SQLite needs a directory that exists and that it may write: compare its path with the service's mounts" },
	{ "\"root\" execution|not be run as root", NULL,
	  "the program refuses to run as root: run it as the user who owns its files", "--user UID" },
	{ "permission denied|EACCES|not permitted", why_needs_rights },
	{ "operation not permitted|are you root", needs_capability },
	{ "not set|must be set|unset|required|missing|not defined|undefined|must specify|need to "
	  "specify|KeyError|unbound|is empty",
	  needs_variable },
	{ "no such file|ENOENT", why_needs_file },
	{ "refused", calls_itself },
	{ ": not found|command not found", NULL, "the command names a program that the image does not have: correct it",
	  "--args 'PROGRAM ARGUMENTS'" },
	{ "emerg]|error|invalid|unexpected", why_needs_other_content },
	{ "unable to access jarfile", NULL,
	  "Java finds no jar at that path: compare it with the image's files, the working directory and the mounts" },
	{ WHY_SAYS_BAD_OPTION "|usage:|syntax error:", NULL, "the program does not accept its arguments: correct them",
	  "--args 'PROGRAM ARGUMENTS'" },
};

/* The program has gone on after a warning, and after a line that stands well above its last error. */
static bool is_aside(const struct why_task *facts, const char *line)
{
	const struct why_error *last = facts->errors.n ? &facts->errors.v[facts->errors.n - 1] : NULL;
	for (size_t i = 0; last && i + last->lines + WHY_LOG_SHOWN < facts->log.n; i++)
		if (facts->log.v[i] == line)
			return true;
	return facts->log.n && !streq(line, facts->log.v[facts->log.n - 1]) &&
	       text_has_any(line, "warn|info:|info]|notice|using default|skipping|ignoring") &&
	       !text_has_any(line, "error|fatal");
}

bool why_take_hint(struct inquiry *q, struct finding *f, const struct md_task *t)
{
	for (size_t i = 0; t->spec.container && i < ARRAY_SIZE(hints); i++) {
		const char *line = why_log_says(q, t, hints[i].says);
		if (!line || is_aside(why_facts_of(q, t), line) || (hints[i].fn && !hints[i].fn(q, f, t, line)))
			continue;
		if (hints[i].mend)
			finding_mend(f, "%s", hints[i].mend);
		if (hints[i].flags)
			why_update(q, f, "%s", hints[i].flags);
		why_show_log(q, f, t);
		finding_evidence(f, "log: %s", line);
		return true;
	}
	return false;
}

struct finding *why_exited(struct inquiry *q, int severity, const struct md_task *t)
{
	int64_t code = t->status.container ? t->status.container->exit_code : 0;
	struct finding *f;
	if (t->status.state == MD_TASK_COMPLETE) {
		f = has_finished(q, severity, t);
	} else if (md_task_cause(t) == CAUSE_OUT_OF_MEMORY) {
		f = why_out_of_memory(q, severity, t);
	} else {
		/* The first process of a container ignores SIGABRT, so abort() ends it by a fault. */
		bool aborted = code == 139 && why_log_says(q, t, "out of memory|assertion|terminate called");
		f = why_add(q, severity, FOUND_CRASH, "the program fails with exit code %lld (%s)", (long long)code,
		            aborted ? "it has aborted itself" : meaning_of(code));
		if (!why_take_hint(q, f, t)) {
			finding_mend(f, "%s",
			             code == 137 || code == 143
			                     ? "find out who sends the signal: a user, or a program on "
			                       "the node or in the task"
			             : why_facts_of(q, t)->log.n
			                     ? "fix what the log says, in the service's variables, arguments or image"
			                     : "check the program's arguments, variables and log");
			finding_command(f, "meshctl service logs %s", q->service->spec.name);
			if (t->spec.container && t->spec.container->read_only)
				finding_evidence(
					f, "the service has --read-only, so the program can write only to its mounts");
		}
	}
	why_show_log(q, f, t);
	return f;
}
