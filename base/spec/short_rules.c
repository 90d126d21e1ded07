/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/spec/short_rules.h"

#include "base/core/buf.h"
#include "base/core/mem.h"

/* A rule that begins with one of these words names no service. */
static bool is_keyword(const char *name)
{
	return streq(name, "none") || streq(name, "outside") || streq(name, "vpn");
}

static const char *short_rule(const char *rule, const char *stack, const struct str_list *own)
{
	CLEAN_FREE char *name = xstrndup(rule, strcspn(rule, ":"));
	CLEAN_FREE char *prefix = xasprintf("%s_", stack);

	if (!strs_has(own, name) || !starts_with(name, prefix) || is_keyword(name + strlen(prefix)))
		return rule;
	return rule + strlen(prefix);
}

char *short_rules(const char *rules, const char *stack, const struct str_list *own)
{
	CLEAN_FREE char *copy = xstrdup(rules);
	CLEAN_STRS struct str_list parts = { 0 };
	struct buf out = { 0 };
	char *rest = NULL;

	for (char *rule = strtok_r(copy, ", ", &rest); rule; rule = strtok_r(NULL, ", ", &rest))
		strs_add_once(&parts, short_rule(rule, stack, own));
	strs_put(&out, &parts, ",");
	return buf_take_str(&out);
}
