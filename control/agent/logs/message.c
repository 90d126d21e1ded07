/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/logs/message.h"

#include <ctype.h>
#include <stdio.h>
#include <time.h>
#include <zlib.h>

#include "base/os/clock.h"
#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/helpers/shared/quote.h"

#define SEVERITY_ERR 3
#define SEVERITY_INFO 6
#define GELF_DATAGRAM 1420
#define GELF_CHUNK_DATA (GELF_DATAGRAM - 12)
#define GELF_CHUNKS_MAX 128

static int severity(const struct log_rec *r)
{
	return r->stream == 2 ? SEVERITY_ERR : SEVERITY_INFO;
}

/* Like Docker's, it has 64 hex digits. */
static const char *piece_id(const struct message_format *f, struct message_piece piece, char out[65])
{
	snprintf(out, 65, "%.48s%016llx", f->id, (unsigned long long)piece.first);
	return out;
}

/* ---- journald: https://systemd.io/JOURNAL_NATIVE_PROTOCOL/ ---- */

static void journal_bytes(struct buf *out, const char *key, const char *p, size_t n)
{
	bool plain = !memchr(p, '\n', n);
	buf_printf(out, "%s%c", key, plain ? '=' : '\n');
	if (!plain)
		buf_put_u64(out, n);
	buf_put(out, p, n);
	buf_put_u8(out, '\n');
}

static void journal_text(struct buf *out, const char *key, const char *value)
{
	journal_bytes(out, key, value, strlen(value));
}

static void journal_fields(struct message_format *f, const struct md_log_source *s, const struct str_map *chosen)
{
	CLEAN_SMAP struct str_map all = { 0 };
	CLEAN_FREE char *id = xstrndup(f->id, 12);
	smap_set(&all, "CONTAINER_ID", id);
	smap_set(&all, "CONTAINER_ID_FULL", f->id);
	smap_set(&all, "CONTAINER_NAME", s->name);
	smap_set(&all, "CONTAINER_TAG", f->tag);
	smap_set(&all, "IMAGE_NAME", s->image);
	smap_set(&all, "SYSLOG_IDENTIFIER", f->tag);
	for (size_t i = 0; i < chosen->n; i++) {
		CLEAN_FREE char *key = xstrdup(chosen->v[i].key);
		for (char *p = key; *p; p++)
			*p = isalnum((unsigned char)*p) ? (char)toupper((unsigned char)*p) : '_';
		if (key[strspn(key, "_")]) /* names that begin with one are the journal's own */
			smap_set(&all, key + strspn(key, "_"), chosen->v[i].value);
	}
	for (size_t i = 0; i < all.n; i++)
		journal_text(&f->fields, all.v[i].key, all.v[i].value);
}

static void put_journald(const struct message_format *f, const struct log_rec *r, struct message_piece piece,
                         struct buf *out)
{
	char time[CLOCK_TEXT_MAX], id[65];
	journal_bytes(out, "MESSAGE", r->text, r->n);
	buf_printf(out, "PRIORITY=%d\nSYSLOG_TIMESTAMP=%s\n", severity(r), clock_format(r->time_ns, time));
	if (r->number)
		buf_printf(out, "CONTAINER_LOG_ORDINAL=%llu\n", (unsigned long long)r->number);
	if (piece.first)
		buf_printf(out, "CONTAINER_PARTIAL_ID=%s\nCONTAINER_PARTIAL_ORDINAL=%u\nCONTAINER_PARTIAL_LAST=%s\n",
		           piece_id(f, piece, id), piece.ordinal,
		           r->full ? "true" : "false\nCONTAINER_PARTIAL_MESSAGE=true");
	buf_put(out, f->fields.data, f->fields.len);
}

/* ---- syslog: RFC 3164, 5424 and 5425 ---- */

