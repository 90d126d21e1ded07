/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which snapshots a restore takes, and which expire. An id is the day of January 2027 and a letter. */
#include "tests/support/test.h"
#include "base/os/clock.h"
#include "cli/backup/catalog.c"

static struct buf json;

static void add(const char *id, const char *time, const char *path, const char *tag)
{
	buf_printf(&json,
	           "%c{\"id\":\"%s\",\"paths\":[\"%s\"],\"tags\":[\"meshd\",\"%s\",\"cluster=a\",\"backup=2027-01-%s:"
	           "00:00Z\"]}",
	           json.len ? ',' : '[', id, path, tag, time);
}

static struct catalog parsed(void)
{
	struct catalog c = { 0 };
	buf_puts(&json, "]");
	assert_int_equal(catalog_parse(buf_str(&json), json.len, &c, NULL), 0);
	buf_fini(&json);
	return c;
}

static void assert_ids(struct str_list *ids, const char *want)
{
	CLEAN_BUF struct buf text = { 0 };
	strs_sort(ids);
	strs_put(&text, ids, " ");
	assert_string_equal(buf_str(&text), want);
	strs_clear(ids);
}

static void only_complete_days_count(void **)
{
	struct str_list ids = { 0 };
	int64_t now;
	add("01a", "01T03", "/cluster", "state=complete");
	add("01b", "01T03", "/rows.tar", "volume=rows");
	add("01c", "01T03", "/cluster", "cluster=another");
	add("02a", "02T03", "/cluster", "state=complete");
	add("02b", "02T09", "/cluster", "state=incomplete");
	add("03a", "03T03", "/cluster", "state=incomplete");
	add("04a", "04T03", "/rows.tar", "volume=rows"); /* its run was killed */
	add("05a", "05T01", "/cluster", "state=complete");
	add("05b", "05T03", "/cluster", "state=complete");
	add("20a", "20T03", "/cluster", "state=complete");
	CLEAN_CATALOG struct catalog c = parsed();
	assert_int_equal(clock_parse("2027-01-05T03:00:00Z", &now), 0);
	catalog_expired(&c, "a", now, 3, &ids);
	assert_ids(&ids, "02b 04a");
	catalog_expired(&c, "a", now, 2, &ids);
	assert_ids(&ids, "01a 01b 02b 04a");
	catalog_expired(&c, "a", now, 1, &ids);
	assert_ids(&ids, "01a 01b 02a 02b 03a 04a");
}

static void earlier_backups_fill_an_incomplete_one(void **)
{
	CLEAN_VEC struct saved_list states = { 0 }, contents = { 0 };
	struct str_list ids = { 0 };
	add("01a", "01T03", "/cluster", "state=complete");
	add("01b", "01T03", "/removed.tar", "volume=removed");
	add("02a", "02T03", "/cluster", "state=complete");
	add("02b", "02T03", "/rows.tar", "volume=rows");
	add("02c", "02T03", "/logs@n1.tar", "volume=logs");
	add("02d", "02T03", "/logs@n2.tar", "volume=logs");
	add("02e", "02T03", "/image@1.tar", "image=web:1");
	add("03a", "03T03", "/cluster", "state=incomplete");
	add("03c", "03T03", "/logs@n1.tar", "volume=logs");
	add("03e", "03T03", "/image@2.tar", "image=web:1");
	add("04b", "04T03", "/rows.tar", "volume=rows"); /* its run was killed */
	CLEAN_CATALOG struct catalog c = parsed();
	catalog_states(&c, CATALOG_ALL_CLUSTERS, &states);
	catalog_contents(&c, states.data[0], &contents);
	for (size_t i = 0; i < contents.len; i++)
		strs_add(&ids, contents.data[i]->id);
	assert_ids(&ids, "02b 02d 03c 03e");
}

static void a_tag_keeps_its_commas_and_spaces(void **)
{
	CLEAN_STRS struct str_list args = { 0 };
	catalog_add_tag(&args, "label", "note=a, 100%41 ");
	assert_null(strpbrk(args.v[0], ", "));
	add("01a", "01T03", "/rows.tar", args.v[0] + strlen("--tag="));
	CLEAN_CATALOG struct catalog c = parsed();
	assert_string_equal(saved_tag(c.v, "label"), "note=a, 100%41 ");
}

static void assert_named(const struct saved_list *states, const char *from, const char *want, bool mixed)
{
	CLEAN_VEC struct saved_list named = { 0 };
	struct str_list ids = { 0 };
	catalog_named(states, from, &named);
	for (size_t i = 0; i < named.len; i++)
		strs_add(&ids, named.data[i]->id);
	assert_ids(&ids, want);
	assert_int_equal(catalog_is_mixed(&named), mixed);
}

