/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Texts that earlier versions have stored get their codes once. */
#include "control/migrate/conversions.h"
#include "control/model/objects/secret.h"
#include "control/model/routes/certificate.h"
#include "tests/support/why_world.h"

/* Commits what the test has made, then converts until nothing is left. Returns the number of converted objects. */
static size_t convert(void (*conversion)(struct store_tx *))
{
	size_t total = 0;

	commit_tx(store, tx);
	for (int calls = 0; calls < 5; calls++) {
		tx = store_tx_new(store, NOW);
		conversion(tx);
		size_t changes = store_tx_changes(tx);
		if (!changes)
			return total;

		assert_true(changes <= MIGRATE_OBJECTS_MAX);
		total += changes;
		commit_tx(store, tx);
	}
	fail_msg("the conversion does not end");
	return total;
}

static struct md_task *add_error(const char *err)
{
	struct md_task *t = add_task(web, MD_TASK_FAILED, 1);
	str_set(&t->status.err, err);
	return t;
}

static const struct md_task_status *last_status()
{
	const struct md_task *t = store_get(store, STORE_TASK, id('t', tasks));
	return &t->status;
}

static void errors_of_tasks_get_causes_and_subjects(void **)
{
	static const struct {
		const char *err, *image;
		enum cause cause;
		const char *subject;
	} rows[] = {
		{ "task: non-zero exit (137): out of memory", "a", CAUSE_OUT_OF_MEMORY },
		{ "task: non-zero exit (1): dockerexec: unhealthy container", "container", CAUSE_UNHEALTHY },
		{ "No such image: r.test/tls/unauthorized:1", "r.test/tls/unauthorized:1@sha256:0", CAUSE_NO_IMAGE },
		{ "No such image: registry (registry docker.io: Could not resolve host)", "registry",
		  CAUSE_REGISTRY_UNREACHABLE },
		{ "cannot pull a: registry r: HTTP status 500: no space left on device", "a", CAUSE_REGISTRY_ERROR },
		{ "waits for volume d, which is moving to n2", "volume", CAUSE_AWAITS_MOVE },
		{ "waits for volume d on n2, which is down", "a", CAUSE_AWAITS_VOLUME },
		{ "starting container failed: chdir to `/x`: Not a directory", "a", CAUSE_WORKDIR },
		{ "invalid mount config: bind source path does not exist: /a b", "a", CAUSE_BIND_SOURCE, "/a b" },
		{ "secret key not found", "a", CAUSE_SECRET, "key" },
		{ "config page: no such template", "a", CAUSE_CONFIG, "page" },
		{ "secret ", "a", CAUSE_SECRET },
		{ "starting container failed: timed out", "a", CAUSE_NONE },
		{ "something that nobody has foreseen", "a", CAUSE_NONE },
		{ "", "a", CAUSE_NONE },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		web = add_service(1, "web", "");
		str_set(&add_error(rows[i].err)->spec.container->image, rows[i].image);
		assert_int_equal(convert(migrate_task_causes), rows[i].cause != CAUSE_NONE);
		if (last_status()->cause != rows[i].cause || !streq(last_status()->subject, rows[i].subject))
			fail_msg("%s: cause %d", rows[i].err, (int)last_status()->cause);
	}
}

static void only_the_wait_for_a_report_replaces_a_stored_cause(void **)
{
	static const struct {
		const char *message;
		enum cause was, is;
	} rows[] = {
		{ "starting: waiting until it listens", CAUSE_NONE, CAUSE_AWAITS_LISTENER },
		{ "node removed", CAUSE_NONE, CAUSE_NODE_REMOVED },
		{ "waiting for its node to say what became of it", CAUSE_AWAITS_PATH, CAUSE_AWAITS_REPORT },
		{ "started", CAUSE_OTHER, CAUSE_OTHER },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		web = add_service(1, "web", "");
		struct md_task *t = add_error("no space left on device");
		str_set(&t->status.message, rows[i].message);
		t->status.cause = rows[i].was;
		convert(migrate_task_causes);
		assert_int_equal(last_status()->cause, rows[i].is);
	}
}

