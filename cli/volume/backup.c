/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The volume's node makes and unpacks the archive. This side moves bytes, and sees to it that no part passes for the whole. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <sys/stat.h>

#include "base/os/io.h"
#include "base/spec/folders.h"
#include "cli/core/terminal.h"
#include "cli/core/api.h"
#include "cli/core/units.h"
#include "cli/volume/commands.h"
#include "cli/volume/on_node.h"
#include "cli/volume/snapshot.h"
#include "cli/volume/stack_parts.h"
#include "cli/volume/successor.h"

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

/* The end of the archive is written only after the last part, when the daemon has said that all was well. */
static int receive(const struct cli *c, const struct part *p, bool last, struct output *o, struct mesh_err *err)
{
	struct buf b = { 0 };
	int rc = 0;

	for (int more = 1; !rc && more > 0;) {
		more = http_read(p->http, &b, err);
		size_t n = !more && last ? b.len : b.len > TAR_END_BYTES ? b.len - TAR_END_BYTES : 0;
		if (more < 0)
			rc = mesh_wrap(err, more, "the backup of volume %s was broken off%s (the node's log says why)",
			               p->volume, flag_bool(c, "no-snapshot") ? ", perhaps after --max-freeze" : "");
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
	int tasks = atoi(header_get(headers, "X-Mesh-Frozen-Tasks")),
	    ms = atoi(header_get(headers, "X-Mesh-Frozen-Ms"));

	format_size((double)o->bytes, 4, size, sizeof(size));
	fprintf(stderr, "Volume %s of node %s saved to %s (%s).", c->args[0], header_get(headers, "X-Mesh-Node"),
	        o->name, size);
	if (tasks && ms)
		fprintf(stderr, " %d %s frozen for %d ms.", tasks, tasks == 1 ? "task was" : "tasks were", ms);
	fputc('\n', stderr);
}

static void print_stack_saved(const struct cli *c, const struct output *o, const struct parts *parts, int64_t frozen_ms)
{
	char size[32];

	LIST_EACH(parts, const struct part, p)
		fprintf(stderr, "Volume %s of node %s\n", p->path && *p->path ? p->path : p->volume,
		        header_get(&p->headers, "X-Mesh-Node"));
	format_size((double)o->bytes, 4, size, sizeof(size));
	fprintf(stderr, "Stack %s saved to %s (%s).", flag_str(c, "stack"), o->name, size);
	if (frozen_ms)
		fprintf(stderr, " Its tasks were frozen for %lld ms.", (long long)frozen_ms);
	fputc('\n', stderr);
}

/* An archive that lacks data must not take the place of a whole one. */
static int output_set_aside(struct output *o, struct mesh_err *err)
{
	if (!o->path)
		return mesh_fail(err, MESH_E_CLOSED,
		                 "the backup would be incomplete: name a file to save the other volumes");
	CLEAN_FREE char *whole = o->path;
	o->name = o->path = xasprintf("%s.incomplete", whole);
	return 0;
}

/* Returns 1 if the backup is incomplete. */
static int save(struct cli *c, struct output *o, struct mesh_err *err)
{
	const char *stack = flag_str(c, "stack");
	CLEAN_PARTS struct parts parts = { 0 };
	int64_t frozen_ms = 0;
	size_t unreachable = 0;

	if (!*stack)
		parts_add(&parts, c->args[0], flag_str(c, "node"), "");
	else if (parts_of_stack(c, stack, &parts, &unreachable, err) || (unreachable && output_set_aside(o, err)))
		return err->code;
	if (isatty(2))
		fprintf(stderr, "Taking a snapshot of %s...", *stack ? stack : c->args[0]);
	const struct snapshot_options how = { flag_int(c, "max-freeze"), flag_bool(c, "no-snapshot") };
	int rc = *stack ? snapshot_together(c, &parts, &how, &frozen_ms, err) : snapshot_one(c, parts.v, &how, err);
	LIST_EACH(&parts, const struct part, p)
		total_bytes += atof(header_get(&p->headers, "X-Mesh-Bytes"));
	for (size_t i = 0; i < parts.n && !rc; i++)
		rc = receive(c, &parts.v[i], i + 1 == parts.n, o, err);
	clear_line();
	if (rc || output_commit(o, err))
		return err->code;
	if (*stack)
		print_stack_saved(c, o, &parts, frozen_ms);
	else
		print_saved(c, o, &parts.v->headers);
	if (unreachable)
		fprintf(stderr, "The backup lacks %zu volume%s with data, so it does not replace an earlier one.\n",
		        unreachable, unreachable > 1 ? "s" : "");
	return unreachable > 0;
}

static int run_backup(struct cli *c, struct mesh_err *err)
{
	bool stack = *flag_str(c, "stack");
	struct output o;

	if (c->nargs != (stack ? 1 : 2))
		return mesh_fail(err, MESH_E_USAGE, "name a volume and a file, or --stack STACK and a file");
	if (stack && (*flag_str(c, "node") || flag_bool(c, "no-snapshot")))
		return mesh_fail(err, MESH_E_USAGE, "--node and --no-snapshot are for one volume, not for --stack");
	int rc = output_open(&o, c->args[c->nargs - 1], err);
	if (!rc && (rc = save(c, &o, err)) < 0)
		output_spoil(&o);
	if (o.fd >= 0)
		close(o.fd);
	free(o.path);
	return stack ? rc : volume_error_by_path(rc, c->args[0], err);
}

/* ---- restore ---- */

static void on_sent(size_t bytes)
{
	show("Sent", bytes);
}

static void print_restored(const struct part *p, const json_t *answer)
{
	const struct str_map *headers = &p->headers;
	const char *top = json_string_value(json_array_get(jo(answer, "Folders"), 0));
	char size[32];

	format_size((double)ji(answer, "Size"), 4, size, sizeof(size));
	printf("Volume %s restored on node %s (%s).\n", p->volume, js(answer, "Node"), size);
	if (*header_get(headers, "X-Mesh-Warning"))
		fprintf(stderr, "WARNING: %s\n", header_get(headers, "X-Mesh-Warning"));
	if (*header_get(headers, "X-Mesh-Other-Copy-In-Use"))
		printf("Its services are bound to another node's copy. To use this one: meshctl volume use %s %s\n",
		       p->volume, js(answer, "Node"));
	if (top && !*p->folder)
		fprintf(stderr,
		        "The archive has a top folder %s, and now the volume has it too. To restore only what is in "
		        "it: --force --folder %s\n",
		        top, top);
}

/* req: its path and where its answer's headers go. in -1: no archive is sent. */
static int put(struct cli *c, struct http_request req, int in, json_t **answer, struct mesh_err *err)
{
	req.method = "PUT";
	req.type = "application/x-tar";
	req.body = in < 0 ? "" : NULL;
	req.body_fd = in < 0 ? 0 : in;
	req.sent = on_sent;
	if (flag_bool(c, "all") && in >= 0 && lseek(in, 0, SEEK_SET))
		return mesh_fail(err, MESH_E_INVALID, "--all reads the archive several times, so it needs a file");
	int rc = api_call(c, &req, answer, err);
	clear_line();
	http_free(TAKE(c->http)); /* it points to the headers */
	return rc;
}

/* Returns the path of a folder for a URL, or "". An archive has only the name of its volume, so the services are asked. */
static char *path_of_folder(struct cli *c, const char *word)
{
	JSON_CLEAN services = NULL;

	if (*word == '/')
		return url_dup(word);
	if (!folder_is_name(word) || api_get(c, &services, NULL, "/services"))
		return xstrdup("");

	EACH(service, services)
		EACH(m, jo(service, "Spec.TaskTemplate.ContainerSpec.Mounts")) {
			CLEAN_FREE char *name = folder_name_or_word(js(m, "Source"));
			if (streq(name, word))
				return url_dup(js(m, "Source"));
		}
	return xstrdup("");
}

static bool is_single_file(struct cli *c, const char *word)
{
	JSON_CLEAN copies = volume_copies(c, word);

	EACH(copy, copies)
		if (jb(copy, "File"))
			return true;
	return false;
}

/* in -1: only asks whether it could begin. */
static int restore_part(struct cli *c, struct part *p, int in, struct mesh_err *err)
{
	CLEAN_FREE char *path = path_of_folder(c, p->volume);
	CLEAN_FREE char *query =
		xasprintf("force=%d&dryRun=%d%s%s%s", flag_bool(c, "force"), in < 0,
	                  *path && is_single_file(c, p->volume) ? "&file=1" : "", *path ? "&path=" : "", path);
	CLEAN_FREE char *url = part_url(p, "restore", query);
	JSON_CLEAN answer = NULL;

	smap_clear(&p->headers);
	if (put(c, (struct http_request){ .path = url, .answer = &p->headers }, in, &answer, err))
		return err->code;
	if (in >= 0)
		print_restored(p, answer);
	return 0;
}

static bool has_part(const struct parts *parts, const char *word)
{
	CLEAN_FREE char *name = folder_name_or_word(word);

	LIST_EACH(parts, const struct part, p)
		if (streq(p->volume, name))
			return true;
	return false;
}

static void print_choices(const struct cli *c, const struct part *p, const json_t *now)
{
	CLEAN_FREE char *folder = *p->folder ? xasprintf("--folder %s ", p->folder) : xstrdup("");

	fprintf(stderr, "Service %s now has %s at %s, in place of %s.\n", js(now, "Service"), js(now, "Source"),
	        js(now, "Target"), p->volume);
	fprintf(stderr, "  To fill that, on a manager or on its node: meshctl volume restore --force %s%s %s\n", folder,
	        js(now, "Source"), c->args[c->nargs - 1]);
	fprintf(stderr, "  To fill the former one, first let a service mount it again. Or restore under a new name.\n");
}

/* An archive does not say whose files it has, so only the user can send them to another volume. */
static int check_still_used(struct cli *c, const struct parts *parts, struct mesh_err *err)
{
	size_t unclear = 0;
	LIST_EACH(parts, const struct part, p) {
		JSON_CLEAN now = NULL;
		if (successor_ask(c, p->volume, "", &now, err))
			return err->code;
		if (!*js(now, "Source") || has_part(parts, js(now, "Source")))
			continue;

		print_choices(c, p, now);
		unclear++;
	}

	if (unclear)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "nothing was restored, because a service would not see the restored files");
	return 0;
}