static void backups_of_two_clusters_are_told_apart(void **)
{
	CLEAN_VEC struct saved_list states = { 0 };
	add("01a", "01T03", "/cluster", "state=complete");
	add("02a", "02T03", "/cluster", "state=complete");
	add("02b", "02T03", "/cluster", "state=complete\",\"cluster=2b");
	CLEAN_CATALOG struct catalog c = parsed();
	catalog_states(&c, CATALOG_ALL_CLUSTERS, &states);
	assert_named(&states, "", "01a 02a 02b", true);
	assert_named(&states, "2027-01-02", "02a 02b", true);
	assert_named(&states, "2027-01-01", "01a", false);
	assert_named(&states, "a", "01a 02a", false);
	assert_named(&states, "2b/2027-01-02", "02b", false);
}

#define AND "\",\""
#define PART(time, file) AND "part=2027-01-" time ":00:00Z/" file

static void assert_expired(const struct catalog *c, const char *time, unsigned days, const char *want)
{
	struct str_list ids = { 0 };
	int64_t now;
	assert_int_equal(clock_parse(time, &now), 0);
	catalog_expired(c, "a", now, days, &ids);
	assert_ids(&ids, want);
}

static const struct saved *with_id(const struct catalog *c, const char *id)
{
	LIST_EACH(c, const struct saved, s)
		if (streq(s->id, id))
			return s;
	fail();
	return NULL;
}

static void assert_contents(const struct catalog *c, const char *state, const char *want)
{
	CLEAN_VEC struct saved_list contents = { 0 };
	struct str_list ids = { 0 };
	catalog_contents(c, with_id(c, state), &contents);
	for (size_t i = 0; i < contents.len; i++)
		strs_add(&ids, contents.data[i]->id);
	assert_ids(&ids, want);
}

static void an_unchanged_volume_outlasts_the_backup_that_stored_it(void **)
{
	add("01a", "01T03", "/cluster", "state=complete" PART("01T03", "files.tar") PART("01T03", "rows.tar"));
	add("01b", "01T03", "/files.tar", "volume=files");
	add("01c", "01T03", "/rows.tar", "volume=rows");
	add("09a", "09T03", "/cluster", "state=complete" PART("01T03", "files.tar") PART("09T03", "rows.tar"));
	add("09c", "09T03", "/rows.tar", "volume=rows");
	add("09d", "09T03", "/rows.tar", "volume=rows" AND "try=1");
	CLEAN_CATALOG struct catalog c = parsed();
	assert_contents(&c, "09a", "01b 09d");
	assert_expired(&c, "2027-01-11T03:00:00Z", 1, "01a 01c 09c");
}

static void a_volume_that_always_fails_does_not_stop_expiry(void **)
{
	add("01a", "01T03", "/cluster", "state=complete");
	add("01b", "01T03", "/rows.tar", "volume=rows");
	add("02a", "02T03", "/cluster", "state=incomplete");
	add("02c", "02T03", "/broken.tar", "volume=broken"); /* This is its last copy. */
	add("03a", "03T03", "/cluster", "state=incomplete");
	add("03b", "03T03", "/rows.tar", "volume=rows");
	add("04a", "04T03", "/cluster", "state=incomplete");
	add("04b", "04T03", "/rows.tar", "volume=rows");
	add("05a", "05T03", "/cluster", "state=incomplete");
	add("05b", "05T03", "/rows.tar", "volume=rows");
	CLEAN_CATALOG struct catalog c = parsed();
	assert_expired(&c, "2027-01-05T03:00:00Z", 2, "03a 03b");
}

static void a_backup_that_has_lost_data_is_not_complete(void **)
{
	add("01a", "01T03", "/cluster", "state=complete" PART("01T03", "rows.tar"));
	add("01b", "01T03", "/rows.tar", "volume=rows");
	add("02a", "02T03", "/cluster", "state=complete" PART("02T03", "rows.tar"));
	CLEAN_CATALOG struct catalog forgotten = parsed();
	assert_true(saved_is_complete(with_id(&forgotten, "01a")));
	assert_false(saved_is_complete(with_id(&forgotten, "02a")));
	assert_contents(&forgotten, "02a", "01b");

	add("01a", "01T03", "/cluster", "state=complete");
	add("02a", "02T03", "/cluster", "state=incomplete" AND "damaged=true");
	CLEAN_CATALOG struct catalog damaged = parsed();
	assert_false(saved_is_complete(with_id(&damaged, "01a")));
	assert_expired(&damaged, "2027-01-09T03:00:00Z", 1, "");

	add("01a", "01T03", "/cluster", "state=complete");
	add("02a", "02T03", "/cluster", "state=incomplete" AND "damaged=true");
	add("03a", "03T03", "/cluster", "state=complete");
	CLEAN_CATALOG struct catalog repaired = parsed();
	assert_true(saved_is_complete(with_id(&repaired, "01a")));
}

