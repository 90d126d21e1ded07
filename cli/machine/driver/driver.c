/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/driver/driver.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/pidfd.h>

#include "base/os/clock.h"
#include "base/core/id.h"
#include "base/os/io.h"
#include "cli/core/terminal.h"
#include "cli/core/api.h"
#include "cli/core/program.h"

#define ANSWER_MAX_BYTES (4u << 20)
#define LINE_MAX_BYTES 600
#define CALL_MINUTES 20

/* Descriptor 3 is a pipe whose other end only this process has. Its end kills the driver's group, also after SIGKILL. */
static const char supervised[] = "( (read -r _ <&3; kill -KILL 0) >/dev/null 2>&1 & ); exec \"$0\" \"$1\" 3<&-";

struct run {
	const struct driver *driver;
	struct buf *answer;
	struct buf line, last_line; /* of its standard error */
};

static char *find_program(const char *name)
{
	CLEAN_FREE char *own = program_own_dir();
	CLEAN_FREE char *path = xstrdup(getenv("PATH") ?: "/usr/local/bin:/usr/bin");
	CLEAN_STRS struct str_list dirs = { 0 };

	if (own) {
		strs_add(&dirs, own);
		strs_addf(&dirs, "%s/../libexec/mesh", own);
	}
	for (char *rest = path; rest;)
		strs_add(&dirs, strsep(&rest, ":"));
	for (size_t i = 0; i < dirs.n; i++) {
		CLEAN_FREE char *file = xasprintf("%s/mesh-machine-%s", dirs.v[i], name);
		if (!access(file, X_OK))
			return TAKE(file);
	}
	return NULL;
}

static void end_line(struct run *r)
{
	if (!r->line.len)
		return;
	buf_clear(&r->last_line);
	terminal_escape(&r->last_line, r->line.data, r->line.len, false);
	buf_clear(&r->line);
	if (r->driver->progress)
		r->driver->progress(r->driver->arg, buf_str(&r->last_line));
}

static void read_some(struct run *r, struct pollfd *from, bool is_answer)
{
	char part[4096];
	ssize_t n = read(from->fd, part, sizeof(part));

	if (n <= 0)
		from->fd = -1;
	else if (is_answer)
		buf_put(r->answer, part, (size_t)n);
	for (ssize_t i = 0; !is_answer && i < n; i++) {
		if (part[i] == '\n' || part[i] == '\r')
			end_line(r);
		else if (r->line.len < LINE_MAX_BYTES)
			buf_put(&r->line, part + i, 1);
	}
}

/* Reads until the driver has ended; a process that it leaves behind may keep the pipes open. */
static int collect(struct run *r, pid_t pid, int output, int errors, struct mesh_err *err)
{
	CLEAN_CLOSE int pidfd = pidfd_open(pid, 0);
	if (pidfd < 0)
		return mesh_fail(err, -errno, "cannot watch its process");

	struct pollfd fds[] = { { pidfd, POLLIN }, { output, POLLIN }, { errors, POLLIN } };
	int64_t end_ms = clock_mono_ms() + CALL_MINUTES * 60000, left_ms;

	while ((left_ms = end_ms - clock_mono_ms()) > 0) {
		if (poll(fds, ARRAY_SIZE(fds), (int)left_ms) <= 0)
			continue;
		if (!fds[1].revents && !fds[2].revents)
			return 0;
		read_some(r, &fds[fds[1].revents ? 1 : 2], fds[1].revents);
		if (r->answer->len > ANSWER_MAX_BYTES)
			return mesh_fail(err, MESH_E_PROTOCOL, "its answer is too long");
	}
	return mesh_fail(err, MESH_E_TIMEOUT, "no answer within %d minutes", CALL_MINUTES);
}

static void close_pipe(int (*ends)[2])
{
	for (int i = 0; i < 2; i++)
		if ((*ends)[i] >= 0)
			close((*ends)[i]);
}
#define CLEAN_PIPE __attribute__((cleanup(close_pipe)))

