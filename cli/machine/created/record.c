/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/created/record.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <time.h>

#include "base/os/fs.h"
#include "base/core/map.h"
#include "base/text/url.h"
#include "cli/core/api.h"
#include "cli/core/ssh.h"
#include "cli/machine/driver/enroll.h"
#include "cli/machine/driver/key.h"

#define LIST_LAG_S 300

json_t *record_new(const char *name, const struct driver *d)
{
	char token[DRIVER_TOKEN_LEN + 1];

	driver_token_make(token);
	return json_pack("{s:s,s:s,s:O*,s:s,s:s}", "Name", name, "Driver", d->name, "DriverOptions", d->options, "Tag",
	                 d->tag, "Token", token);
}

bool record_is_created(const json_t *entry)
{
	return driver_token_valid(js(entry, "Token"));
}

struct driver record_driver(const json_t *record)
{
	return (struct driver){ js(record, "Driver"), js(record, "Tag"), jo(record, "DriverOptions") };
}

bool record_same_driver(const json_t *a, const json_t *b)
{
	return streq(js(a, "Driver"), js(b, "Driver")) && streq(js(a, "Tag"), js(b, "Tag")) &&
	       json_equal(jo(a, "DriverOptions"), jo(b, "DriverOptions"));
}

json_t *record_find(const json_t *entries, const char *field, const char *value)
{
	EACH(e, entries)
		if (record_is_created(e) && streq(js(e, field), value))
			return e;
	return NULL;
}

/* The last entry is the newest, and an address may have had an earlier machine. */
const json_t *record_of_host(const json_t *book, const char *host)
{
	for (size_t i = json_array_size(book); i-- > 0;) {
		const json_t *e = json_array_get(book, i);
		CLEAN_FREE char *url = remote_url(js(e, "Target"));
		if (streq(url, host))
			return record_is_created(e) ? e : NULL;
	}
	return NULL;
}

void record_labels(const json_t *record, struct str_list *out)
{
	CLEAN_FREE char *options = json_line(jo(record, "DriverOptions"));

	strs_addf(out, LABEL_MACHINE_DRIVER "=%s", js(record, "Driver"));
	strs_addf(out, LABEL_MACHINE_ID "=%s", js(record, "ID"));
	strs_addf(out, LABEL_MACHINE_OPTIONS "=%s", options);
	strs_addf(out, LABEL_MACHINE_TAG "=%s", js(record, "Tag"));
}

bool record_is_recent(const json_t *record)
{
	return !*js(record, "NodeID") && ji(record, "RequestedAt") > time(NULL) - LIST_LAG_S;
}

char *record_file(const json_t *record, const char *name)
{
	CLEAN_FREE char *below = xasprintf("machines/%s/%s", js(record, "Token"), name);

	return book_path(below);
}

static int make_key(const json_t *record, const char *path, struct buf *key, struct mesh_err *err)
{
	CLEAN_FREE char *dir = record_file(record, "");
	int rc = fs_make_dirs(dir, 0700, err);

	if (!rc)
		rc = key_make(key, err);
	return rc ? rc : fs_write(path, key->data, key->len, 0600, FS_SYNC, err);
}

int record_public_key(const json_t *record, struct buf *out, struct mesh_err *err)
{
	CLEAN_FREE char *path = record_file(record, "key");
	struct buf key = { 0 };
	int rc = fs_read(path, KEY_MAX_BYTES, &key, err);

	if (rc == -ENOENT)
		rc = make_key(record, path, &key, err);
	if (!rc)
		rc = key_public(&key, out, err);
	buf_fini(&key);
	return rc ? mesh_wrap(err, rc, "its ssh key") : 0;
}

int record_update(json_t *record, const json_t *machine, struct mesh_err *err)
{
	CLEAN_FREE char *key = record_file(record, "key"), *known = record_file(record, "known_hosts");
	struct remote r = { 0 };
	int rc = enroll_remote(&(struct enrollment){ machine, key, known }, &r, err);

	if (rc)
		return rc;
	jset(record, "ID", json_string(js(machine, "ID")));
	jset(record, "Target", json_string(r.target));
	jset(record, "Options", json_array());
	for (size_t i = 0; i < r.options.n; i++)
		json_array_append_new(jo(record, "Options"), json_string(r.options.v[i]));
	remote_fini(&r);
	return book_put(record, err);
}

int record_forget(const json_t *record, struct mesh_err *err)
{
	CLEAN_FREE char *dir = record_file(record, "");

	if (record_is_created(record))
		fs_remove_tree(dir);
	return book_remove(record, err);
}

int record_forget_lab(const char *lab, struct mesh_err *err)
{
	JSON_CLEAN book = NULL;
	const json_t *e;
	size_t i;
	int rc = 0;

	if (book_read(&book, NULL)) /* the commands that need the book report that */
		return 0;
	json_array_foreach(book, i, e)
		if (!rc && streq(js(e, "Driver"), "lab") && streq(js(e, "DriverOptions.lab"), lab))
			rc = record_forget(e, err);
	return rc;
}

void record_lend_key(const char *host)
{
	CLEAN_STRS struct str_list args = { 0 };
	JSON_CLEAN book = NULL;
	struct remote r;

	if (!url_after(host, "ssh") || book_read(&book, NULL))
		return;
	book_remote(record_of_host(book, host), true, &r);
	remote_options(&r, &args);
	ssh_set_arguments(host, &args);
	remote_fini(&r);
}

static int lock_range(int fd, off_t start, off_t len)
{
	struct flock range = { .l_type = F_WRLCK, .l_start = start, .l_len = len };

	if (!fcntl(fd, F_SETLK, &range))
		return 0;
	fputs("Waiting for another `meshctl machine create` or `rm`.\n", stderr);
	return fcntl(fd, F_SETLKW, &range);
}

/* Byte 0 stands for the choice of the cluster. Only its holder waits for names, so there is no deadlock. */
int records_lock(char *const *names, int n, struct mesh_err *err)
{
	CLEAN_FREE char *dir = book_path(""), *path = book_path("machines.lock");
	int rc = fs_make_dirs(dir, 0700, err);

	if (rc)
		return rc;
	CLEAN_CLOSE int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	rc = fd < 0 || lock_range(fd, 0, 1) || (!n && lock_range(fd, 1, 0));
	for (int i = 0; !rc && i < n; i++)
		rc = lock_range(fd, 1 + (off_t)hash32(names[i], strlen(names[i])), 1);
	return rc ? mesh_fail(err, -errno, "cannot lock %s", path) : TAKE_FD(fd);
}

void records_unlock_cluster(int lock)
{
	(void)fcntl(lock, F_SETLK, &(struct flock){ .l_type = F_UNLCK, .l_len = 1 }); /* else others wait longer */
}