static void put_syslog_time(enum md_syslog_format format, int64_t ns, struct buf *out)
{
	char text[CLOCK_TEXT_MAX];
	time_t s = (time_t)(ns / NS_PER_SEC);
	struct tm tm;
	localtime_r(&s, &tm);
	long east = tm.tm_gmtoff / 60;
	buf_put(out, text,
	        format < MD_SYSLOG_RFC5424 ? strftime(text, sizeof(text), "%b %e %T", &tm)
	                                   : strftime(text, sizeof(text), "%FT%T", &tm));
	if (format == MD_SYSLOG_RFC5424_MICRO)
		buf_printf(out, ".%06lld", (long long)(ns % NS_PER_SEC / NS_PER_US));
	if (format >= MD_SYSLOG_RFC5424 && east)
		buf_printf(out, "%c%02ld:%02ld", east < 0 ? '-' : '+', labs(east) / 60, labs(east) % 60);
	else if (format >= MD_SYSLOG_RFC5424)
		buf_puts(out, "Z");
}

static void put_syslog(const struct message_format *f, const struct log_rec *r, struct buf *out)
{
	bool modern = f->to.format >= MD_SYSLOG_RFC5424;
	CLEAN_BUF struct buf head = { 0 };
	buf_printf(&head, "<%d>%s", f->to.facility * 8 + severity(r), modern ? "1 " : "");
	put_syslog_time(f->to.format, r->time_ns, &head);
	if (f->to.format != MD_SYSLOG_LOCAL)
		buf_printf(&head, " %s", f->hostname);
	if (modern)
		buf_printf(&head, " %s %d %s - ", f->tag, f->pid, f->tag);
	else
		buf_printf(&head, " %s[%d]: ", f->tag, f->pid);
	if (modern && f->to.transport == MD_LOG_TLS)
		buf_printf(out, "%zu ", head.len + r->n + 1);
	buf_put(out, head.data, head.len);
	buf_put(out, r->text, r->n);
	buf_put_u8(out, '\n');
}

/* ---- gelf: version 1.1 ---- */

static void put_quoted(struct buf *out, const char *p, size_t n)
{
	buf_puts(out, "\"");
	char *room = (char *)buf_reserve(out, n * QUOTE_GROWTH + 1);
	out->len += quote_json(room, p, n);
	buf_puts(out, "\"");
}

void message_put_object(struct buf *out, const struct str_map *m)
{
	buf_puts(out, "{");
	for (size_t i = 0; i < m->n; i++) {
		const char *value = m->v[i].value ? m->v[i].value : "";
		buf_puts(out, i ? "," : "");
		put_quoted(out, m->v[i].key, strlen(m->v[i].key));
		buf_puts(out, ":");
		put_quoted(out, value, strlen(value));
	}
	buf_puts(out, "}");
}

static void gelf_fields(struct message_format *f, const struct md_log_source *s, const struct str_map *chosen)
{
	char created[CLOCK_TEXT_MAX];
	CLEAN_SMAP struct str_map all = { 0 };
	smap_set(&all, "version", "1.1");
	smap_set(&all, "host", f->hostname);
	smap_set(&all, "_container_id", f->id);
	smap_set(&all, "_container_name", s->name);
	smap_set(&all, "_image_id", s->image_id);
	smap_set(&all, "_image_name", s->image);
	smap_set(&all, "_command", s->command);
	smap_set(&all, "_tag", f->tag);
	smap_set(&all, "_created", clock_format(s->created_ns, created));
	for (size_t i = 0; i < chosen->n; i++) {
		CLEAN_FREE char *key = xasprintf("%s%s", *chosen->v[i].key == '_' ? "" : "_", chosen->v[i].key);
		smap_set(&all, key, chosen->v[i].value);
	}
	message_put_object(&f->fields, &all);
	f->fields.len--; /* each message adds members, and closes the object */
}

