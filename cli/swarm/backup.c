/* SPDX-License-Identifier: GPL-2.0-or-later */
/* swarm backup and restore: the daemon seals and opens, this side moves bytes and asks for the passphrase. */
#include "cli/swarm/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

#include "base/text/base64.h"
#include "base/core/buf.h"
#include "base/os/io.h"
#include "cli/core/terminal.h"
#include "base/text/text.h"
#include "cli/core/api.h"
#include "cli/core/show.h"
#include "cli/core/units.h"
#include "cli/swarm/restored_access.h"

#define PASSPHRASE_MAX 1024

/* ---- the passphrase ---- */

/* A line of the terminal that is not shown. */
static int ask(const char *question, char out[PASSPHRASE_MAX], struct mesh_err *err)
{
	struct termios was, quiet;
	CLEAN_CLOSE int tty = open("/dev/tty", O_RDWR | O_CLOEXEC);

	if (tty < 0 || tcgetattr(tty, &was))
		return mesh_fail(err, MESH_E_INVALID,
		                 "a passphrase is needed: there is no terminal, so give --passphrase-file");
	quiet = was;
	quiet.c_lflag &= ~(tcflag_t)ECHO;
	(void)tcsetattr(tty, TCSAFLUSH, &quiet); /* before the question: this discards what was typed */
	(void)!write(tty, question, strlen(question));
	ssize_t n = read(tty, out, PASSPHRASE_MAX - 1);
	(void)tcsetattr(tty, TCSAFLUSH, &was);
	(void)!write(tty, "\n", 1);
	out[n > 0 ? n : 0] = 0;
	out[strcspn(out, "\r\n")] = 0;
	return *out ? 0 : mesh_fail(err, MESH_E_INVALID, "the passphrase is empty");
}

static void first_line(const uint8_t *p, size_t n, char out[PASSPHRASE_MAX])
{
	n = n < PASSPHRASE_MAX ? n : PASSPHRASE_MAX - 1;
	memcpy(out, p ? p : (const uint8_t *)"", n);
	out[n] = 0;
	out[strcspn(out, "\r\n")] = 0;
}

/* out is what one would type. verbatim has the file's bytes, with a byte order mark or in UTF-16. */
static int read_file(const char *path, char out[PASSPHRASE_MAX], char verbatim[PASSPHRASE_MAX], struct mesh_err *err)
{
	struct bytes b = { 0 };
	struct buf text = { 0 };
	int rc = read_input(path, PASSPHRASE_MAX - 1, &b, err);

	if (rc)
		return rc;
	first_line(b.p, b.n, verbatim);
	buf_put(&text, b.p, b.n);
	if (text_plain_bytes(&text, path, NULL) == 0)
		first_line(text.data, text.len, out);
	else
		first_line(b.p, b.n, out); /* random bytes are no text, but a passphrase */
	if (b.p)
		mesh_wipe(b.p, b.n);
	if (text.data)
		mesh_wipe(text.data, text.cap);
	free(b.p);
	buf_fini(&text);
	return *out ? 0
	            : mesh_fail(err, MESH_E_INVALID, "%s: its first line is empty, and that is the passphrase", path);
}

static char *header_of(const char *text)
{
	CLEAN_FREE char *coded = base64_dup(text, strlen(text), true);
	char *header = xasprintf("X-Mesh-Passphrase: %s\r\n", coded);

	mesh_wipe(coded, strlen(coded));
	return header;
}

/*
 * The request's header with it; the caller wipes and frees. earlier gets the header that version 0.1.0 made of the same
 * file, if that is another. earlier NULL: the passphrase is new, and a terminal is asked twice.
 */
