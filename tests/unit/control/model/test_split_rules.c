/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The labels that give chosen clients to a service. */
#include "base/core/mem.h"
#include "control/model/labels/labels.h"
#include "tests/support/test.h"

static void rules_come_in_the_order_in_which_they_decide(void **)
{
	struct str_map labels = { 0 };
	struct md_labels t;
	struct buf text = { 0 };
	smap_set(&labels, MD_LABEL_SPLIT_FROM, "a=10.1.2.3/8, b=10.0.0.7,c=2001:DB8::1/33,d=0.0.0.0/0,e=::/0");
	smap_set(&labels, MD_LABEL_SPLIT_COOKIE, "f=beta=x=,g=Beta,h=beta");
	smap_set(&labels, MD_LABEL_SPLIT_HEADER, "i=X-User:a@b.c:1,j=X-User");
	assert_int_equal(md_labels_parse(&labels, &t, NULL), 0);
	assert_true(md_names_services(&labels));
	for (size_t i = 0; i < t.split_rules.part.n; i++) {
		const struct md_split_rule *r = &t.split_rules.part.v[i];
		buf_printf(&text, "%s %d %s %s|", r->service, r->match, r->name ? r->name : "-",
		           r->value ? r->value : "-");
	}
	CLEAN_FREE char *got = buf_take_str(&text);
	assert_string_equal(got, "i 0 X-User a@b.c:1|j 0 X-User -|f 1 beta x=|g 1 Beta -|h 1 beta -|"
	                         "c 2 - 2001:db8::/33|b 2 - 10.0.0.7/32|a 2 - 10.0.0.0/8|d 2 - 0.0.0.0/0|e 2 - ::/0|");
	md_labels_fini(&t);
	smap_clear(&labels);
}

static void refused(const char *label, const char *value, const char *words)
{
	struct str_map labels = { 0 };
	struct mesh_err err = { 0 };
	struct md_labels t;
	smap_set(&labels, label, value);
	int rc = md_labels_parse(&labels, &t, &err);
	const char *text = mesh_err_text(&err, rc);
	if (rc != MESH_E_INVALID || !strstr(text, label) || !strstr(text, words))
		fail_msg("%s=%s: %s", label, value, text);
	md_labels_fini(&t);
	smap_clear(&labels);
}

static void bad_parts_are_refused(void **)
{
	static const char *const ranges[] = { "10.0.0.0/8",    "=10.0.0.0/8", "a=",
		                              "a=10.0.0.0/33", "a=office",    "a=::ffff:10.0.0.0/104" };
	static const char *const headers[] = { "a",       "a=",       "a=:1",     "a=X:",   "a=X=1",    "a=X:\"1\"",
		                               "a=X:1\n", "a=X:%[a]", "a=X:$ENV", "a=X):1", "a=X:1\\2", "a#=X" };
	for (size_t i = 0; i < ARRAY_SIZE(ranges); i++)
		refused(MD_LABEL_SPLIT_FROM, ranges[i], "is not SERVICE=RANGE");
	for (size_t i = 0; i < ARRAY_SIZE(headers); i++)
		refused(MD_LABEL_SPLIT_HEADER, headers[i], "is not SERVICE=NAME[:VALUE]");
	refused(MD_LABEL_SPLIT_COOKIE, "a=beta:1", "is not SERVICE=NAME[=VALUE]");
	refused(MD_LABEL_SPLIT_COOKIE, "a=beta=1;b", "is not SERVICE=NAME[=VALUE]");
	refused(MD_LABEL_SPLIT_COOKIE, " ,", "empty");
	refused(MD_LABEL_SPLIT_FROM, "a=10.0.0.0/8,b=10.1.0.0/8", "the same clients to 'a'");
	refused(MD_LABEL_SPLIT_HEADER, "a=X-Beta,b=x-beta:1", "the same clients to 'a'");
	refused(MD_LABEL_SPLIT_COOKIE, "a=beta=1,b=beta=1", "the same clients to 'a'");

	struct buf many = { 0 };
	for (int i = 0; i <= MD_SPLIT_RULES_MAX; i++)
		buf_printf(&many, "a=10.0.0.%d,", i);
	CLEAN_FREE char *text = buf_take_str(&many), *long_value = xasprintf("a=X:%0*d", MD_SPLIT_VALUE_MAX + 1, 0);
	refused(MD_LABEL_SPLIT_FROM, text, "more than 64");
	refused(MD_LABEL_SPLIT_HEADER, long_value, "1 to 128");
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(rules_come_in_the_order_in_which_they_decide),
		                            cmocka_unit_test(bad_parts_are_refused) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
