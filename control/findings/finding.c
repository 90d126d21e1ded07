/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/findings/finding.h"

#include <ctype.h>

#include "base/core/mem.h"

static const char *const severities[] = { "ok", "info", "warning", "error" };
static const struct sch_enum severity_names = { severities, FINDING_SEVERITY_MAX };
static const char *const kind_names[] = { "cluster", "service", "task", "stack", "node" };
const struct sch_enum why_kind_names = { kind_names, WHY_KIND_MAX };

#define T finding
SCHEMA_AS(why_finding_schema,
          SF_ENUM(1, "Severity", severity, &severity_names, SCH_ALWAYS),
          SF(2, STR, "Cause", cause, SCH_ALWAYS),
          SF_ENUM(3, "Kind", kind, &why_kind_names, SCH_ALWAYS),
          SF(4, STR, "Name", name, SCH_ALWAYS),
          SF(5, STR, "Text", text, SCH_ALWAYS),
          SF(6, STRS, "Evidence", evidence, SCH_ALWAYS),
          SF(7, STR, "Mend", mend, SCH_ALWAYS),
          SF(8, STRS, "Commands", commands, SCH_ALWAYS),
          SF(9, STR, "peer", peer, SCH_INTERNAL),
          SF(10, BOOL, "RolledBack", rolled_back, SCH_ALWAYS),
          SF(11, STRS, "Lines", lines, 0),
          SF(12, TIME, "Since", since, 0),
          SF(13, STR, "CausedBy", root, 0),
          SF(14, STR, "item", item, SCH_INTERNAL),
          SF(15, STR, "state", state, SCH_INTERNAL),
          SF(16, MAP, "plain", plain, SCH_INTERNAL),
          SF(17, STRS, "alternatives", alternatives, SCH_INTERNAL));

SCHEMA_AS(doctor_finding_schema,
          SF_ENUM(1, "Severity", severity, &severity_names, SCH_ALWAYS),
          SF(2, STR, "Check", cause, SCH_ALWAYS),
          SF(3, STR, "Node", name, SCH_ALWAYS),
          SF(4, STR, "Peer", peer, SCH_ALWAYS),
          SF(5, STR, "Text", text, SCH_ALWAYS),
          SF(6, STR, "Mend", mend, SCH_ALWAYS));

SCHEMA_AS(node_finding_schema,
          SF_ENUM(1, "Severity", severity, &severity_names, SCH_ALWAYS),
          SF(2, STR, "Check", cause, SCH_ALWAYS),
          SF(3, STR, "Text", text, SCH_ALWAYS),
          SF(4, STR, "Mend", mend, SCH_ALWAYS),
          SF(5, STR, "node", name, SCH_INTERNAL),
          SF(6, STR, "Item", item, 0));
#undef T

struct finding *finding_add(struct findings *out, int severity, enum finding_code code, const char *node,
                            const char *mend, const char *fmt, ...)
{
	struct finding *f = LIST_ADD(out);
	*f = (struct finding){ .severity = severity,
		               .kind = node ? WHY_NODE : WHY_CLUSTER,
		               .name = xstrdup(node ?: ""),
		               .text = FORMATTED(fmt),
		               .mend = xstrdup(mend) };
	finding_set_code(f, code);
	return f;
}

struct finding *finding_add_reported(struct findings *out, const char *node, const struct finding *reported)
{
	struct finding *f = finding_add(out, reported->severity, finding_code_of(reported->cause), node, reported->mend,
	                                "%s", reported->text ?: "");
	str_set(&f->cause, reported->cause);
	f->item = xstrdup(reported->item);
	return f;
}

void finding_evidence(struct finding *f, const char *fmt, ...)
{
	CLEAN_FREE char *text = FORMATTED(fmt);
	strs_add_once(&f->evidence, text);
}

void finding_mend(struct finding *f, const char *fmt, ...)
{
	char *text = FORMATTED(fmt);
	free(f->mend);
	f->mend = text;
}

void finding_command(struct finding *f, const char *fmt, ...)
{
	CLEAN_FREE char *text = FORMATTED(fmt);
	strs_add_once(&f->commands, text);
}

char *finding_quote(const char *text)
{
	static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=:,./@%";
	struct buf b = { 0 };
	if (text && *text && !text[strspn(text, plain)])
		return xstrdup(text);

	buf_puts(&b, "'");
	for (const char *p = text ?: ""; *p; p++)
		if (*p == '\'')
			buf_puts(&b, "'\\''");
		else
			buf_put(&b, p, 1);
	buf_puts(&b, "'");
	return buf_take_str(&b);
}

void finding_or(struct finding *f)
{
	if (f->commands.n > 1)
		strs_add_once(&f->alternatives, f->commands.v[f->commands.n - 1]);
}

void finding_plainly(struct finding *f, const char *plain)
{
	smap_set(&f->plain, f->commands.v[f->commands.n - 1], plain);
}