static void leave_out(struct part *p, const char *why)
{
	p->failed = true;
	fprintf(stderr, "Folder %s is not restored: %s\n", p->folder, why);
}

/*
 * A refusal of the real request would be read only after the whole archive was sent. While one volume is in use, --force
 * replaces none: the stack may be running.
 */
static int check_parts(struct cli *c, struct parts *parts, struct mesh_err *err)
{
	LIST_EACH(parts, struct part, p) {
		int rc = p->homeless ? 0 : restore_part(c, p, -1, err);
		if (rc == MESH_E_CONFLICT && flag_bool(c, "force") && !p->lost)
			return rc;
		if (rc)
			leave_out(p, err->msg);
		if (p->homeless)
			leave_out(p, "its node is gone, and each other node has a copy of its own");
	}
	return 0;
}

static int restore_all(struct cli *c, int in, struct mesh_err *err)
{
	CLEAN_PARTS struct parts parts = { 0 };
	JSON_CLEAN checked = NULL;
	size_t restored = 0;

	if (put(c, (struct http_request){ .path = "/_mesh/volumes/archive" }, in, &checked, err) ||
	    parts_of_folders(jo(checked, "Folders"), &parts, err))
		return err->code;
	parts_place(c, &parts, flag_str(c, "node"));
	if (check_still_used(c, &parts, err) || check_parts(c, &parts, err))
		return err->code;

	LIST_EACH(&parts, struct part, p) {
		if (!p->failed && restore_part(c, p, in, err))
			leave_out(p, err->msg);
		restored += !p->failed;
	}
	if (restored == parts.n)
		return 0;
	return mesh_fail(
		err, MESH_E_RUNTIME,
		"only %zu of %zu volumes were restored. For a single one: meshctl volume restore --folder FOLDER "
		"--node NODE VOLUME FILE",
		restored, parts.n);
}