static void a_wait_with_a_cause_gets_its_parts(void **)
{
	web = add_service(1, "web", "");
	add_error("waits for volume d. To start empty: meshctl volume forget d")->status.cause = CAUSE_AWAITS_VOLUME;
	assert_int_equal(convert(migrate_task_causes), 1);

	const struct md_task_status *s = last_status();
	assert_int_equal(s->parts->fact_len, strlen("waits for volume d"));
	assert_true(starts_with(s->err + s->parts->advice_at, "start empty"));
	assert_true(s->parts->advises_forget);
}

static void unknown_texts_do_not_use_up_a_call(void **)
{
	web = add_service(1, "web", "");
	for (size_t i = 0; i <= MIGRATE_OBJECTS_MAX; i++)
		add_error("unknown");
	for (size_t i = 0; i <= MIGRATE_OBJECTS_MAX; i++)
		add_error("task: non-zero exit (1)");
	assert_int_equal(convert(migrate_task_causes), MIGRATE_OBJECTS_MAX + 1);
}

static void a_silent_node_gets_its_cause(void **)
{
	struct md_node *silent = store_tx_edit(tx, STORE_NODE, id('n', 1));
	struct md_node *demoted = store_tx_edit(tx, STORE_NODE, id('n', 2));
	str_set(&silent->status.message, "no heartbeat from most nodes");
	str_set(&demoted->status.message, "demoted after no heartbeat");
	assert_int_equal(convert(migrate_node_causes), 1);

	const struct md_node *n = store_get(store, STORE_NODE, id('n', 1));
	assert_int_equal(n->status.cause, CAUSE_NO_HEARTBEAT);
}

static void a_halted_update_gets_its_task(void **)
{
	static const struct {
		const char *words;
		bool task_exists, blames;
	} rows[] = {
		{ "update paused due to failure or early termination of task", true, true },
		{ "update rolled back due to failure or early termination of task", true, true },
		{ "update paused due to failure or early termination of task", false, false },
		{ "update in progress: waiting for task", true, false },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		web = add_service(1, "web", "");
		add_exit(web, 1, 9);
		add_exit(web, 1, 5);
		web->update_status = XNEW(struct md_update_status);
		web->update_status->message =
			xasprintf("%s %s", rows[i].words, id('t', rows[i].task_exists ? tasks : 0));
		assert_int_equal(convert(migrate_failed_tasks), rows[i].blames);

		const struct md_service *svc = store_get(store, STORE_SERVICE, id('s', 1));
		assert_string_equal(svc->update_status->failed_task.s, rows[i].blames ? id('t', tasks) : "");
	}
}

static void errors_of_certificates_get_causes(void **)
{
	static const struct {
		const char *error;
		enum cause was, is;
	} rows[] = {
		{ "rateLimited: too many orders", CAUSE_NONE, CAUSE_ACME_LIMIT },
		{ "rateLimited: too many orders", CAUSE_OTHER, CAUSE_OTHER },
		{ "unknown", CAUSE_NONE, CAUSE_NONE },
		{ nullptr, CAUSE_NONE, CAUSE_NONE },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++, anew()) {
		struct md_secret *made = store_tx_create(tx, STORE_SECRET, id('k', 1));
		made->spec.name = xstrdup("certificate");
		made->certificate = XNEW(struct md_certificate);
		made->certificate->host = xstrdup("a.test");
		made->certificate->cause = rows[i].was;
		str_set(&made->certificate->error, rows[i].error);
		assert_int_equal(convert(migrate_certificate_causes), rows[i].was != rows[i].is);

		const struct md_secret *stored = store_get(store, STORE_SECRET, id('k', 1));
		assert_int_equal(stored->certificate->cause, rows[i].is);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(errors_of_tasks_get_causes_and_subjects),
		TEST(only_the_wait_for_a_report_replaces_a_stored_cause),
		TEST(a_wait_with_a_cause_gets_its_parts),
		TEST(unknown_texts_do_not_use_up_a_call),
		TEST(a_silent_node_gets_its_cause),
		TEST(a_halted_update_gets_its_task),
		TEST(errors_of_certificates_get_causes),
	};
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