/* If zlib fails, the message goes as it is: receivers tell the three forms by their first bytes. */
static void put_compressed(const struct md_log_receiver *to, const struct buf *plain, struct buf *out)
{
	z_stream z = { .next_in = plain->data, .avail_in = (uInt)plain->len };
	int window = to->compression == MD_GELF_GZIP ? 16 + MAX_WBITS : MAX_WBITS;
	bool done = false;
	if (to->compression != MD_GELF_NONE && deflateInit2(&z, to->level, Z_DEFLATED, window, 4, 0) == Z_OK) {
		z.avail_out = (uInt)deflateBound(&z, plain->len);
		z.next_out = buf_reserve(out, z.avail_out);
		done = deflate(&z, Z_FINISH) == Z_STREAM_END;
		out->len += done ? z.total_out : 0;
		deflateEnd(&z);
	}
	if (!done)
		buf_put(out, plain->data, plain->len);
}

static void put_gelf(const struct message_format *f, const struct log_rec *r, struct buf *out)
{
	CLEAN_BUF struct buf json = { 0 };
	buf_put(&json, f->fields.data, f->fields.len);
	buf_printf(&json,
	           ",\"timestamp\":%lld.%03lld,\"level\":%d,\"short_message\":", (long long)(r->time_ns / NS_PER_SEC),
	           (long long)(r->time_ns % NS_PER_SEC / NS_PER_MS), severity(r));
	put_quoted(&json, r->text, r->n);
	buf_puts(&json, "}");
	put_compressed(&f->to, &json, out);
	if (f->to.transport == MD_LOG_TCP)
		buf_put_u8(out, 0);
}

bool message_datagram(const struct message_format *f, const struct buf *message, uint64_t id, size_t index,
                      struct buf *out)
{
	size_t chunks = (message->len + GELF_CHUNK_DATA - 1) / GELF_CHUNK_DATA, at = index * GELF_CHUNK_DATA;
	buf_clear(out);
	if (f->to.kind != MD_LOG_GELF || message->len <= GELF_DATAGRAM) {
		buf_put(out, message->data, index ? 0 : message->len);
		return !index;
	}
	if (index >= chunks || chunks > GELF_CHUNKS_MAX)
		return false;
	buf_put(out, "\x1e\x0f", 2);
	buf_put_u64(out, hash64(f->id, 64) + id);
	buf_put_u8(out, (uint8_t)index);
	buf_put_u8(out, (uint8_t)chunks);
	buf_put(out, message->data + at, index + 1 < chunks ? GELF_CHUNK_DATA : message->len - at);
	return true;
}

/* ---- fluentd: the Forward protocol, in MessagePack ---- */

static void pack_number(struct buf *out, uint64_t v, int bytes)
{
	while (bytes--)
		buf_put_u8(out, (uint8_t)(v >> 8 * bytes));
}

static void pack_head(struct buf *out, uint8_t type, uint64_t v, int bytes)
{
	buf_put_u8(out, type);
	pack_number(out, v, bytes);
}

static void pack_bytes(struct buf *out, const char *p, size_t n)
{
	if (n < 32)
		buf_put_u8(out, (uint8_t)(0xa0 | n));
	else
		pack_head(out, n < 65536 ? 0xda : 0xdb, n, n < 65536 ? 2 : 4);
	buf_put(out, p, n);
}

static void pack_text(struct buf *out, const char *s)
{
	pack_bytes(out, s, strlen(s));
}

static void pack_pair(struct buf *out, const char *key, const char *value)
{
	pack_text(out, key);
	pack_text(out, value);
}

static void fluentd_fields(struct message_format *f, const struct md_log_source *s, const struct str_map *chosen)
{
	CLEAN_SMAP struct str_map all = { 0 };
	CLEAN_FREE char *name = xasprintf("/%s", s->name);
	smap_set(&all, "container_id", f->id);
	smap_set(&all, "container_name", name);
	for (size_t i = 0; i < chosen->n; i++)
		if (!streq(chosen->v[i].key, "log") && !streq(chosen->v[i].key, "source"))
			smap_set(&all, chosen->v[i].key, chosen->v[i].value);
	for (size_t i = 0; i < all.n; i++)
		pack_pair(&f->fields, all.v[i].key, all.v[i].value);
	f->n_fields = all.n;
}

