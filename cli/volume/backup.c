/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The volume's node makes and unpacks the archive. This side moves bytes, and sees to it that no part passes for the whole. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <strings.h>
#include <sys/stat.h>

#include "base/io.h"
#include "base/terminal.h"
#include "cli/core/api.h"
#include "cli/core/units.h"
#include "cli/volume/commands.h"

#define TAR_END_BYTES 1024 /* the zeros that end an archive */

/* ---- progress: on a terminal, a few times a second ---- */

static double total_bytes; /* 0: not known */

static void clear_line(void)
{
	terminal_control(stderr, isatty(2) ? "\r\033[K" : "");
}

static void show(const char *verb, size_t bytes)
{
	static int64_t shown;
	char size[32], total[32];
	int64_t now = clock_mono_ns();

	if (!isatty(2) || now - shown < NS_PER_SEC / 5)
		return;
	shown = now;
	format_size((double)bytes, 4, size, sizeof(size));
	format_size(total_bytes, 4, total, sizeof(total));
	clear_line();
	fprintf(stderr, "%s %s", verb, size);
	if (total_bytes >= (double)bytes)
		fprintf(stderr, " of %s", total);
}

static const char *header(const struct str_map *headers, const char *key)
{
	for (size_t i = 0; i < headers->n; i++)
		if (!strcasecmp(headers->v[i].key, key))
			return headers->v[i].value;
	return "";
}

static char *url_of(const struct cli *c, const char *verb, const char *query)
{
	CLEAN_FREE char *name = url_dup(c->args[0]);
	CLEAN_FREE char *node = url_dup(flag_str(c, "node"));

	return xasprintf("/_mesh/volumes/%s/%s?node=%s&%s", name, verb, node, query);
}

/* ---- backup ---- */

struct output {
	int fd;
	const char *name; /* for messages */
	char *path;       /* the file that part becomes; NULL: the bytes go to a pipe or device */
	size_t bytes;
};
static char *part; /* the file that is being written; NULL: none */

static void on_signal(int sig)
{
	(void)unlink(part);
	(void)signal(sig, SIG_DFL);
	(void)raise(sig);
}

/* A regular file gets its name when it is whole, so an earlier backup stays until then. */
static int output_open(struct output *o, const char *path, struct mesh_err *err)
{
	static const int signals[] = { SIGINT, SIGTERM, SIGHUP };
	struct stat st;

	*o = (struct output){ .fd = -1, .name = path };
	if (!strcmp(path, "-")) {
		o->name = "standard output";
		if (isatty(1))
			return mesh_fail(err, MESH_E_INVALID,
			                 "a backup is not for a terminal: redirect it, or name a file");
		o->fd = dup(1);
	} else if (!stat(path, &st) && !S_ISREG(st.st_mode)) {
		o->fd = open(path, O_WRONLY | O_CLOEXEC);
	} else {
		o->path = realpath(path, NULL);
		o->path = o->path ? o->path : xstrdup(path);
		part = xasprintf("%s.part-XXXXXX", o->path);
		o->fd = mkostemp(part, O_CLOEXEC);
		for (size_t i = 0; i < ARRAY_SIZE(signals) && o->fd >= 0; i++)
			if (signal(signals[i], on_signal) == SIG_IGN)
				(void)signal(signals[i], SIG_IGN);
	}
	return o->fd < 0 ? mesh_fail(err, -errno, "open %s", path) : 0;
}

static int output_commit(const struct output *o, struct mesh_err *err)
{
	if (fsync(o->fd) && errno != EINVAL && errno != EROFS) /* a pipe cannot be synced */
		return mesh_fail(err, -errno, "writing %s", o->name);
	if (!o->path)
		return 0;
	CLEAN_FREE char *copy = xstrdup(o->path);
	CLEAN_CLOSE int dir = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (rename(part, o->path) || (dir >= 0 && fsync(dir) && errno != EINVAL))
		return mesh_fail(err, -errno, "writing %s", o->name);
	return 0;
}

