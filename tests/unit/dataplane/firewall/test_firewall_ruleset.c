/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which rules concern clients, and where ours belong. */
#include <stdio.h>

#include "dataplane/parts/firewall/ruleset.h"
#include "tests/support/test.h"

/* "[?][DEVICE>]ACTION": "?" is a condition; an action that is no verdict is a chain. */
static struct fw_rule rule_of(char *word, uint64_t handle)
{
	struct fw_rule r = { .conditional = *word == '?', .at = handle };
	word += r.conditional;
	if (strchr(word, '>'))
		snprintf(r.out, sizeof(r.out), "%s", strsep(&word, ">"));
	r.tagged = streq(word, "tasks");
	r.action = streq(word, "accept") || r.tagged ? FW_ACCEPT
	           : streq(word, "drop")             ? FW_REFUSE
	           : streq(word, "log")              ? FW_LOG
	                                             : FW_JUMP;
	r.chain = r.action == FW_JUMP ? xstrdup(word) : NULL;
	return r;
}

/* "CHAIN[!]: RULE RULE; CHAIN: ...". "!" is the policy drop. Handles count from 1. */
static struct fw_table *table_of(struct fw_tables *all, const char *name, const char *text)
{
	struct fw_table *t = fw_table_add(all, name, FW_IPV4);
	CLEAN_FREE char *copy = xstrdup(text);
	uint64_t handle = 0;
	for (char *rest = copy, *line; (line = strsep(&rest, ";"));) {
		char *head = strsep(&line, ":");
		head += strspn(head, " ");
		const char *chain = strsep(&head, "!");
		struct fw_chain *c = fw_chain_of(t, chain);
		c->drops = head;
		c->hooked = streq(chain, "FORWARD") || streq(chain, "PREROUTING");
		for (char *word; (word = strsep(&line, " "));)
			if (*word)
				vec_push(&c->rules, rule_of(word, ++handle));
	}
	return t;
}

static void test_what_concerns_clients(void **)
{
	static const struct {
		const char *why, *table, *text;
		bool concerns;
	} rows[] = {
		{ "a rule in raw", "raw", "PREROUTING: ?drop", true },
		{ "one that logs", "filter", "FORWARD: ?log", true },
		{ "one for the host", "filter", "INPUT!: ?drop; FORWARD:", false },
		{ "a chain that nothing reaches", "filter", "FORWARD: ?accept; spare: drop", false },
		{ "fail2ban", "filter", "FORWARD!: DOCKER-USER; DOCKER-USER: ?f2b; f2b: ?drop", true },
		{ "DOCKER-USER without a jump", "filter", "DOCKER-USER: ?drop", true },
		{ "a list of allowed clients", "filter", "FORWARD: DOCKER-USER; DOCKER-USER: ?accept drop", true },
		{ "dockerd alone", "filter",
		  "FORWARD!: DOCKER-USER DOCKER; DOCKER-USER:; DOCKER: ?docker0>drop br+>drop", false },
		{ "a prefix of our devices", "filter", "FORWARD: me+>drop", true },
		{ "ufw's default", "filter",
		  "FORWARD!: ufw-after-logging-forward no; ufw-after-logging-forward: ?log; no: drop", false },
		{ "a last rule for all", "filter", "FORWARD: ?accept drop", false },
		{ "one for all before DOCKER-USER", "filter", "FORWARD: drop DOCKER-USER; DOCKER-USER:", true },
		{ "the policy of another table", "wall", "FORWARD!: ?accept", true },
		{ "a circle", "wall", "FORWARD: a; a: b; b: a missing", false },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct fw_tables all = { 0 };
		if (fw_concerns(table_of(&all, rows[i].table, rows[i].text), "mesh") != rows[i].concerns)
			fail_msg("%s", rows[i].why);
		fw_tables_fini(&all);
	}
}

