/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Holds all guesses about the logs of other programs: what a line says, what is then checked, and what why advises. */
#include "control/model/labels/pod.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"
#include "control/why/clue.h"

/* The lower half of a row's checks must pass, and the upper half must fail. */
#define NOT_SHIFT 32
#define NOT(checks) ((uint64_t)(checks) << NOT_SHIFT)

#define NEW_MOUNT "--mount-rm {mount} --mount-add MOUNT"
#define SAYS_NODE_HEAP "JavaScript heap out of memory"
#define SAYS_NO_CAPABILITY "operation not permitted|are you root"
#define KERNEL_SETTING "a task cannot change the kernel's settings: give the service a sysctl, or set it on the node"
#define OF_NODE                                                                                                        \
	"it misses {path}: a task has no sockets or devices of its node or of other services, unless they are given "  \
	"to it"

/* ---- evidence and commands that a row cannot express ---- */

static void warn_of_hiding(struct clue *c, struct finding *f)
{
	if (c->passed & BARE)
		return;
	finding_mend(f, "%s. A tmpfs hides what the image has in its directory", f->mend);
	finding_update(f, c->q->name, "or let it write anywhere", "--read-only=false");
}

static void raise_pids(struct clue *c, struct finding *f)
{
	why_raise_pids(c->q, f, c->t);
}

static void show_pod(struct clue *c, struct finding *f)
{
	STORE_EACH(c->q->s, STORE_SERVICE, struct md_service, v)
		if (v != c->q->service && md_pod_same(&v->spec.labels, &c->q->service->spec.labels))
			finding_evidence(f, "it shares its ports with %s of its pod", v->spec.name);
}

static void give_to_user(struct clue *c, struct finding *f)
{
	why_give_again(c->q, f, c->given, c->given.name, smap_get(&c->words, "uid"));
}

static void give_new(struct clue *c, struct finding *f)
{
	why_give_again(c->q, f, c->given, "NEW", smap_get(&c->words, "owner"));
}

static void show_volume(struct clue *c, struct finding *f)
{
	const char *volume = smap_get(&c->words, "volume");
	if (!strchr(volume, '{'))
		finding_command(f, "meshctl volume inspect --format '{{.Mountpoint}}' %s   # on %s: its directory",
		                why_quote(c->q, volume), smap_get(&c->words, "host"));
}

static void show_dropped(struct clue *c, struct finding *f)
{
	const struct str_list *dropped = &c->t->spec.container->cap_drop;
	if (dropped->n)
		finding_evidence(f, "the service drops the capabilities %s", why_join(c->q, dropped));
}

static void show_secrets(struct clue *c, struct finding *f)
{
	LIST_EACH(&c->t->spec.container->secrets, const struct md_secret_ref, s)
		finding_evidence(f, "it has the secret %s", why_secret_path(c->q, s));
}

static void add_secret(struct clue *c, struct finding *f)
{
	struct inquiry *q = c->q;
	const char *name = smap_get(&c->words, "secret");
	const struct md_secret *secret = why_secret_named(q, name);

	show_secrets(c, f);
	if (!secret)
		finding_command(f, "meshctl secret create %s FILE", why_quote(q, name));
	else if (strlen(secret->spec.name) > strlen(name))
		name = why_text(q, "source=%s,target=%s", secret->spec.name, name);
	why_update(q, f, "--secret-add %s", why_quote(q, name));
}

/* ---- the table ---- */

