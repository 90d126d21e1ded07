/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/api/common/filters.h"
#include "tests/support/test.h"

/* An object with facts of all types, and a table with all ways to match. */
struct facts {
	const char *name, *id;
	struct str_list nets, names, tags, ports;
	const struct str_map *labels;
	int64_t code, created;
	bool dangling;
};
#define FACT(f) offsetof(struct facts, f)
static const struct filter_def defs[] = {
	{ "name", FILTER_EXACT, FACT(name), NULL },
	{ "status", FILTER_EXACT, FACT(name), " up down " },
	{ "id", FILTER_PREFIX, FACT(id), NULL },
	{ "like", FILTER_PATTERN, FACT(name), NULL },
	{ "net", FILTER_ANY, FACT(nets), NULL },
	{ "net-starts", FILTER_STARTS, FACT(nets), NULL },
	{ "names", FILTER_PATTERNS, FACT(names), NULL },
	{ "tag", FILTER_GLOB, FACT(tags), NULL },
	{ "port", FILTER_PORTS, FACT(ports), NULL },
	{ "label", FILTER_LABELS, FACT(labels), NULL },
	{ "label!", FILTER_NO_LABELS, FACT(labels), NULL },
	{ "exited", FILTER_NUMBER, FACT(code), NULL },
	{ "dangling", FILTER_BOOL, FACT(dangling), NULL },
	{ "until", FILTER_UNTIL, FACT(created), NULL },
	{ "before", FILTER_BEFORE, FACT(created), NULL },
	{ "since", FILTER_SINCE, FACT(created), NULL },
	{ "all", FILTER_ASKED, 0, NULL },
	{ NULL, 0, 0, NULL },
};
#define NOW (1000 * NS_PER_SEC)

static struct filters parse(const char *text)
{
	struct filters f = { 0 };
	struct mesh_err err = { 0 };
	if (filters_parse(text, defs, NOW, &f, &err))
		fail_msg("%s: %s", text, err.msg);
	return f;
}

static void refuse(const char *text, const char *want)
{
	struct filters f = { 0 };
	struct mesh_err err = { 0 };
	assert_int_equal(filters_parse(text, defs, NOW, &f, &err), MESH_E_INVALID);
	if (!strstr(err.msg, want))
		fail_msg("%s: want %s, got %s", text, want, err.msg);
	filters_clear(&f);
}

static void both_encodings(void **)
{
	static const char *const texts[] = { "{\"name\":{\"web\":true,\"db\":true,\"no\":false}}",
		                             "{\"name\":[\"web\",\"db\"]}" };
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
		struct filters f = parse(texts[i]);
		assert_true(filters_match(&f, &(struct facts){ .name = "web" }));
		assert_true(filters_match(&f, &(struct facts){ .name = "db" }));
		assert_false(filters_match(&f, &(struct facts){ .name = "no" }));
		assert_false(filters_match(&f, &(struct facts){ .name = NULL }));
		filters_clear(&f);
	}
}

/* For each way to match, a filter that matches and one that does not. */
static void each_filter_has_its_effect(void **)
{
	static const char *const fits[] = {
		"{\"name\":[\"web\"]}",
		"{\"id\":[\"ab\"]}",
		"{\"like\":[\"^web$\"]}",
		"{\"like\":[\"e\"]}",
		"{\"like\":[\"^w[a-f]b|^db\"]}",
		"{\"net\":[\"blue\"]}",
		"{\"net-starts\":[\"bl\"]}",
		"{\"names\":[\"^/web$\"]}",
		"{\"names\":[\"^web$\"]}",
		"{\"tag\":[\"busybox\"]}",
		"{\"tag\":[\"busybox:1*\"]}",
		"{\"tag\":[\"busy*\"]}",
		"{\"tag\":[\"localhost:5000/x\"]}",
		"{\"tag\":[\"*/x\"]}",
		"{\"port\":[\"80\"]}",
		"{\"port\":[\"70-90/tcp\"]}",
		"{\"label\":[\"a\",\"b=1\"]}",
		"{\"label!\":[\"keep\",\"a=9\"]}",
		"{\"exited\":[\"3\"]}",
		"{\"exited\":[\"3\",\"4\"]}",
		"{\"dangling\":[true]}",
		"{\"until\":[\"100s\"]}",
		"{\"until\":[\"1970-01-01T00:15:00Z\"]}",
		"{\"until\":[\"1970-01-01T00:15:00\"]}",
		"{\"until\":[\"900\"]}",
		"{\"until\":[\"1970-01-02\"]}",
	};
	static const char *const others[] = {
		"{\"name\":[\"we\"]}",
		"{\"id\":[\"b\"]}",
		"{\"like\":[\"^we$\"]}",
		"{\"like\":[\"[.]\"]}",
		"{\"net\":[\"bl\"]}",
		"{\"net-starts\":[\"lu\"]}",
		"{\"names\":[\"^eb\"]}",
		"{\"tag\":[\"busybo\"]}",
		"{\"tag\":[\"localhost\"]}",
		"{\"tag\":[\"*/*/x\"]}",
		"{\"port\":[\"81\"]}",
		"{\"port\":[\"80/udp\"]}",
		"{\"label\":[\"a\",\"b=2\"]}",
		"{\"label\":[\"aa\"]}",
		"{\"label!\":[\"a\",\"keep\"]}",
		"{\"label!\":[\"b=1\"]}",
		"{\"exited\":[\"4\"]}",
		"{\"dangling\":{\"0\":true}}",
		"{\"until\":[\"101s\"]}",
		"{\"until\":[\"101s\",\"1s\"]}",
		"{\"until\":[\"899.999999999\"]}",
		/* filters_refer was not called */
		"{\"before\":[\"x\"]}",
		"{\"since\":[\"x\"]}",
		/* all filters must match */
		"{\"name\":[\"web\"],\"port\":[\"81\"]}",
	};
	struct str_map labels = { 0 };
	struct facts o = {
		.name = "web", .id = "abcd", .labels = &labels, .code = 3, .created = 900 * NS_PER_SEC, .dangling = true
	};
	strs_add(&o.nets, "red");
	strs_add(&o.nets, "blue");
	strs_add(&o.names, "web");
	strs_add(&o.names, "/web");
	strs_add(&o.tags, "busybox:1.35");
	strs_add(&o.tags, "localhost:5000/x:2");
	strs_add(&o.ports, "443/tcp");
	strs_add(&o.ports, "80/tcp");
	smap_set(&labels, "a", "x");
	smap_set(&labels, "b", "1");
	for (size_t i = 0; i < ARRAY_SIZE(fits) + ARRAY_SIZE(others); i++) {
		bool fit = i < ARRAY_SIZE(fits);
		const char *text = fit ? fits[i] : others[i - ARRAY_SIZE(fits)];
		struct filters f = parse(text);
		if (filters_match(&f, &o) != fit)
			fail_msg("%s %s", text, fit ? "does not fit" : "fits");
		filters_clear(&f);
	}
	strs_clear(&o.nets);
	strs_clear(&o.names);
	strs_clear(&o.tags);
	strs_clear(&o.ports);
	smap_clear(&labels);
}

