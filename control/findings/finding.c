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
          SF(11, STRS, "Lines", lines, 0));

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
          SF(5, STR, "node", name, SCH_INTERNAL));
#undef T

struct finding *finding_add(struct findings *out, int severity, const char *cause, const char *node, const char *mend,
                            const char *fmt, ...)
{
	struct finding *f = LIST_ADD(out);
	*f = (struct finding){ severity,
		               xstrdup(cause),
		               node ? WHY_NODE : WHY_CLUSTER,
		               xstrdup(node ?: ""),
		               .text = FORMATTED(fmt),
		               .mend = xstrdup(mend) };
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

void finding_update(struct finding *f, const char *service, const char *note, const char *flags, ...)
{
	CLEAN_FREE char *text = FORMATTED(flags);
	f->edits_first |= !f->commands.n && !streq(flags, "--force");
	f->updates = true;
	finding_command(f, FINDING_SERVICE "update %s %s%s%s", text, service, note ? "   # " : "", note ?: "");
}

void finding_drop_commands(struct finding *f)
{
	strs_clear(&f->commands);
	f->updates = f->edits_first = false;
}

void finding_set_code(struct finding *f, enum finding_code code)
{
#define X(name) #name,
	static const char *const names[] = { "", FINDING_CODES(X) };
#undef X
	f->code = code;
	str_set(&f->cause, names[code]);
	for (char *p = f->cause; *p; p++)
		*p = (char)(*p == '_' ? '-' : tolower(*p));
}

bool finding_is(const struct finding *f, const enum finding_code *codes)
{
	while (*codes && *codes != f->code)
		codes++;
	return *codes;
}

void findings_fini(struct findings *all)
{
	LIST_EACH(all, struct finding, f)
		sch_clear(&why_finding_schema, f);
	free(all->v);
	*all = (struct findings){ 0 };
}