static void a_copy_and_its_original_keep_each_others_backups(void **)
{
	add("01a", "01T03", "/cluster", "state=complete");
	add("02a", "02T03", "/cluster", "state=complete");
	add("02b", "02T03", "/rows.tar", "volume=rows");
	add("02c", "02T03", "/cluster", "state=complete" AND "writer=restored" PART("02T03", "rows.tar"));
	add("02d", "02T03", "/rows.tar", "volume=rows" AND "writer=restored");
	CLEAN_CATALOG struct catalog c = parsed();
	assert_contents(&c, "02a", "02b");
	assert_contents(&c, "02c", "02d");
	assert_expired(&c, "2027-01-09T03:00:00Z", 1, "01a");

	assert_ptr_equal(catalog_rival(&c, "a", "restored", "2027-01-01T03:00:00Z"), with_id(&c, "02a"));
	assert_null(catalog_rival(&c, "a", "restored", "2027-01-02T03:00:00Z"));
	assert_null(catalog_rival(&c, "b", "restored", "2027-01-01T03:00:00Z"));
}

/* Compares the ids of the stack's volumes in the latest backup, and then the names of those that it lacks. */
static void assert_stack(const struct catalog *c, const char *stack, const char *want)
{
	CLEAN_VEC struct saved_list states = { 0 }, volumes = { 0 };
	struct str_list words = { 0 };

	catalog_states(c, "a", &states);
	catalog_stack(c, states.data[0], stack, &volumes, &words);
	for (size_t i = 0; i < volumes.len; i++)
		strs_add(&words, volumes.data[i]->id);
	assert_ids(&words, want);
}

#define AND "\",\""

static void the_list_of_a_backup_says_which_stacks_a_volume_has(void **)
{
	add("01a", "01T03", "/cluster", "state=complete");
	add("01b", "01T03", "/rows.tar", "volume=rows" AND "stack=old");
	add("01c", "01T03", "/deleted.tar", "volume=deleted" AND "stack=old");
	add("02a", "02T03", "/cluster",
	    "state=complete" AND "lists=stacks" AND "deployed=blog" AND "member=shop rows" AND "member=blog rows" AND
	    "member=shop files" AND "member=blog failed");
	add("02b", "02T03", "/rows.tar", "volume=rows");
	add("02c", "02T03", "/files.tar", "volume=files");
	CLEAN_CATALOG struct catalog c = parsed();
	assert_stack(&c, "shop", "02b 02c");
	assert_stack(&c, "blog", "02b failed");
	assert_stack(&c, "old", "01c 02b");
	assert_stack(&c, "other", "");
}

static void the_backup_of_an_unfinished_restore_does_not_expire(void **)
{
	struct str_list ids = { 0 };
	int64_t now;
	add("01a", "01T03", "/cluster", "state=complete");
	add("01b", "01T03", "/rows.tar", "volume=rows");
	add("02a", "02T03", "/cluster", "state=complete");
	add("05a", "05T03", "/cluster", "state=complete");
	CLEAN_CATALOG struct catalog c = parsed();
	assert_int_equal(clock_parse("2027-01-05T03:00:00Z", &now), 0);
	catalog_expired(&c, "a", now, 1, &ids);
	catalog_spare(&c, "a", "2027-01-01T03:00:00Z", &ids);
	assert_ids(&ids, "02a");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_complete_days_count),
		cmocka_unit_test(earlier_backups_fill_an_incomplete_one),
		cmocka_unit_test(backups_of_two_clusters_are_told_apart),
		cmocka_unit_test(an_unchanged_volume_outlasts_the_backup_that_stored_it),
		cmocka_unit_test(a_volume_that_always_fails_does_not_stop_expiry),
		cmocka_unit_test(a_backup_that_has_lost_data_is_not_complete),
		cmocka_unit_test(a_copy_and_its_original_keep_each_others_backups),
		cmocka_unit_test(the_list_of_a_backup_says_which_stacks_a_volume_has),
		cmocka_unit_test(the_backup_of_an_unfinished_restore_does_not_expire),
		cmocka_unit_test(a_tag_keeps_its_commas_and_spaces),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