static int passphrase(struct cli *c, char **header, char **earlier, struct mesh_err *err)
{
	char text[PASSPHRASE_MAX], again[PASSPHRASE_MAX], verbatim[PASSPHRASE_MAX] = "";
	int rc = flag_given(c, "passphrase-file") ? read_file(flag_str(c, "passphrase-file"), text, verbatim, err)
	                                          : ask("Passphrase of the backup: ", text, err);

	if (!rc && !earlier && !flag_given(c, "passphrase-file")) {
		rc = ask("Once more: ", again, err);
		if (!rc && strcmp(text, again))
			rc = mesh_fail(err, MESH_E_INVALID, "the two passphrases differ");
		mesh_wipe(again, sizeof(again));
	}
	if (!rc)
		*header = header_of(text);
	if (!rc && earlier && *verbatim && strcmp(verbatim, text))
		*earlier = header_of(verbatim);
	mesh_wipe(verbatim, sizeof(verbatim));
	mesh_wipe(text, sizeof(text));
	return rc;
}

static void drop(char *header)
{
	if (header)
		mesh_wipe(header, strlen(header));
	free(header);
}

/* ---- progress: on a terminal, a few times a second ---- */

static void show(const char *verb, size_t bytes, bool last)
{
	static int64_t shown;
	char size[32];
	int64_t now = clock_wall_ns();

	if (!isatty(2) || (!last && now - shown < NS_PER_SEC / 5))
		return;
	shown = now;
	format_size((double)bytes, 4, size, sizeof(size));
	terminal_control(stderr, "\r");
	fprintf(stderr, "%s %s%s", verb, size, last ? "\n" : "   ");
}

static void on_sent(size_t bytes)
{
	show("Sent", bytes, false);
}

/* ---- backup ---- */

/* The daemon's answer to fd, as it comes. */
static int save(struct cli *c, const char *header, int fd, const char *name, size_t *total, struct mesh_err *err)
{
	struct http_request req = { .method = "GET", .path = "/_mesh/swarm/backup", .headers = header };
	struct buf b = { 0 };
	int rc = api_stream(c, &req, err), more = 1;

	while (!rc && more > 0) {
		buf_clear(&b);
		more = http_read(c->http, &b, err);
		if (more < 0)
			rc = mesh_wrap(err, more, "the backup did not come whole");
		else if ((rc = write_all(fd, b.data, b.len)) < 0)
			(void)mesh_fail(err, rc, "writing %s", name);
		*total += b.len;
		show("Received", *total, false);
	}
	buf_fini(&b);
	return rc;
}

