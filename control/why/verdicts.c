// SPDX-License-Identifier: GPL-2.0-or-later
#include "control/why/verdicts.h"

#include "control/why/inquiry.h"
#include "control/why/digest.h"

/* No client causes an error of the file system. A database's "permission denied for table" is a client's mistake. */
static bool is_file_error(const struct why_error *e)
{
	return text_has_any(e->text, "permission denied|" SAYS_NO_SPACE "|" SAYS_READ_ONLY) &&
	       !text_has_any(e->text, SAYS_NO_GRANT);
}

enum why_verdict why_verdict_of(const struct why_error *e)
{
	if (e->verdict)
		return e->verdict;
	if (text_has_any(e->text, "refused"))
		return VERDICT_REFUSAL;
	if (is_file_error(e) || text_has_any(e->text, SAYS_OWN_FAILURE))
		return VERDICT_OWN;
	return why_is_surely_error(e->text) ? VERDICT_UNCLEAR : VERDICT_NONE;
}

/* The first process of nginx keeps the port open after all its workers have failed. */
bool why_start_has_failed(const struct why_task *facts)
{
	if (facts->start_failed)
		return true;
	if (!facts->errors.n || !facts->log.n)
		return false;

	const struct why_error *last = &facts->errors.v[facts->errors.n - 1];
	bool silent_since = streq(last->text, facts->log.v[facts->log.n - 1]) && last->last_ns >= NS_PER_SEC;
	if (!silent_since)
		return false;

	bool came_at_start = facts->ran_ns >= last->last_ns && facts->ran_ns - last->last_ns <= WHY_LATE_NS;
	if (!came_at_start)
		return false;

	LIST_EACH(&facts->errors, const struct why_error, e)
		if (text_has_any(e->text, "emerg]"))
			return true;
	return false;
}

void why_keep_verdicts(struct why_task *facts)
{
	facts->start_failed = why_start_has_failed(facts);
	LIST_EACH(&facts->errors, struct why_error, e) {
		e->verdict = why_verdict_of(e);
		str_set(&e->text, "");
		str_set(&e->place, NULL);
	}

	strs_clear(&facts->log);
	str_set(&facts->check_output, "");
}