/* A row applies to the newest line that says its words, if that passes its checks. The first row that applies wins. */
static const struct guess {
	const char *says;
	uint64_t checks;          /* These are bits of enum check, some of them inside NOT(). */
	const char *mend, *flags; /* The flags are those of "service update". Both may have {words} of the clue. */
	const char *also;         /* The line must also have one of these words. */
	const char *like;         /* The line is treated as if it said these words. */
	void (*then)(struct clue *c, struct finding *f);
} guesses[] = {
	{ "\"|'", QUOTED, "the quotes of {quoted} are part of its value: set it without them" },
	{ "exec format error", 0,
	  "the image is built for another processor, or a script lacks its #! line: use another image",
	  "--image IMAGE" },
	{ SAYS_NO_INTERPRETER, CRLF,
	  "{script} has Windows line ends (CRLF): convert it with dos2unix, and build the image again",
	  "--image IMAGE" },
	{ SAYS_NO_INTERPRETER, LACKS_INTERPRETER,
	  "{script} begins with #!{interpreter}, which the image lacks: install that, or name another interpreter",
	  "--image IMAGE" },
	{ SAYS_NO_INTERPRETER, 0,
	  "the program's interpreter or a library is not in the image, or a script has Windows line ends: build the "
	  "image again",
	  "--image IMAGE" },

	/* A size on the command line overrides that of NODE_OPTIONS. */
	{ SAYS_NODE_HEAP, HEAP_IN_ARGS, "Node's heap is full: allow a larger one, or find what the program keeps",
	  "--args {args}" },
	{ SAYS_NODE_HEAP, 0,
	  "Node's heap is full: allow a larger one, or find what the program keeps; a size in an entrypoint or script "
	  "overrides this variable",
	  "--env-add NODE_OPTIONS=--max-old-space-size=MEGABYTES" },
	/* Unlike JAVA_TOOL_OPTIONS, this variable overrides the command line. */
	{ "OutOfMemoryError: Java heap", 0, "Java's heap is full: allow a larger one, or find what the program keeps",
	  "--env-add _JAVA_OPTIONS=-XmxSIZE" },

	{ SAYS_MISSING, IN_IMAGE | IN_MOUNT,
	  "the image has {path}, but the mount at {mount} hides it: give the mount another target", NEW_MOUNT },
	{ "No module named|Cannot find module|Cannot find package|ClassNotFoundException", 0,
	  "the image lacks that module, or a mount hides it: correct its name, or build the image with it",
	  "--image IMAGE" },

	{ SAYS_READ_ONLY, GIVEN,
	  "{path} is a secret or config, which no task can change: let the program work on a copy" },
	{ SAYS_READ_ONLY, IN_READ_ONLY,
	  "it writes to the mount at {mount}, which is read-only: mount that without readonly", NEW_MOUNT },
	{ SAYS_READ_ONLY, IN_MOUNT, "the disk or share behind the mount at {mount} is read-only: check it on {host}" },
	{ SAYS_READ_ONLY, OF_KERNEL, KERNEL_SETTING },
	{ SAYS_READ_ONLY, 0, KERNEL_SETTING, .also = "sysctl" },
	/* A tmpfs loses its files with the task, so it is advised only where programs keep nothing. */
	{ SAYS_READ_ONLY, READ_ONLY | SCRATCH,
	  "the service has --read-only: give the program a tmpfs, or a volume if the files must last",
	  "--mount-add type=tmpfs,target={directory}", .then = warn_of_hiding },
	{ SAYS_READ_ONLY, READ_ONLY,
	  "the service has --read-only: give the program a volume, or a tmpfs if the files may be lost with each task",
	  "--mount-add source=VOLUME,target={directory}", .then = warn_of_hiding },
	/* Python names the directories that it has tried, but not why they have failed. */
	{ SAYS_NO_TMP, NOT(IN_MOUNT), .like = SAYS_READ_ONLY },

	{ "can't fork|cannot fork|create thread|native thread|pthread_create|fork:", LIMITS_PIDS, .then = raise_pids },
	{ "too many open files", 0, "raise its limit of open files, or find what the program leaves open",
	  "--ulimit-add nofile={files}" },
	{ "address already in use|address in use|EADDRINUSE", 0,
	  "another program of the task, its pod or the host's network has that port: let it listen on another",
	  "--args 'PROGRAM ARGUMENTS'", .then = show_pod },
	{ "assign requested address|address not available|EADDRNOTAVAIL", 0,
	  "it listens on an address that the task does not have: let it listen on 0.0.0.0",
	  "--args 'PROGRAM ARGUMENTS'" },

	/* Only a tmpfs can be replaced without leaving data behind. */
	{ SAYS_NO_SPACE, IN_TMPFS, "the tmpfs at {mount} is full: give it a larger one", NEW_MOUNT },
	{ SAYS_NO_SPACE, 0, "its shared memory is full: mount a larger tmpfs at /dev/shm",
	  .also = "/dev/shm|shared memory" },
	{ SAYS_NO_SPACE, IN_MOUNT, "the disk behind the mount at {mount} is full: make room there" },
	{ SAYS_NO_SPACE, 0, "a tmpfs of the task or a disk of {host} is full: make room there" },

	{ "group or world access|are too open", 0,
	  "the program wants a file that only its user can read: give a secret or config uid=UID and mode=0400" },
	{ "is a directory|EISDIR", FOR_FILE,
	  "the mount at {file} is a directory: if a file belongs there, use a config, or bind a file that exists" },
	{ "unable to open database file", 0,
	  "SQLite needs a directory that exists and that it may write: compare its path with the service's mounts" },
	{ "\"root\" execution|not be run as root", 0,
	  "the program refuses to run as root: run it as the user who owns its files", "--user UID" },

	{ SAYS_DENIED, LACKS_RIGHTS | GIVEN_TO_OTHER,
	  "it runs as user {user}, but the {kind} {name} has the owner {owner} and the mode {mode}: give it to that "
	  "user",
	  .then = give_to_user },
	{ SAYS_DENIED, LACKS_RIGHTS | IN_VOLUME | NOT(GIVEN),
	  "it runs as user {user}, who may not do that in the volume {volume}: give that to the user (chown) on "
	  "{host}. If it is empty, also add volume-nocopy to its mount, or the next start gives it the owner of the "
	  "image's directory",
	  .then = show_volume },
	{ SAYS_DENIED, LACKS_RIGHTS | IN_BIND | NOT(GIVEN),
	  "it runs as user {user}, who may not do that in the bind mount at {mount}: if only this service uses those "
	  "files, give them to the user (chown) on {host}; otherwise give it their group" },
	{ SAYS_DENIED, LACKS_RIGHTS,
	  "it runs as user {user}, who may not do that: give that user the files (chown), or run it as another",
	  "--user UID" },
	{ SAYS_NO_CAPABILITY, LACKS_CAPABILITY | CANNOT_SET_USER,
	  "a program that starts as root and changes its user needs three capabilities: add them, or start it as that "
	  "user",
	  "--cap-add CHOWN --cap-add SETUID --cap-add SETGID", .also = "chown|setuid|setgid|setgroups",
	  .then = show_dropped },
	{ SAYS_NO_CAPABILITY, LACKS_CAPABILITY,
	  "the kernel refuses something that may need a capability: add the one that the program's manual names",
	  "--cap-add {capability}", .then = show_dropped },

	{ "not set|must be set|unset|required|missing|not defined|undefined|must specify|need to specify|KeyError|"
	  "unbound|is empty",
	  LACKS_VARIABLE, "the log names the variable {variable}: set it{has}", "--env-add {variable}=VALUE" },

	{ SAYS_NO_FILE, ABSENT | SIMILAR_SECRET,
	  "it reads {path}: if it means {similar_secret}, correct the path or the secret's target; otherwise create "
	  "the secret and add it",
	  .then = show_secrets },
	{ SAYS_NO_FILE, ABSENT | SECRET, "it reads a secret that the service does not have: add it",
	  .then = add_secret },
	{ SAYS_NO_FILE, ABSENT | IN_MOUNT,
	  "it misses {path} in the mount at {mount}: correct the path, or put the file there on {host}" },
	{ SAYS_NO_FILE, ABSENT | NO_PARENT,
	  "it cannot create {path} without the directory {parent}: correct the path, or create that in the image or by "
	  "a mount" },
	{ SAYS_NO_FILE, ABSENT | OF_KERNEL, OF_NODE },
	{ SAYS_NO_FILE, ABSENT, OF_NODE, .also = ".sock|socket" },
	{ SAYS_NO_FILE, ABSENT,
	  "it misses the directory {path}: correct the path, or create it in the image or by a mount",
	  .also = "directory \"|directory '|directory /|mkdir|chdir|scandir" },
	{ SAYS_NO_FILE, ABSENT,
	  "it misses {path}: correct the path. If it only reads that file, bring it by a config or a mount; if it "
	  "writes it, create its directory",
	  "--config-add source=CONFIG,target={path}" },

	{ "refused", 0,
	  "it calls localhost, which in a task is the task itself: call the other service by its name, on a shared "
	  "network",
	  "--env-add VARIABLE=SERVICE", .also = "127.0.0.1|localhost|::1" },
	{ ": not found|command not found", 0, "the command names a program that the image does not have: correct it",
	  "--args 'PROGRAM ARGUMENTS'" },
	{ "emerg]|error|invalid|unexpected", GIVEN,
	  "{path} is the {kind} {name}: if its content is wrong, create a corrected {kind} and put it in that place",
	  .then = give_new },
	{ "unable to access jarfile", 0,
	  "Java finds no jar at that path: compare it with the image's files, the working directory and the mounts" },
	{ SAYS_BAD_OPTION "|usage:|syntax error:", 0, "the program does not accept its arguments: correct them",
	  "--args 'PROGRAM ARGUMENTS'" },
};