static void test_where_our_rules_belong(void **)
{
	static const struct {
		const char *text;
		bool wanted;
		const char *step; /* a rule and the handle that it goes before, or the handle to delete */
	} rows[] = {
		{ "FORWARD: ?drop", true, "" },
		{ "FORWARD!: ?drop", true, "meshfw 0" },
		{ "FORWARD: ?drop drop", true, "meshfw 2" },
		{ "FORWARD!: ?drop ufw6-after-logging-forward drop", true, "meshfw 2" },
		{ "FORWARD!: ?drop meshfw>accept ?accept", true, "" },
		{ "FORWARD!: meshfw>accept meshfw>accept", true, "-2" },
		{ "FORWARD!: meshfw>accept DOCKER-USER", true, "meshfw 0" },
		{ "FORWARD!: meshfw>accept DOCKER-USER meshfw>accept", true, "-1" },
		{ "FORWARD: drop meshfw>accept", true, "meshfw 1" },
		{ "FORWARD!: ?meshfw>accept meshfw>accept", false, "-2" },
		{ "DOCKER-USER: ?drop", true, "mesh+ 0" },
		{ "FORWARD: ?accept; DOCKER-USER: ?drop", true, "mesh+ 1" },
		{ "FORWARD: mesh+>DOCKER-USER; DOCKER-USER: ?drop", true, "" },
		{ "FORWARD: mesh+>DOCKER-USER; DOCKER-USER: ?drop", false, "-1" },
		{ "FORWARD: mesh+>DOCKER-USER; DOCKER-USER:", true, "-1" },
		{ "FORWARD: DOCKER-USER mesh+>DOCKER-USER; DOCKER-USER: ?drop", true, "-2" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct fw_tables all = { 0 };
		struct fw_wanted w = { "mesh", "meshfw", rows[i].wanted, rows[i].wanted };
		struct fw_step s = fw_step_plan(table_of(&all, "filter", rows[i].text), &w);
		char got[64] = "";
		if (s.kind != FW_DONE)
			snprintf(got, sizeof(got), "%s%c%d", s.rule.out, s.kind == FW_ADD ? ' ' : '-', (int)s.rule.at);
		if (!streq(got, rows[i].step))
			fail_msg("%s: '%s'", rows[i].text, got);
		assert_int_equal(fw_step_plan(table_of(&all, "wall", rows[i].text), &w).kind, FW_DONE);
		fw_tables_fini(&all);
	}
}

static void test_the_rule_for_tasks_comes_before_the_default(void **)
{
	static const struct {
		const char *text;
		enum fw_step_kind kind;
		uint64_t at;
	} rows[] = {
		{ "FORWARD: ?drop", FW_DONE },
		{ "FORWARD!: ?drop", FW_ADD },
		{ "FORWARD: ?drop drop", FW_ADD, 2 },
		{ "FORWARD: drop ?tasks", FW_ADD, 1 },
		{ "FORWARD: ?tasks drop ?tasks", FW_DELETE, 3 },
		{ "FORWARD!: ?tasks DOCKER-USER", FW_ADD },
		{ "FORWARD!: DOCKER-USER ?tasks", FW_DONE },
		{ "FORWARD: ?tasks", FW_DELETE, 1 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct fw_tables all = { 0 };
		struct fw_step s = fw_step_plan(table_of(&all, "filter", rows[i].text),
		                                &(struct fw_wanted){ "mesh", "meshfw", .tasks = true });
		if (s.kind != rows[i].kind || s.rule.at != rows[i].at || s.rule.tagged != (s.kind == FW_ADD))
			fail_msg("%s", rows[i].text);
		fw_tables_fini(&all);
	}
}

static void test_tables_with_names_like_ours(void **)
{
	assert_true(fw_is_own_table("mesh", "mesh") && fw_is_own_table("mesh_lb", "mesh"));
	assert_false(fw_is_own_table("mesh_filter", "mesh") || fw_is_own_table("me", "mesh"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_what_concerns_clients),
		cmocka_unit_test(test_where_our_rules_belong),
		cmocka_unit_test(test_the_rule_for_tasks_comes_before_the_default),
		cmocka_unit_test(test_tables_with_names_like_ours),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