static int run_backup(struct cli *c, struct mesh_err *err)
{
	const char *path = c->args[0];
	bool out = !strcmp(path, "-");
	CLEAN_FREE char *part = xasprintf("%s.part", path);
	char *header = NULL;
	size_t total = 0;

	if (out && isatty(1))
		return mesh_fail(err, MESH_E_INVALID, "a backup is not for a terminal: redirect it, or name a file");
	int rc = passphrase(c, &header, NULL, err);
	if (rc)
		return rc;
	/* A file of that name is always a whole backup. */
	CLEAN_CLOSE int own = out ? -1 : open(part, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (!out && own < 0)
		rc = mesh_fail(err, -errno, "open %s", part);
	if (!rc)
		rc = save(c, header, out ? 1 : own, out ? "standard output" : part, &total, err);
	drop(header);
	if (!rc && !out && (fsync(own) || rename(part, path)))
		rc = mesh_fail(err, -errno, "writing %s", path);
	if (rc && own >= 0)
		(void)unlink(part);
	if (!rc) {
		char size[32];
		format_size((double)total, 4, size, sizeof(size));
		terminal_control(stderr, isatty(2) ? "\r" : "");
		fprintf(stderr, "Swarm saved to %s (%s).\n", out ? "standard output" : path, size);
	}
	return rc;
}

/* ---- restore ---- */

static void print_next(struct cli *c, const char *node)
{
	struct mesh_err err = { 0 };
	JSON_CLEAN n = NULL;
	JSON_CLEAN swarm = NULL;

	printf("Swarm restored: current node (%s) is now its only manager.\n", node);
	if (api_get(c, &n, &err, "/nodes/%s", node) || api_get(c, &swarm, &err, "/swarm"))
		return;
	printf("\nNodes that knew a manager at %s come back by themselves. On each of the others, run:\n\n"
	       "    meshctl swarm leave --force\n    meshctl swarm join --token %s %s\n\n",
	       js(n, "ManagerStatus.Addr"), js(swarm, "JoinTokens.Worker"), js(n, "ManagerStatus.Addr"));
}

static int run_restore(struct cli *c, struct mesh_err *err)
{
	const char *path = c->args[0];
	/* A descriptor of 0 means "no body" to the client: give it another number. */
	CLEAN_CLOSE int in = strcmp(path, "-") ? open(path, O_RDONLY | O_CLOEXEC) : fcntl(0, F_DUPFD_CLOEXEC, 3);
	CLEAN_FREE char *advertise = url_dup(flag_str(c, "advertise-addr"));
	CLEAN_FREE char *listen = url_dup(flag_str(c, "listen-addr"));
	CLEAN_FREE char *data = url_dup(flag_str(c, "data-path-addr"));
	CLEAN_FREE char *url = xasprintf("/_mesh/swarm/restore?advertiseAddr=%s&listenAddr=%s&dataPathAddr=%s",
	                                 advertise, listen, data);
	JSON_CLEAN answer = NULL;
	char *header = NULL, *earlier = NULL;

	if (in < 0)
		return mesh_fail(err, -errno, "open %s", path);
	int rc = passphrase(c, &header, &earlier, err);
	if (rc)
		return rc;
	struct http_request req = { .method = "POST",
		                    .path = url,
		                    .type = "application/octet-stream",
		                    .headers = header,
		                    .body_fd = in,
		                    .sent = on_sent };
	struct http_request second = req;
	off_t start = lseek(in, 0, SEEK_CUR);
	rc = api_call(c, &req, &answer, err);
	if (rc && earlier && start < 0) {
		rc = mesh_wrap(err, rc,
		               "if version 0.1.0 made the backup with this passphrase file, give the backup as a file, "
		               "not through a pipe");
	} else if (rc && earlier && lseek(in, start, SEEK_SET) == start) {
		second.headers = earlier;
		http_free(TAKE(c->http));
		rc = api_call(c, &second, &answer, NULL) ? rc : 0;
	}
	drop(earlier);
	drop(header);
	if (rc)
		return rc;

	print_next(c, js(answer, "NodeID"));
	return restored_access_print(c, err);
}

#define PASSPHRASE_FLAG                                                                                                \
	{ "passphrase-file",                                                                                           \
	  0,                                                                                                           \
	  F_STR,                                                                                                       \
	  NULL,                                                                                                        \
	  NULL,                                                                                                        \
	  "File whose first line is the passphrase; without it, the terminal is asked" }

static const struct flag backup_flags[] = { PASSPHRASE_FLAG };

static const struct flag restore_flags[] = {
	{ "advertise-addr", 0, F_STR, NULL, NULL, "Advertised address (format: \"<ip|interface>[:port]\")" },
	{ "data-path-addr", 0, F_STR, NULL, NULL,
	  "Address or interface to use for data path traffic (format: \"<ip|interface>\")" },
	{ "listen-addr", 0, F_STR, "node-addr", "0.0.0.0:2377", "Listen address (format: \"<ip|interface>[:port]\")" },
	PASSPHRASE_FLAG,
};

const struct command sub_swarm_backup = {
	.name = "backup",
	.usage = "FILE|-",
	.summary = "Save the swarm, its keys and secrets to a file, sealed with a passphrase",
	FLAGS(backup_flags),
	.run = run_backup,
	.min = 1,
	.max = 1,
	.example = "  meshctl swarm backup --passphrase-file pass swarm.backup",
};
const struct command sub_swarm_restore = {
	.name = "restore",
	.usage = "FILE|-",
	.summary = "Make a saved swarm live again, with this node as its manager",
	FLAGS(restore_flags),
	.run = run_restore,
	.min = 1,
	.max = 1,
	.example = "  meshctl swarm restore --advertise-addr 192.0.2.1 swarm.backup",
};
