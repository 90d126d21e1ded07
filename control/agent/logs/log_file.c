/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/logs/log_file.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/helpers/shim/shim.h"

#define HISTORY_MAX 1000
#define CHUNK (64u << 10)
#define STAMP 30 /* "2026-11-20T20:50:19.555513123Z" */
#define TAG (STAMP + 8)
#define HEAD (TAG + 2)

/* ---- records ---- */

static bool parse_stamp(const char *p, int64_t *ns)
{
	char stamp[STAMP + 1];
	memcpy(stamp, p, STAMP);
	stamp[STAMP] = 0;
	return p[STAMP - 1] == 'Z' && !clock_parse(stamp, ns);
}

static int parse_stream(const char *p)
{
	return !memcmp(p, "stdout", 6) ? 1 : !memcmp(p, "stderr", 6) ? 2 : 0;
}

static bool parse_text(const char *line, size_t n, struct log_rec *out)
{
	if (n < HEAD || line[STAMP] != ' ' || line[TAG - 1] != ' ' || line[TAG + 1] != ' ')
		return false;
	if (line[TAG] != 'F' && line[TAG] != 'P' && line[TAG] != 'E')
		return false;
	*out = (struct log_rec){ .stream = parse_stream(line + STAMP + 1),
		                 .full = line[TAG] != 'P',
		                 .open = line[TAG] != 'F',
		                 .text = line + HEAD,
		                 .n = n - HEAD };
	return out->stream && parse_stamp(line, &out->time_ns);
}

static bool skip(struct rd *r, const char *word)
{
	size_t n = strlen(word);
	bool there = rd_left(r) >= n && !memcmp(r->p, word, n);
	r->p += there ? n : 0;
	return there;
}

/* The inside of a string whose opening quote has been read. */
static struct rd take_string(struct rd *r)
{
	struct rd inside = { .p = r->p, .end = r->p };
	while (r->p < r->end && *r->p != '"')
		r->p += *r->p == '\\' && r->p + 1 < r->end ? 2 : 1;
	inside.end = r->p;
	r->bad |= !skip(r, "\"");
	return inside;
}

/* An object of strings whose opening brace has been read. */
static void skip_object(struct rd *r)
{
	for (uint8_t c; (c = rd_u8(r)) != '}' && !r->bad;)
		if (c == '"')
			(void)take_string(r);
}

static uint8_t take_hex(struct rd *r)
{
	char digits[3] = { 0 };
	digits[0] = (char)rd_u8(r);
	digits[1] = (char)rd_u8(r);
	return (uint8_t)strtoul(digits, NULL, 16);
}

/* The reverse of quote_json and quote_invalid. */
static bool unquote(struct rd in, struct rd invalid, struct buf *out)
{
	buf_clear(out);
	uint8_t *o = buf_reserve(out, rd_left(&in) + 1);
	while (in.p < in.end) {
		uint8_t c = *in.p++;
		if (c == '\\' && skip(&in, "ufffd")) {
			c = take_hex(&invalid);
		} else if (c == '\\' && skip(&in, "u00")) {
			c = take_hex(&in);
		} else if (c == '\\') {
			c = rd_u8(&in);
			c = c == 'n' ? '\n' : c == 'r' ? '\r' : c;
		}
		o[out->len++] = c;
	}
	return !in.bad && !invalid.bad;
}

/* Takes only what the shim writes. A parser for all of JSON would make "docker logs" several times slower. */
static bool parse_json(const char *line, size_t n, struct buf *room, struct log_rec *out)
{
	struct rd r = rd_of(line, n), invalid = rd_of(line, 0);
	if (!skip(&r, "{\"log\":\""))
		return false;
	struct rd text = take_string(&r);
	const char *stream = skip(&r, ",\"stream\":\"") ? (const char *)rd_bytes(&r, 7) : NULL;
	if (skip(&r, ",\"attrs\":{"))
		skip_object(&r);
	const char *stamp = skip(&r, ",\"time\":\"") ? (const char *)rd_bytes(&r, STAMP + 1) : NULL;
	if (skip(&r, ",\"invalid\":\""))
		invalid = take_string(&r);
	*out = (struct log_rec){ .stream = stream ? parse_stream(stream) : 0 };
	if (skip(&r, ",\"n\":"))
		while (r.p < r.end && *r.p >= '0' && *r.p <= '9')
			out->number = out->number * 10 + (*r.p++ - '0');
	if (r.bad || !skip(&r, "}") || !out->stream || !stamp || !parse_stamp(stamp, &out->time_ns) ||
	    !unquote(text, invalid, room))
		return false;
	out->text = (const char *)room->data;
	out->open = !room->len || out->text[room->len - 1] != '\n';
	out->n = room->len - !out->open;
	out->full = !out->open || out->n < LOGW_LINE;
	return true;
}

bool log_rec_parse(const char *line, size_t n, struct buf *room, struct log_rec *out)
{
	return n && *line == '{' ? parse_json(line, n, room, out) : parse_text(line, n, out);
}

/* ---- files ---- */