static int stands_at(void *, const char *value, int64_t *at, struct mesh_err *err)
{
	*at = 5;
	return streq(value, "five") ? 0 : mesh_fail(err, MESH_E_NOT_FOUND, "no such thing: %s", value);
}

static void before_and_since_ask_where_that_is(void **)
{
	struct mesh_err err = { 0 };
	struct filters f = parse("{\"before\":[\"five\"]}");
	assert_int_equal(filters_refer(&f, "before", stands_at, NULL, &err), 0);
	assert_int_equal(filters_refer(&f, "since", stands_at, NULL, &err), 0);
	assert_true(filters_match(&f, &(struct facts){ .created = 4 }));
	assert_false(filters_match(&f, &(struct facts){ .created = 5 }));
	filters_clear(&f);
	f = parse("{\"since\":[\"five\"]}");
	assert_int_equal(filters_refer(&f, "since", stands_at, NULL, &err), 0);
	assert_true(filters_match(&f, &(struct facts){ .created = 6 }));
	assert_false(filters_match(&f, &(struct facts){ .created = 5 }));
	filters_clear(&f);
	f = parse("{\"since\":[\"six\"]}");
	assert_int_equal(filters_refer(&f, "since", stands_at, NULL, &err), MESH_E_NOT_FOUND);
	assert_false(filters_match(&f, &(struct facts){ .created = 6 }));
	filters_clear(&f);
}

static void nothing_is_no_filter(void **)
{
	static const char *const texts[] = { NULL, "", "{}", "{\"name\":{}}", "{\"like\":[]}", "{\"until\":[]}" };
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
		struct filters f = parse(texts[i]);
		assert_true(filters_match(&f, &(struct facts){ .name = "x" }));
		assert_true(filters_bool(&f, "all", true));
		filters_clear(&f);
	}
}

static void nonsense_is_refused(void **)
{
	refuse("{\"nix\":[\"a\"]}", "invalid filter 'nix'");
	refuse("[]", "expected an object");
	refuse("{", "invalid JSON");
	refuse("{\"name\":5}", "invalid filter 'name'");
	refuse("{\"name\":[5]}", "expected strings");
	refuse("{\"name\":{\"a\":\"b\"}}", "expected {value: true}");
	refuse("{\"status\":[\"sideways\"]}", "invalid filter 'status=sideways'");
	refuse("{\"status\":[\"up down\"]}", "invalid filter 'status=up down'");
	refuse("{\"dangling\":[\"maybe\"]}", "invalid filter 'dangling=maybe'");
	refuse("{\"all\":[\"0\",\"1\"]}", "more than one value");
	refuse("{\"until\":[\"yesterday\"]}", "invalid filter 'until=yesterday'");
	refuse("{\"exited\":[\"none\"]}", "expected a number");
	refuse("{\"port\":[\"80:90\"]}", "invalid filter 'port=80:90'");
	refuse("{\"port\":[\"90-80\"]}", "invalid filter");
	refuse("{\"port\":[\"99999\"]}", "invalid filter");
	refuse("{\"like\":[\"a(b\"]}", "invalid filter 'like=a(b'");
	refuse("{\"like\":[\"\\\\d\"]}", "before punctuation only");
	refuse("{\"like\":[\"ok\",\"((a{255}){255}){255}\"]}", "counts in braces");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(both_encodings),
		cmocka_unit_test(each_filter_has_its_effect),
		cmocka_unit_test(before_and_since_ask_where_that_is),
		cmocka_unit_test(nothing_is_no_filter),
		cmocka_unit_test(nonsense_is_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
