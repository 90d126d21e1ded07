/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/folders/rule.h"

enum rule_verdict rule_decide(const struct rule_facts *f)
{
	if (!f->has_data)
		return RULE_TAKE;
	if (f->is_same_data)
		return RULE_TAKE;
	if (f->is_empty_checkout)
		return RULE_KEEP;

	/* Anything else is for the owner to say, once. */
	if (f->answer == MD_ANSWER_KEEP)
		return RULE_KEEP;
	if (f->answer == MD_ANSWER_FOLLOW)
		return RULE_TAKE;
	return RULE_ASK;
}