/* ---- applying it ---- */

/* Returns the first n bytes of the text, with each {name} replaced by that word of the clue. */
static const char *expand(struct clue *c, const char *text, size_t n)
{
	const char *open = memchr(text, '{', n);
	if (!open)
		return why_text(c->q, "%.*s", (int)n, text);

	const char *close = strchr(open, '}');
	const char *name = why_text(c->q, "%.*s", (int)(close - open - 1), open + 1);
	const char *value = smap_get(&c->words, name) ?: "";
	const char *rest = expand(c, close + 1, n - (size_t)(close + 1 - text));
	return why_text(c->q, "%.*s%s%s", (int)(open - text), text, value, rest);
}

/* An argument with a word of the clue is quoted for the shell. */
static void add_flags(struct clue *c, struct finding *f, const char *flags)
{
	CLEAN_BUF struct buf b = { 0 };

	while (*flags) {
		size_t n = strcspn(flags, " ");
		const char *arg = expand(c, flags, n);
		buf_printf(&b, " %s", memchr(flags, '{', n) ? why_quote(c->q, arg) : arg);
		flags += n;
		flags += strspn(flags, " ");
	}

	why_update(c->q, f, "%s", buf_str(&b) + 1);
}

static bool passes_checks(const struct guess *g, const struct clue *c)
{
	uint32_t required = (uint32_t)g->checks;
	uint32_t forbidden = (uint32_t)(g->checks >> NOT_SHIFT);
	return (c->passed & required) == required && !(c->passed & forbidden);
}

