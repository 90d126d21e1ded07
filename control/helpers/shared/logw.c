/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/shared/logw.h"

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
	if (!w->c.no_task && !access(file_name(base, w->c.files - 1, to), F_OK))
		cut(w);
	for (int i = w->c.files - 1; i > 0; i--)
		(void)rename(file_name(base, i - 1, from), file_name(base, i, to)); /* there may be fewer files */
	if (w->c.files == 1)
		unlink(base);
	return open_file(w);
}

void logw_flush(struct logw *w)
{
	for (size_t done = 0; done < w->out_len;) {
		ssize_t n = write(w->fd, w->out + done, w->out_len - done);
		if (n <= 0)
			break; /* disk full: the task goes on, its lines are lost */
		done += (size_t)n;
		w->size += n;
	}
	w->out_len = 0;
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
static size_t json_record(struct logw *w, char *out, const struct piece *r)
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
	if (w->c.next)
		o += snprintf(o, 40, ",\"n\":%llu", w->c.next++);
	return (size_t)(stpcpy(o, "}\n") - out);
}

/* Writes what a stream has collected. */
static void record(struct logw *w, int stream, char kind, int64_t ns)
{
	const struct piece r = { stream ? "stderr" : "stdout", kind, w->part[stream].buf, w->part[stream].len, ns };
	if (w->out_len > LOGW_LINE)
		logw_flush(w);
	char *o = w->out + w->out_len;
	size_t n = w->c.json ? json_record(w, o, &r) : text_record(o, &r);
	if (w->c.max && w->size + (long)(w->out_len + n) > w->c.max && w->size + (long)w->out_len > 0) {
		logw_flush(w);
		close(w->fd);
		write_to(w, w->rotate ? w->rotate() : logw_rotate(w));
		memmove(w->out, o, n);
	}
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
