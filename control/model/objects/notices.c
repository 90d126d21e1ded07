/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/notices.h"

#include "base/core/mem.h"

static const char *const states[] = { "warning", "error", "resolved", "event", "test" };
const struct sch_enum md_notice_state_names = { states, MD_NOTICE_STATE_MAX };

#define T md_notice
SCHEMA(SF(1, U64, "Number", number, 0),
       SF_ENUM(2, "State", state, &md_notice_state_names, SCH_ALWAYS),
       SF(3, STR, "Subject", subject, SCH_ALWAYS),
       SF(4, STR, "Cause", cause, SCH_ALWAYS),
       SF(5, STR, "Text", text, SCH_ALWAYS),
       SF(6, TIME, "Since", since, 0),
       SF(7, TIME, "At", at, 0));
#undef T

#define T md_alert
SCHEMA(SF(1, STR, "key", key, SCH_INTERNAL),
       SF(2, STR, "Subject", subject, SCH_ALWAYS),
       SF(3, STR, "Cause", cause, SCH_ALWAYS),
       SF(4, STR, "Text", text, SCH_ALWAYS),
       SF(5, BOOL, "Error", error, SCH_ALWAYS),
       SF(6, BOOL, "once", once, SCH_INTERNAL),
       SF(7, TIME, "Since", since, 0),
       SF(8, TIME, "EndedAt", ended_at, 0),
       SF(9, U32, "Returns", returns, 0),
       SF(10, BOOL, "Unconfirmed", unconfirmed, 0),
       SF(11, BOOL, "by_doctor", by_doctor, SCH_INTERNAL));
#undef T

#define T md_notices_status
SCHEMA(SF_LIST(1, "Alerts", alerts, md_alert, SCH_ALWAYS),
       SF_LIST(2, "Queue", queue, md_notice, SCH_ALWAYS),
       SF(3, U64, "Taken", taken, SCH_ALWAYS),
       SF(4, U64, "Delivered", delivered, SCH_ALWAYS),
       SF(5, U32, "Dropped", dropped, SCH_ALWAYS),
       SF(6, U32, "Attempts", attempts, SCH_ALWAYS),
       SF(7, STR, "Error", error, SCH_ALWAYS),
       SF(8, STR, "AliveError", alive_error, SCH_ALWAYS));
#undef T

#define T md_notices
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF(2, STR, "URL", url, SCH_ALWAYS),
       SF(3, STR, "AliveURL", alive_url, SCH_ALWAYS),
       SF_LIST(4, "inbox", inbox, md_notice, SCH_INTERNAL),
       SF(5, U64, "numbered", numbered, SCH_INTERNAL),
       SF_OBJ(6, "Status", status, md_notices_status, SCH_ALWAYS | SCH_READONLY));
#undef T

void md_notices_shift(struct md_notice_list *l)
{
	sch_clear(&md_notice_schema, l->v);
	l->n--;
	memmove(l->v, l->v + 1, l->n * sizeof(*l->v));
}

struct md_alert *md_alert_find(const struct md_notices_status *st, const char *key)
{
	LIST_EACH(&st->alerts, struct md_alert, a)
		if (streq(a->key, key))
			return a;
	return NULL;
}
