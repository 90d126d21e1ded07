/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The first builds wrote Raft's log in clear, in layout 1. It has shorter headers, and the same records without a seal.
 * A data key is locked only after its log was opened, so a log in clear never needs the unlock key.
 */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/os/fs.h"
#include "base/os/log.h"
#include "control/manager/raft/crc32c.h"
#include "control/manager/raft/wal_impl.h"
#include "control/migrate/disk_conversions.h"

constexpr size_t SEGMENT_HEADER_BYTES = 32;
constexpr size_t SNAPSHOT_HEADER_BYTES = 56;

/* ---- the formats ---- */

static int seal_segment(const struct wal_file *f, bool last, struct buf *out, struct mesh_err *err)
{
	const uint8_t *p = f->p;
	if (f->n < SEGMENT_HEADER_BYTES || get32(p + 12) != wal_header_crc(p, SEGMENT_HEADER_BYTES))
		return wal_damaged(err, f->name, 0, "header");

	size_t keep;
	int rc = wal_segment_measure(f, SEGMENT_HEADER_BYTES, last, &(uint32_t){ 0 }, &keep, err);
	if (rc)
		return rc;

	struct seal_nonce nonce;
	struct wal_sealer sealer = { .key = f->key, .nonce = &nonce };
	seal_nonce_init(&nonce);
	wal_header_encode(&sealer, get64(p + 16), get32(p + 24), get32(p + 28));
	buf_put(out, sealer.header, WAL_HEADER_BYTES);
	for (size_t off = SEGMENT_HEADER_BYTES; off < keep;)
		off += wal_record_seal(&sealer, p + off, get32(p + off + 24), p[off + 30], out->len, out);
	return 0;
}

static int seal_snapshot(const struct wal_file *f, struct buf *out, struct mesh_err *err)
{
	const uint8_t *p = f->p;
	if (f->n < SNAPSHOT_HEADER_BYTES || get32(p + 12) != crc32c(0, p + 16, f->n - 16))
		return wal_damaged(err, f->name, 12, "checksum");

	struct wal_snapshot s = { .index = get64(p + 24), .term = get64(p + 32) };
	uint64_t conf = get32(p + 40), data = get64(p + 48), left = f->n - SNAPSHOT_HEADER_BYTES;
	if (conf > left || data != left - conf || raft_conf_decode(&s.conf, p + SNAPSHOT_HEADER_BYTES, conf))
		return wal_damaged(err, f->name, 16, "snapshot header");

	buf_put(&s.data, p + SNAPSHOT_HEADER_BYTES + conf, data);
	wal_snapshot_encode(&s, get64(p + 16), f->key, out);
	buf_fini_secret(&s.data);
	return 0;
}

int clear_file_seal(const struct wal_file *f, bool last, struct buf *out, struct mesh_err *err)
{
	if (f->n >= sizeof(WAL_SNAP_MAGIC) && !memcmp(f->p, WAL_SNAP_MAGIC, sizeof(WAL_SNAP_MAGIC)))
		return seal_snapshot(f, out, err);
	return seal_segment(f, last, out, err);
}

/* ---- the files ---- */

/* A segment with less than a header was being created, and wal_open removes it. */
static bool is_clear(int dir, const char *name)
{
	uint8_t head[SEGMENT_HEADER_BYTES];
	CLEAN_CLOSE int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
	return read(fd, head, sizeof(head)) == sizeof(head) &&
	       wal_file_version(head, sizeof(head)) == WAL_CLEAR_VERSION;
}

struct listing {
	struct str_list clear;
	char newest_segment[NAME_MAX + 1];
};

static void list_log(const char *log, struct listing *out)
{
	CLEAN_DIR DIR *dir = opendir(log);
	for (const struct dirent *e; dir && (e = readdir(dir));) {
		const char *suffix = strrchr(e->d_name, '.');
		bool segment = streq(suffix, ".log");
		if (segment && strcmp(e->d_name, out->newest_segment) > 0)
			strcpy(out->newest_segment, e->d_name);
		if ((segment || streq(suffix, ".snap")) && is_clear(dirfd(dir), e->d_name))
			strs_add(&out->clear, e->d_name);
	}
}

static int seal_file(const char *log, const char *name, bool last, const struct seal_key *key, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", log, name);
	CLEAN_BUF struct buf sealed = { 0 };
	struct buf clear = { 0 };
	int rc = fs_read(path, SIZE_MAX, &clear, err);
	if (!rc)
		rc = clear_file_seal(&(struct wal_file){ path, clear.data, clear.len, .key = key }, last, &sealed, err);
	buf_fini_secret(&clear);
	if (rc)
		return rc;

	return fs_write(path, sealed.data, sealed.len, 0600, FS_SYNC, err);
}

static int seal_log(const char *log, const struct listing *l, const struct seal_key *key, struct mesh_err *err)
{
	for (size_t i = 0; i < l->clear.n; i++) {
		int rc = seal_file(log, l->clear.v[i], streq(l->clear.v[i], l->newest_segment), key, err);
		if (rc)
			return rc;
	}
	if (l->clear.n)
		log_info("raft log: sealed what a former version had written in clear dir=%s", log);
	return 0;
}

/* *key stays NULL if there is nothing to seal with it. */
static int open_key(const char *keys, const char *log, const struct listing *l, struct seal_key **key,
                    struct mesh_err *err)
{
	int rc = seal_key_load(keys, &(struct bytes){ 0 }, key, NULL);
	if (rc == -ENOENT && l->clear.n && !wal_sealed(log) && !access(keys, F_OK))
		return seal_key_make_unsettled(keys, key, err);
	if (!rc && seal_key_settled(*key))
		seal_key_free(TAKE(*key));
	return 0;
}

int migrate_clear_log(const char *state_dir, struct mesh_err *err)
{
	CLEAN_FREE char *keys = xasprintf("%s/identity", state_dir);
	CLEAN_FREE char *log = xasprintf("%s/raft", state_dir);
	struct listing l = { 0 };
	struct seal_key *key = NULL;

	list_log(log, &l);
	int rc = open_key(keys, log, &l, &key, err);
	if (key)
		rc = seal_log(log, &l, key, err);
	if (key && !rc)
		rc = seal_key_settle(key, keys, err);
	seal_key_free(key);
	strs_clear(&l.clear);

	if (rc != MESH_E_CORRUPT)
		return rc;
	log_error("a log in clear is damaged, and is not sealed reason=\"%s\"", mesh_err_text(err, rc));
	if (err)
		*err = (struct mesh_err){ 0 };
	return 0;
}