/* Any text that the format takes may come from a spec, so its flags get the word VALUE. */
static void keep_plain_update(struct finding *f, const char *service, const char *format)
{
	CLEAN_BUF struct buf plain = { 0 };
	if (*format == '%') {
		finding_plainly(f, "");
		return;
	}

	buf_puts(&plain, FINDING_SERVICE "update ");
	for (const char *p = format; *p;) {
		size_t n = strcspn(p, " ");
		if (memchr(p, '%', n))
			buf_puts(&plain, "VALUE ");
		else
			buf_printf(&plain, "%.*s ", (int)n, p);
		p += n + strspn(p + n, " ");
	}
	buf_puts(&plain, service);
	finding_plainly(f, buf_str(&plain));
}

static bool takes_text(const char *format)
{
	for (const char *p = strchr(format, '%'); p; p = strchr(p + 1, '%'))
		if (p[1 + strspn(p + 1, ".*0123456789")] == 's')
			return true;
	return false;
}

void finding_update(struct finding *f, const char *service, const char *note, const char *flags, ...)
{
	CLEAN_FREE char *text = FORMATTED(flags);
	f->edits_first |= !f->commands.n && !streq(flags, "--force");
	f->updates = true;
	finding_command(f, FINDING_SERVICE "update %s %s%s%s", text, service, note ? "   # " : "", note ?: "");
	if (takes_text(flags))
		keep_plain_update(f, service, flags);
}

void finding_drop_commands(struct finding *f)
{
	strs_clear(&f->commands);
	f->updates = f->edits_first = false;
}

#define WORD_MAX 24

static const char *word_of(enum finding_code code, char word[WORD_MAX])
{
#define X(name) #name,
	static const char names[][WORD_MAX] = { "", FINDING_CODES(X) };
#undef X
	/* Scripts know these three words of the doctor with underscores. */
	bool keeps_underscore = code == FOUND_SOURCE_PORTS || code == FOUND_WAY_OUT || code == FOUND_DOOR_FIREWALL;

	for (size_t i = 0; i < WORD_MAX; i++) {
		char c = names[code][i];
		word[i] = (char)(c == '_' && !keeps_underscore ? '-' : tolower(c));
	}
	return word;
}

void finding_set_code(struct finding *f, enum finding_code code)
{
	char word[WORD_MAX];
	f->code = code;
	str_set(&f->cause, word_of(code, word));
}

enum finding_code finding_code_of(const char *word)
{
	char known[WORD_MAX];
	for (enum finding_code code = FOUND_NONE; code < FINDING_CODE_MAX; code++)
		if (streq(word, word_of(code, known)))
			return code;
	return FOUND_NONE;
}

char *finding_subject(const struct finding *f)
{
	if (f->kind == WHY_CLUSTER)
		return xstrdup(kind_names[f->kind]);
	return xasprintf("%s %s", kind_names[f->kind], f->name);
}

bool finding_is_about_tasks(const struct finding *f)
{
	if (f->kind != WHY_SERVICE || f->rolled_back || f->harm)
		return false;
	if (f->code == FOUND_DISK && f->item) /* It is about the disk of a mount. */
		return false;
	return !FINDING_IS(f, FOUND_CERTIFICATE, FOUND_LABEL, FOUND_SCHEDULE, FOUND_LOG_DRIVER, FOUND_BACKUP,
	                   FOUND_VOLUME, FOUND_ANONYMOUS_VOLUME, FOUND_SPLIT_VOLUME, FOUND_PROXY, FOUND_PORT_TAKEN,
	                   FOUND_DOOR_FIREWALL);
}

bool finding_can_be_root(const char *subject, enum finding_code code)
{
	const struct finding f = { .code = code };
	return !starts_with(subject, "node ") ||
	       FINDING_IS(&f, FOUND_DOWN, FOUND_DISK, FOUND_DNS, FOUND_TUNNEL, FOUND_ENCRYPT, FOUND_DOOR_FIREWALL);
}

char *finding_key(const struct finding *f)
{
	CLEAN_FREE char *subject = finding_subject(f);
	if (f->harm)
		return xasprintf("%s/clients", subject);
	if (f->kind == WHY_NODE && !streq(f->peer, ""))
		return xasprintf("%s/way/%s", subject, f->peer);
	if (finding_is_about_tasks(f))
		return xasprintf("%s/" FINDING_TASKS_KEY, subject);
	return xasprintf("%s/%s/%s", subject, f->cause, f->item ?: "");
}

bool finding_is(const struct finding *f, const enum finding_code *codes)
{
	while (*codes && *codes != f->code)
		codes++;
	return *codes;
}

void findings_add_copies(struct findings *out, const struct findings *from)
{
	LIST_EACH(from, const struct finding, f)
		sch_copy(&why_finding_schema, LIST_ADD(out), f);
}

void findings_fini(struct findings *all)
{
	LIST_EACH(all, struct finding, f)
		sch_clear(&why_finding_schema, f);
	free(all->v);
	*all = (struct findings){ 0 };
}