static void advise(const struct guess *g, struct clue *c, struct finding *f)
{
	if (g->mend)
		finding_mend(f, "%s", expand(c, g->mend, strlen(g->mend)));
	if (g->flags)
		add_flags(c, f, g->flags);
	if (g->then)
		g->then(c, f);
}

/* Sets the row's remedy and returns true if the row applies to the line. */
static bool apply(const struct guess *g, struct inquiry *q, struct finding *f, const struct md_task *t,
                  const char *line)
{
	if (g->also && !text_has_any(line, g->also))
		return false;

	struct clue c = { .q = q, .t = t, .line = line };
	clue_examine(&c);
	bool applies = passes_checks(g, &c);
	if (applies)
		advise(g, &c, f);
	smap_clear(&c.words);

	if (applies && g->like)
		return why_guess_as(q, f, t, line, g->like);
	return applies;
}

bool why_guess_as(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line, const char *says)
{
	for (const struct guess *g = guesses; g < guesses + ARRAY_SIZE(guesses); g++)
		if (streq(g->says, says) && apply(g, q, f, t, line))
			return true;
	return false;
}

/* The program has gone on after a warning, and after a line that stands well above its last error. */
static bool is_aside(const struct why_task *facts, const char *line)
{
	if (!facts->log.n)
		return false;

	if (facts->errors.n) {
		const struct why_error *last = &facts->errors.v[facts->errors.n - 1];
		for (size_t i = 0; i + last->lines + WHY_LOG_SHOWN < facts->log.n; i++)
			if (facts->log.v[i] == line)
				return true;
	}

	if (streq(line, facts->log.v[facts->log.n - 1]))
		return false;
	return text_has_any(line, SAYS_ASIDE) && !text_has_any(line, "error|fatal");
}

bool why_guess(struct inquiry *q, struct finding *f, const struct md_task *t)
{
	if (!t->spec.container)
		return false;

	for (const struct guess *g = guesses; g < guesses + ARRAY_SIZE(guesses); g++) {
		const char *line = why_log_says(q, t, g->says);
		if (!line || is_aside(why_facts_of(q, t), line))
			continue;
		if (!apply(g, q, f, t, line))
			continue;

		why_show_log(q, f, t);
		finding_evidence(f, "log: %s", line);
		return true;
	}
	return false;
}