static int restore_one(struct cli *c, int in, struct mesh_err *err)
{
	CLEAN_PARTS struct parts parts = { 0 };

	parts_add(&parts, c->args[0], flag_str(c, "node"), flag_str(c, "folder"));
	if (check_still_used(c, &parts, err))
		return err->code;
	return restore_part(c, parts.v, -1, err) ?: restore_part(c, parts.v, in, err);
}

static int run_restore(struct cli *c, struct mesh_err *err)
{
	if (flag_bool(c, "all") ? c->nargs != 1 || *flag_str(c, "folder") : c->nargs != 2)
		return mesh_fail(err, MESH_E_USAGE, "name a volume and a file, or --all and only a file");
	const char *path = c->args[c->nargs - 1];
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
	if (flag_bool(c, "all"))
		return restore_all(c, in, err);
	return volume_error_by_path(restore_one(c, in, err), c->args[0], err);
}

static const struct flag backup_flags[] = {
	{ "max-freeze", 0, F_DURATION, NULL, "1m", "Thaw the tasks and fail if they were frozen for this long" },
	{ "no-snapshot", 0, F_BOOL, NULL, NULL,
	  "Take no room on the node's disk, and keep the tasks frozen until the end" },
	{ "node", 0, F_STR, "node", NULL, "Node whose copy is saved; without it, the copy in use", "node" },
	{ "stack", 0, F_STR, "stack", NULL, "Save all volumes of this stack at one moment, each in a folder", "stack" },
};
static const struct flag restore_flags[] = {
	{ "all", 0, F_BOOL, NULL, NULL, "Restore each top folder of the archive into the volume of its name" },
	{ "folder", 0, F_STR, "path", NULL, "Restore only what is in this folder of the archive" },
	{ "force", 'f', F_BOOL, NULL, NULL, "Replace the files that the volume has" },
	{ "node", 0, F_STR, "node", NULL, "Node to restore on; without it, that of the copy in use, or this one",
	  "node" },
};