/* tar takes an archive that ends between two entries for a whole one, but not one that goes on with text. */
static void output_spoil(const struct output *o)
{
	static const char text[] = "\nThis backup has failed, and is incomplete.\n";

	if (o->path)
		(void)unlink(part);
	for (int i = 0; !o->path && i < 50; i++)
		if (write_all(o->fd, text, sizeof(text) - 1))
			return;
}

/* The end of the archive is written only when the daemon has said that all was well. */
static int receive(struct cli *c, struct output *o, struct mesh_err *err)
{
	struct buf b = { 0 };
	int rc = 0;

	for (int more = 1; !rc && more > 0;) {
		more = http_read(c->http, &b, err);
		size_t n = !more ? b.len : b.len > TAR_END_BYTES ? b.len - TAR_END_BYTES : 0;
		if (more < 0)
			rc = mesh_wrap(err, more, "the backup of volume %s was broken off%s (the node's log says why)",
			               c->args[0], flag_bool(c, "no-snapshot") ? ", perhaps after --max-freeze" : "");
		else if ((rc = write_all(o->fd, b.data, n)))
			(void)mesh_fail(err, rc, "writing %s", o->name);
		buf_consume(&b, n);
		show("Received", o->bytes += n);
	}
	buf_fini(&b);
	return rc;
}

static void print_saved(const struct cli *c, const struct output *o, const struct str_map *headers)
{
	char size[32];
	int tasks = atoi(header(headers, "X-Mesh-Frozen-Tasks")), ms = atoi(header(headers, "X-Mesh-Frozen-Ms"));

	format_size((double)o->bytes, 4, size, sizeof(size));
	fprintf(stderr, "Volume %s of node %s saved to %s (%s).", c->args[0], header(headers, "X-Mesh-Node"), o->name,
	        size);
	if (tasks && ms)
		fprintf(stderr, " %d %s frozen for %d ms.", tasks, tasks == 1 ? "task was" : "tasks were", ms);
	fputc('\n', stderr);
}

static int run_backup(struct cli *c, struct mesh_err *err)
{
	CLEAN_FREE char *query = xasprintf("noSnapshot=%d&maxFreeze=%lld", flag_bool(c, "no-snapshot"),
	                                   (long long)((flag_int(c, "max-freeze") + NS_PER_SEC - 1) / NS_PER_SEC));
	CLEAN_FREE char *url = url_of(c, "backup", query);
	struct str_map headers = { 0 };
	struct http_request req = { .method = "GET", .path = url, .answer = &headers };
	struct output o;
	int rc = output_open(&o, c->args[1], err);

	if (!rc && isatty(2))
		fprintf(stderr, "Taking a snapshot of %s...", c->args[0]);
	if (!rc)
		rc = api_stream(c, &req, err);
	total_bytes = atof(header(&headers, "X-Mesh-Bytes"));
	if (!rc)
		rc = receive(c, &o, err);
	if (!rc)
		rc = output_commit(&o, err);
	clear_line();
	if (!rc)
		print_saved(c, &o, &headers);
	else if (o.fd >= 0)
		output_spoil(&o);
	if (o.fd >= 0)
		close(o.fd);
	http_free(TAKE(c->http)); /* it points to headers */
	smap_clear(&headers);
	free(o.path);
	return rc;
}

/* ---- restore ---- */

static void on_sent(size_t bytes)
{
	show("Sent", bytes);
}

static void print_restored(const struct cli *c, const json_t *answer, const struct str_map *headers)
{
	char size[32];

	format_size((double)ji(answer, "Size"), 4, size, sizeof(size));
	printf("Volume %s restored on node %s (%s).\n", c->args[0], js(answer, "Node"), size);
	if (*header(headers, "X-Mesh-Warning"))
		fprintf(stderr, "WARNING: %s\n", header(headers, "X-Mesh-Warning"));
	if (*header(headers, "X-Mesh-Other-Copy-In-Use"))
		printf("Its services are bound to another node's copy. To use this one: meshctl volume use %s %s\n",
		       c->args[0], js(answer, "Node"));
}