/* "log" for 0, "log.3" for 3; "" if the reader has no files of its format. */
static void path_of(const struct log_reader *r, int index, char *out, size_t n)
{
	const char *base = r->base[r->at];
	snprintf(out, n, base && index ? "%s.%d" : "%s", base ? base : "", index);
}

static bool ino_of(const struct log_reader *r, int index, ino_t *ino)
{
	char path[4200];
	struct stat st;
	path_of(r, index, path, sizeof(path));
	if (stat(path, &st))
		return false;
	*ino = st.st_ino;
	return true;
}

static bool open_index(struct log_reader *r, int index, off_t at)
{
	char path[4200];
	struct stat st;
	path_of(r, index, path, sizeof(path));
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	if (r->fd >= 0)
		close(r->fd);
	r->fd = fd;
	r->ino = fstat(fd, &st) ? 0 : st.st_ino;
	lseek(fd, at, SEEK_SET);
	buf_clear(&r->raw);
	r->pos = 0;
	return true;
}

static int oldest(const struct log_reader *r)
{
	ino_t ino;
	int i = 0;
	while (i < HISTORY_MAX && ino_of(r, i + 1, &ino))
		i++;
	return i;
}

static bool ends_line(struct log_reader *r, const char *line, size_t n)
{
	struct log_rec rec;
	return n > TAG && (n < LOGW_LINE || (log_rec_parse(line, n, &r->text, &rec) && rec.full));
}

/* Searches one file backwards for the beginning of the last *left lines. True: it is at *at. */
static bool tail_in(struct log_reader *r, int index, int64_t *left, off_t *at)
{
	char path[4200];
	struct stat st;
	path_of(r, index, path, sizeof(path));
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || fstat(fd, &st) || st.st_size == 0)
		return false;
	char *p = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_SHARED, fd, 0);
	if (p == MAP_FAILED)
		return false;
	const char *end = p + st.st_size;
	bool found = false;
	*at = 0;
	while (end > p) {
		const char *stop = end[-1] == '\n' ? end - 1 : end;
		const char *nl = stop > p ? memrchr(p, '\n', (size_t)(stop - p)) : NULL;
		const char *line = nl ? nl + 1 : p;
		if (ends_line(r, line, (size_t)(stop - line)) && (*left)-- == 0) {
			*at = end - p;
			found = true;
			break;
		}
		end = line;
	}
	munmap(p, (size_t)st.st_size);
	return found;
}

/* Goes to the last *left lines of the reader's format. False: it has no more than these. */
static bool open_tail(struct log_reader *r, int64_t *left)
{
	off_t at = 0;
	for (int index = 0, last = oldest(r); index <= last; index++)
		if (tail_in(r, index, left, &at))
			return open_index(r, index, at);
	return false;
}

/* Opens the oldest file of this format or a later one. If there is none, the reader stays where it is. */
static bool open_oldest(struct log_reader *r, enum log_format from)
{
	enum log_format before = r->at;
	for (r->at = from; r->at < LOG_FORMAT_MAX; r->at++)
		if (open_index(r, oldest(r), 0))
			return true;
	r->at = before;
	return false;
}

void log_reader_open(struct log_reader *r, const char *dir, const char *json, int64_t tail)
{
	*r = (struct log_reader){ .base = { dir ? xasprintf("%s/" LOGW_PATH, dir) : NULL, json ? xstrdup(json) : NULL },
		                  .fd = -1 };
	bool all = tail < 0;
	for (int format = LOG_JSON; !all && format >= LOG_TEXT; format--) {
		r->at = (enum log_format)format;
		if (open_tail(r, &tail))
			return;
	}
	CLEAN_FREE char *cut = dir ? xasprintf("%s/" LOGW_CUT, dir) : NULL;
	r->cut = cut && !access(cut, F_OK);
	(void)open_oldest(r, LOG_TEXT); /* or the first read does */
}

void log_reader_close(struct log_reader *r)
{
	if (r->fd >= 0)
		close(r->fd);
	buf_fini(&r->raw);
	buf_fini(&r->join[0]);
	buf_fini(&r->join[1]);
	buf_fini(&r->text);
	free(r->base[LOG_TEXT]);
	free(r->base[LOG_JSON]);
	*r = (struct log_reader){ .fd = -1 };
}

static bool fill(struct log_reader *r)
{
	if (r->fd < 0)
		return false;
	if (r->pos) {
		buf_consume(&r->raw, r->pos);
		r->pos = 0;
	}
	ssize_t n = read(r->fd, buf_reserve(&r->raw, CHUNK), CHUNK);
	if (n <= 0)
		return false;
	r->raw.len += (size_t)n;
	return true;
}

/* At the end of a file: if it has been rotated, opens the next newer one. */
static bool next_file(struct log_reader *r)
{
	ino_t ino;
	if (r->fd < 0)
		return open_oldest(r, LOG_TEXT);
	if (!ino_of(r, 0, &ino) || ino == r->ino)
		return r->at == LOG_TEXT && open_oldest(r, LOG_JSON);
	if (fill(r)) /* written after the last read, before the rotation */
		return true;
	int last = oldest(r);
	for (int i = 1; i <= last; i++)
		if (ino_of(r, i, &ino) && ino == r->ino)
			return open_index(r, i - 1, 0);
	return open_index(r, last, 0);
}

