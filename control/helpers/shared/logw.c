/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/shared/logw.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "control/helpers/shared/quote.h"

/* 0: the file that is written. */
static const char *file_name(const char *base, int index, char out[PATH_MAX])
{
	snprintf(out, PATH_MAX, index ? "%s.%d" : "%s", base, index);
	return out;
}

static const char *base_of(const struct logw *w)
{
	return w->c.json ? w->c.json : LOGW_PATH;
}

static int open_file(const struct logw *w)
{
	return open(base_of(w), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
}

static void write_to(struct logw *w, int fd)
{
	off_t end = lseek(fd, 0, SEEK_END);
	w->fd = fd;
	w->size = end > 0 ? end : 0;
}

void logw_open(struct logw *w, const struct logw_conf *c)
{
	w->c = *c;
	w->c.files = c->files < 1 ? 1 : c->files;
	w->c.attrs = c->attrs && strlen(c->attrs) < LOGW_ATTRS ? c->attrs : NULL;
	w->out_len = w->part[0].len = w->part[1].len = 0;
	w->part[0].continued = w->part[1].continued = false;
	w->rotate = NULL;
	w->loss = (struct logw_loss){ 0 };
	write_to(w, open_file(w));
}

/* The oldest file is about to go. The text records of a container's runs under earlier releases are older still. */
static void cut(const struct logw *w)
{
	char path[PATH_MAX];
	close(open(LOGW_CUT, O_WRONLY | O_CREAT | O_CLOEXEC, 0640));
	for (int i = 0; w->c.json && !unlink(file_name(LOGW_PATH, i, path));)
		i++;
}

/* log -> log.1 -> ... Readers find the file they were reading by its inode. */
int logw_rotate(const struct logw *w)
{
	char from[PATH_MAX], to[PATH_MAX];
	const char *base = base_of(w);
	if (access(base, F_OK)) /* The last rotation could not create it. */
		return open_file(w);

	if (!w->c.no_task && !access(file_name(base, w->c.files - 1, to), F_OK))
		cut(w);
	for (int i = w->c.files - 1; i > 0; i--)
		(void)rename(file_name(base, i - 1, from), file_name(base, i, to)); /* there may be fewer files */
	if (w->c.files == 1)
		unlink(base);
	return open_file(w);
}

static size_t stamp(char *out, size_t cap, int64_t ns)
{
	time_t s = (time_t)(ns / 1000000000);
	struct tm tm;
	gmtime_r(&s, &tm);
	return (size_t)snprintf(out, cap, "%04d-%02d-%02dT%02d:%02d:%02d.%09ldZ", tm.tm_year + 1900, tm.tm_mon + 1,
	                        tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, (long)(ns % 1000000000));
}

struct piece {
	const char *stream;
	char kind; /* see log_file.h */
	const char *p;
	size_t n;
	int64_t ns;
	unsigned long long number; /* 0: it has none */
};

static size_t text_record(char *out, const struct piece *r)
{
	char *o = out + stamp(out, 40, r->ns);
	o += snprintf(o, 16, " %s %c ", r->stream, r->kind);
	o = mempcpy(o, r->p, r->n);
	*o++ = '\n';
	return (size_t)(o - out);
}

/* Shippers that use no JSON parser rely on Docker's order of the members. */
static size_t json_record(const struct logw *w, char *out, const struct piece *r)
{
	static const char invalid[] = ",\"invalid\":\"";
	char *o = stpcpy(out, "{\"log\":\"");
	o += quote_json(o, r->p, r->n);
	o = stpcpy(o, r->kind == 'F' ? "\\n\",\"stream\":\"" : "\",\"stream\":\"");
	o = stpcpy(stpcpy(o, r->stream), "\",");
	if (w->c.attrs)
		o = stpcpy(stpcpy(stpcpy(o, "\"attrs\":"), w->c.attrs), ",");
	o = stpcpy(o, "\"time\":\"");
	o += stamp(o, 40, r->ns);
	*o++ = '"';
	size_t hex = quote_invalid(o + strlen(invalid), r->p, r->n);
	if (hex)
		o = stpcpy((char *)mempcpy(o, invalid, strlen(invalid)) + hex, "\"");
	if (r->number)
		o += snprintf(o, 40, ",\"n\":%llu", r->number);
	return (size_t)(stpcpy(o, "}\n") - out);
}

static size_t format_record(const struct logw *w, char *out, const struct piece *r)
{
	return w->c.json ? json_record(w, out, r) : text_record(out, r);
}

static void open_next_file(struct logw *w)
{
	write_to(w, w->rotate ? w->rotate() : logw_rotate(w));
}

/* Returns how many bytes the file has taken. */
static size_t write_records(struct logw *w, const char *p, size_t n)
{
	size_t done = 0;
	while (done < n) {
		ssize_t written = write(w->fd, p + done, n - done);
		if (written <= 0) {
			w->loss.error = errno;
			break;
		}
		done += (size_t)written;
	}

	w->size += (long)done;
	if (done)
		w->loss.torn = p[done - 1] != '\n';
	return done;
}

/* Returns false if the file does not take the mark yet. */
static bool mark_loss(struct logw *w)
{
	char text[128];
	char mark[LOGW_ATTRS + 512];
	bool is_full = w->loss.error == ENOSPC || w->loss.error == EDQUOT;
	int len = snprintf(text, sizeof(text), "meshd: %llu line%s lost here, because %s", w->loss.records,
	                   w->loss.records == 1 ? " was" : "s were",
	                   is_full ? "the disk was full" : "the log could not be written");

	if (w->loss.torn && !write_records(w, "\n", 1))
		return false;

	size_t n =
		format_record(w, mark, &(struct piece){ "stderr", 'F', text, (size_t)len, w->loss.ns, w->loss.number });
	if (write_records(w, mark, n) < n)
		return false;

	w->loss = (struct logw_loss){ 0 };
	return true;
}

static size_t count_records(const char *p, size_t n)
{
	size_t records = 0;
	for (size_t i = 0; i < n; i++)
		records += p[i] == '\n';
	return records;
}

/* The file has taken only so many bytes of out. */
static void note_loss(struct logw *w, size_t done)
{
	if (!w->loss.records && w->out_number)
		w->loss.number = w->out_number + count_records(w->out, done);
	w->loss.records += count_records(w->out + done, w->out_len - done);
	w->loss.ns = w->out_ns;
}

/* The task never waits for room on the disk. */
void logw_flush(struct logw *w)
{
	if (w->fd < 0 && w->loss.records)
		open_next_file(w);

	size_t done = 0;
	if (!w->loss.records || mark_loss(w))
		done = write_records(w, w->out, w->out_len);
	if (done < w->out_len)
		note_loss(w, done);
	w->out_len = 0;
}

/* Writes what a stream has collected. */
static void record(struct logw *w, int stream, char kind, int64_t ns)
{
	const struct piece r = { stream ? "stderr" : "stdout", kind, w->part[stream].buf,
		                 w->part[stream].len,          ns,   w->c.next };
	if (w->c.next)
		w->c.next++;
	if (w->out_len > LOGW_LINE)
		logw_flush(w);
	char *o = w->out + w->out_len;
	size_t n = format_record(w, o, &r);
	if (w->c.max && w->size + (long)(w->out_len + n) > w->c.max && w->size + (long)w->out_len > 0) {
		logw_flush(w);
		close(w->fd);
		open_next_file(w);
		w->loss.torn = false;
		memmove(w->out, o, n);
	}
	if (!w->out_len)
		w->out_number = r.number;
	w->out_ns = ns;
	w->out_len += n;
	w->part[stream].len = 0;
	w->part[stream].continued = kind == 'P';
}

void logw_put(struct logw *w, int stream, const char *p, size_t n, int64_t now_ns)
{
	char *part = w->part[stream].buf;
	size_t *len = &w->part[stream].len;
	while (n) {
		const char *nl = memchr(p, '\n', n);
		size_t take = nl ? (size_t)(nl - p) : n, room = LOGW_LINE - *len;
		if (take > room) {
			take = room;
			nl = NULL;
		}
		memcpy(part + *len, p, take);
		*len += take;
		p += take + (nl ? 1 : 0);
		n -= take + (nl ? 1 : 0);
		if (nl || *len == LOGW_LINE)
			record(w, stream, nl ? 'F' : 'P', now_ns);
	}
}

void logw_end(struct logw *w, int64_t now_ns)
{
	for (int s = 0; s < 2; s++)
		if (w->part[s].len || w->part[s].continued)
			record(w, s, 'E', now_ns);
	logw_flush(w);
}