static int execute(struct run *r, const char *program, const char *verb, int input, struct mesh_err *err)
{
	CLEAN_PIPE int output[2] = { -1, -1 }, errors[2] = { -1, -1 }, alive[2] = { -1, -1 };
	const char *argv[] = { "/bin/sh", "-c", supervised, program, verb, NULL };

	if (pipe2(output, O_CLOEXEC) || pipe2(errors, O_CLOEXEC) || pipe2(alive, O_CLOEXEC))
		return mesh_fail(err, -errno, "pipe");

	const struct program shell = {
		.argv = argv,
		PROGRAM_FDS(input, output[1], errors[1], alive[0]),
		.close_other_fds = true,
		.own_session = true,
		.unblock_signals = true,
		.reset_signal = PROGRAM_ALL_SIGNALS,
	};
	pid_t pid = program_start(&shell, NULL);
	if (pid < 0)
		return mesh_fail(err, pid, "cannot run %s", program);

	int rc = collect(r, pid, output[0], errors[0], err);
	(void)kill(-pid, SIGKILL); /* the group exists until its leader is reaped */
	int status = program_wait(pid);
	end_line(r);
	if (rc || !status)
		return rc;
	rc = status == DRIVER_EXIT_REFUSED ? DRIVER_REFUSED : MESH_E_RUNTIME;
	if (!r->last_line.len || (status > 128 && status <= 128 + SIGSYS))
		return mesh_fail(err, rc, "%s ended with status %d", verb, status);
	return mesh_fail(err, rc, "%s", buf_str(&r->last_line));
}

static int call(const struct driver *d, const char *verb, json_t *request, struct buf *answer, struct mesh_err *err)
{
	CLEAN_FREE char *program = driver_name_valid(d->name) ? find_program(d->name) : NULL;
	struct run r = { d, answer };

	if (!program)
		return mesh_fail(err, DRIVER_REFUSED,
		                 "there is no program mesh-machine-%s beside meshctl or in $PATH; aws, hetzner and lab "
		                 "come with meshd",
		                 d->name);
	if (!driver_tag_valid(d->tag))
		return mesh_fail(err, DRIVER_REFUSED, "'%s' is no tag of a cluster: those have a-z and 0-9", d->tag);
	json_object_set_new(request, "Cluster", json_string(d->tag));
	json_object_set_new(request, "Options", d->options ? json_deep_copy(d->options) : json_object());
	CLEAN_FREE char *text = json_dumps(request, JSON_COMPACT);
	if (!text)
		return mesh_fail(err, DRIVER_REFUSED, "the request is not UTF-8");
	CLEAN_CLOSE int input = program_input(&(struct buf){ .data = (uint8_t *)text, .len = strlen(text) }, err);
	int rc = input < 0 ? input : execute(&r, program, verb, input, err);
	buf_fini(&r.line);
	buf_fini(&r.last_line);
	return rc;
}

static int finish(const struct driver *d, int rc, struct buf *answer, struct mesh_err *err)
{
	buf_fini(answer);
	return rc ? mesh_wrap(err, rc, "driver %s", d->name) : 0;
}

int driver_create(const struct driver *d, const struct driver_request *r, json_t **machine, struct mesh_err *err)
{
	JSON_CLEAN request = json_pack("{s:s,s:s,s:s,s:s}", "Name", r->name, "Pool", r->pool ?: "", "Token", r->token,
	                               "PublicKey", r->public_key ?: "");
	struct buf text = { 0 };

	if (r->id && *r->id)
		jset(request, "ID", json_string(r->id));
	int rc = call(d, "create", request, &text, err);

	return finish(d, rc ? rc : answer_parse_machine(&text, d->tag, machine, err), &text, err);
}

int driver_list(const struct driver *d, bool describe, json_t **answer, struct mesh_err *err)
{
	JSON_CLEAN request = describe ? json_pack("{s:b}", "Describe", true) : json_object();
	struct buf text = { 0 };
	int rc = call(d, "list", request, &text, err);

	return finish(d, rc ? rc : answer_parse_list(&text, d->tag, describe, answer, err), &text, err);
}

int driver_remove(const struct driver *d, const char *id, struct mesh_err *err)
{
	JSON_CLEAN request = json_pack("{s:s*}", "ID", id);
	struct buf text = { 0 };

	return finish(d, call(d, "remove", request, &text, err), &text, err);
}

int driver_options_parse(const struct str_list *words, json_t **out, struct mesh_err *err)
{
	JSON_CLEAN options = json_object();

	for (size_t i = 0; i < words->n; i++) {
		const char *word = words->v[i], *eq = strchr(word, '=');
		if (!eq || eq == word || json_object_setn_new(options, word, (size_t)(eq - word), json_string(eq + 1)))
			return mesh_fail(err, MESH_E_USAGE, "--driver-opt '%s': must be KEY=VALUE", word);
	}
	*out = json_incref(options);
	return 0;
}

const char *driver_tag(const json_t *swarm)
{
	return json_string_value(json_object_get(jo(swarm, "Spec.Labels"), LABEL_MACHINE_TAG)) ?: js(swarm, "ID");
}

void driver_token_make(char out[DRIVER_TOKEN_LEN + 1])
{
	struct mesh_rng rng;

	mesh_rng_seed_random(&rng);
	const uint64_t bits[] = { mesh_rng_next(&rng), mesh_rng_next(&rng) };
	hex_format(bits, sizeof(bits), out);
}