const struct command sub_volume_backup = {
	.name = "backup",
	.usage = "[VOLUME] FILE|-",
	.summary = "Save a volume of any node as a tar archive",
	.more = "The archive has the files of one moment, as after a power cut. For that, the tasks that write the\n"
		"volume are frozen briefly. The node needs room for a second copy of the volume meanwhile.",
	FLAGS(backup_flags),
	.run = run_backup,
	.min = 1,
	.max = 2,
	.comp = "volume",
	.example = "  meshctl volume backup shop_db db.tar\n  meshctl volume backup shop_db - | zstd >db.tar.zst\n"
		   "  meshctl volume backup --stack shop shop.tar",
};
const struct command sub_volume_restore = {
	.name = "restore",
	.usage = "[VOLUME] FILE|-",
	.summary = "Fill a volume of any node from a tar archive",
	.more = "The archive may be compressed. No container may run with the volume. It keeps its old files until "
		"all\n"
		"new ones are on the disk. A missing volume is created.",
	FLAGS(restore_flags),
	.run = run_restore,
	.min = 1,
	.max = 2,
	.comp = "volume",
	.example = "  meshctl volume restore --force shop_db db.tar\n"
		   "  meshctl volume restore --folder data shop_db data.tar\n"
		   "  meshctl volume restore --all shop.tar",
};