/* Joins the records of a long line. True: rec is a whole line, or has LOG_JOIN_MAX bytes. */
static bool joined(struct log_reader *r, struct log_rec *rec)
{
	struct buf *j = &r->join[rec->stream - 1];
	bool *dirty = &r->dirty[rec->stream - 1];
	if (*dirty) {
		buf_clear(j);
		*dirty = false;
	}
	if (rec->full && !j->len)
		return true;
	buf_put(j, rec->text, rec->n);
	if (!rec->full && j->len < LOG_JOIN_MAX)
		return false;
	rec->text = (const char *)j->data;
	rec->n = j->len;
	rec->full = true;
	*dirty = true;
	return true;
}

int log_reader_next_piece(struct log_reader *r, struct log_rec *out)
{
	for (;;) {
		const uint8_t *from = r->raw.data + r->pos;
		const uint8_t *nl = r->raw.len > r->pos ? memchr(from, '\n', r->raw.len - r->pos) : NULL;
		if (nl) {
			r->pos += (size_t)(nl - from) + 1;
			if (log_rec_parse((const char *)from, (size_t)(nl - from), &r->text, out))
				return 1;
			continue;
		}
		if (r->raw.len - r->pos > (1u << 20)) {
			r->pos = r->raw.len; /* no record is that long */
			continue;
		}
		if (!fill(r) && !next_file(r))
			return 0;
	}
}

int log_reader_next(struct log_reader *r, struct log_rec *out)
{
	while (log_reader_next_piece(r, out))
		if (joined(r, out))
			return 1;
	return 0;
}

/* ---- skipping old lines ---- */

/* Goes to the start of the file, or else to the first line that begins after the offset. */
static void seek_line(struct log_reader *r, off_t at)
{
	lseek(r->fd, at, SEEK_SET);
	buf_clear(&r->raw);
	r->pos = 0;

	const uint8_t *nl = NULL;
	while (at && !nl && fill(r)) {
		nl = memchr(r->raw.data, '\n', r->raw.len);
		r->pos = nl ? (size_t)(nl - r->raw.data) + 1 : r->raw.len;
	}
}

/* Returns the latest time of the first records at the offset, or INT64_MAX if the file ends before the last of them. */
static int64_t time_at(int fd, off_t at)
{
	/* A long line that begins before the offset ends within so many records, even beside one of the other stream. */
	constexpr int records = 2 * (LOG_JOIN_MAX / LOGW_LINE + 1);
	struct log_reader probe = { .fd = fd, .at = LOG_JSON };
	struct log_rec rec;
	int64_t latest = 0;

	seek_line(&probe, at);
	for (int i = 0; i < records && latest != INT64_MAX; i++)
		latest = log_reader_next_piece(&probe, &rec) ? MAX(latest, rec.time_ns) : INT64_MAX;

	probe.fd = -1;
	log_reader_close(&probe);
	return latest;
}

/* Takes the next file while that begins with old lines too. *reached_ns is the time at the start of the reader's file. */
static void skip_files(struct log_reader *r, int64_t since_ns, int64_t *reached_ns)
{
	for (int index = oldest(r) - 1; index >= 0; index--) {
		char path[4200];
		struct stat st;
		path_of(r, index, path, sizeof(path));
		CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
		if (fd < 0 || fstat(fd, &st))
			return;

		int64_t ns = time_at(fd, 0);
		if (ns >= since_ns || ns < *reached_ns)
			return;

		close(r->fd);
		r->fd = TAKE_FD(fd);
		r->ino = st.st_ino;
		*reached_ns = ns;
	}
}

/* Returns a late offset at which the lines are old. reached_ns is the time at the start of the file. */
static off_t bisect(int fd, int64_t since_ns, int64_t reached_ns)
{
	off_t low = 0, high = lseek(fd, 0, SEEK_END);
	while (high - low > (off_t)CHUNK) {
		off_t middle = low + (high - low) / 2;
		int64_t ns = time_at(fd, middle);
		if (ns >= since_ns || ns < reached_ns) {
			high = middle;
		} else {
			low = middle;
			reached_ns = ns;
		}
	}
	return low;
}

void log_reader_skip(struct log_reader *r, int64_t since_ns)
{
	if (r->fd < 0)
		return;

	off_t at = 0;
	int64_t reached_ns = time_at(r->fd, 0);
	if (reached_ns < since_ns) {
		skip_files(r, since_ns, &reached_ns);
		at = bisect(r->fd, since_ns, reached_ns);
	}
	seek_line(r, at);
}

uint64_t log_last_number(const char *json)
{
	struct log_reader r;
	struct log_rec rec;
	uint64_t last = 0;
	log_reader_open(&r, NULL, json, 2); /* a crash may have left half of the last one */
	while (log_reader_next_piece(&r, &rec))
		last = rec.number;
	log_reader_close(&r);
	return last;
}