static void put_fluentd(const struct message_format *f, const struct log_rec *r, struct message_piece piece,
                        struct buf *out)
{
	char id[65], ordinal[16];
	buf_put_u8(out, f->to.ack ? 0x92 : 0x93); /* an array of two or three */
	if (!f->to.ack)
		pack_text(out, f->tag);
	if (f->to.sub_second)
		buf_put_u8(out, 0xd7); /* an extension of 8 bytes; its type 0 is EventTime */
	pack_head(out, f->to.sub_second ? 0 : 0xce, (uint64_t)(r->time_ns / NS_PER_SEC), 4);
	if (f->to.sub_second)
		pack_number(out, (uint64_t)(r->time_ns % NS_PER_SEC), 4);
	pack_head(out, 0xdf, f->n_fields + (piece.first ? 6 : 2), 4); /* a map */
	buf_put(out, f->fields.data, f->fields.len);
	pack_pair(out, "source", r->stream == 2 ? "stderr" : "stdout");
	pack_text(out, "log");
	pack_bytes(out, r->text, r->n);
	if (!piece.first)
		return;
	snprintf(ordinal, sizeof(ordinal), "%u", piece.ordinal);
	pack_pair(out, "partial_message", "true");
	pack_pair(out, "partial_id", piece_id(f, piece, id));
	pack_pair(out, "partial_ordinal", ordinal);
	pack_pair(out, "partial_last", r->full ? "true" : "false");
}

void message_batch(const struct message_format *f, struct buf *entries, size_t n, uint64_t number,
                   char id[MESSAGE_ACK_ID + 1])
{
	struct buf b = { 0 };
	snprintf(id, MESSAGE_ACK_ID + 1, "%.12s%012llx", f->id, (unsigned long long)number);
	buf_put_u8(&b, 0x93);
	pack_text(&b, f->tag);
	pack_head(&b, 0xdd, n, 4); /* an array */
	buf_put(&b, entries->data, entries->len);
	buf_put_u8(&b, 0x81); /* a map of one */
	pack_pair(&b, "chunk", id);
	buf_fini(entries);
	*entries = b;
}

/* ---- all drivers ---- */

int message_format_init(struct message_format *f, const struct md_driver *d, const struct md_log_source *s, int pid,
                        struct mesh_err *err)
{
	struct str_map chosen = { 0 };
	*f = (struct message_format){ .hostname = xstrdup(s->hostname), .pid = pid };
	snprintf(f->id, sizeof(f->id), "%s", s->id);
	int rc = md_log_receiver_parse(d, &f->to, err);
	f->to.ca = f->to.cert = f->to.key = "";
	if (!rc)
		rc = md_log_tag(d, s, &f->tag, err);
	if (!rc)
		rc = md_log_attributes(d, s, &chosen, err);
	if (!rc && f->to.kind == MD_LOG_JOURNALD)
		journal_fields(f, s, &chosen);
	if (!rc && f->to.kind == MD_LOG_GELF)
		gelf_fields(f, s, &chosen);
	if (!rc && f->to.kind == MD_LOG_FLUENTD)
		fluentd_fields(f, s, &chosen);
	/* A line break in the tag would begin another message, and a space another field. */
	for (char *p = f->tag; !rc && f->to.kind == MD_LOG_SYSLOG && *p; p++)
		if ((unsigned char)*p < ' ' || (*p == ' ' && f->to.format >= MD_SYSLOG_RFC5424))
			*p = '_';
	smap_clear(&chosen);
	if (rc)
		message_format_fini(f);
	return rc;
}

void message_format_fini(struct message_format *f)
{
	free(TAKE(f->tag));
	free(TAKE(f->hostname));
	buf_fini(&f->fields);
}

bool message_put(const struct message_format *f, const struct log_rec *r, struct message_piece piece, struct buf *out)
{
	if (f->to.kind == MD_LOG_JOURNALD)
		put_journald(f, r, piece, out);
	else if (f->to.kind == MD_LOG_FLUENTD)
		put_fluentd(f, r, piece, out);
	else if (!r->n)
		return false;
	else if (f->to.kind == MD_LOG_GELF)
		put_gelf(f, r, out);
	else
		put_syslog(f, r, out);
	return true;
}