static int run_restore(struct cli *c, struct mesh_err *err)
{
	const char *path = c->args[1];
	/* A descriptor of 0 means "no body" to the client: give it another number. */
	CLEAN_CLOSE int in = strcmp(path, "-") ? open(path, O_RDONLY | O_CLOEXEC) : fcntl(0, F_DUPFD_CLOEXEC, 3);
	struct stat st;

	if (in < 0 || fstat(in, &st))
		return mesh_fail(err, -errno, "open %s", path);
	if (S_ISDIR(st.st_mode) || isatty(in))
		return mesh_fail(err, MESH_E_INVALID, "%s is %s, not a tar archive",
		                 strcmp(path, "-") ? path : "the input",
		                 S_ISDIR(st.st_mode) ? "a directory" : "a terminal");
	total_bytes = S_ISREG(st.st_mode) ? (double)st.st_size : 0;
	CLEAN_FREE char *url = url_of(c, "restore", flag_bool(c, "force") ? "force=1" : "force=0");
	CLEAN_FREE char *dry = xasprintf("%s&dryRun=1", url);
	JSON_CLEAN answer = NULL;
	struct str_map headers = { 0 };
	struct http_request req = { .method = "PUT",
		                    .path = url,
		                    .type = "application/x-tar",
		                    .body_fd = in,
		                    .sent = on_sent,
		                    .answer = &headers };
	/* A refusal of the real request would be read only after the whole archive was sent. */
	int rc = api_call(c, &(struct http_request){ .method = "PUT", .path = dry, .body = "" }, NULL, err);

	if (!rc)
		rc = api_call(c, &req, &answer, err);
	clear_line();
	if (!rc)
		print_restored(c, answer, &headers);
	http_free(TAKE(c->http)); /* it points to headers */
	smap_clear(&headers);
	return rc;
}

static const struct flag backup_flags[] = {
	{ "max-freeze", 0, F_DURATION, NULL, "1m", "Thaw the tasks and fail if they were frozen for this long" },
	{ "no-snapshot", 0, F_BOOL, NULL, NULL,
	  "Take no room on the node's disk, and keep the tasks frozen until the end" },
	{ "node", 0, F_STR, "node", NULL, "Node whose copy is saved; without it, the copy in use", "node" },
};
static const struct flag restore_flags[] = {
	{ "force", 'f', F_BOOL, NULL, NULL, "Replace the files that the volume has" },
	{ "node", 0, F_STR, "node", NULL, "Node to restore on; without it, that of the copy in use, or this one",
	  "node" },
};

const struct command sub_volume_backup = {
	.name = "backup",
	.usage = "VOLUME FILE|-",
	.summary = "Save a volume of any node as a tar archive",
	.more = "The archive has the files of one moment, as after a power cut. For that, the tasks that write the\n"
		"volume are frozen briefly. The node needs room for a second copy of the volume meanwhile.",
	FLAGS(backup_flags),
	.run = run_backup,
	.min = 2,
	.max = 2,
	.comp = "volume",
	.example = "  meshctl volume backup shop_db db.tar\n  meshctl volume backup shop_db - | zstd >db.tar.zst",
};
const struct command sub_volume_restore = {
	.name = "restore",
	.usage = "VOLUME FILE|-",
	.summary = "Fill a volume of any node from a tar archive",
	.more = "The archive may be compressed. No container may run with the volume. It keeps its old files until "
		"all\n"
		"new ones are on the disk. A missing volume is created.",
	FLAGS(restore_flags),
	.run = run_restore,
	.min = 2,
	.max = 2,
	.comp = "volume",
	.example = "  meshctl volume restore --force shop_db db.tar",
};
