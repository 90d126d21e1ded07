/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What "meshctl why" says about files in anonymous volumes. */
#include "tests/support/why_world.h"

#define ABOVE "'ContainerSpec':{'Mounts':[{'Type':'volume','Source':'rows','Target':'/db'}]}"

static void add_writer(const char *path, const char *written)
{
	struct md_task *t = add_task(web, MD_TASK_RUNNING, 90);
	CLEAN_FREE char *json = xasprintf("'Written':[%s]", written);
	t->slot = tasks;
	smap_set(&t->status.anonymous, path, "5f0c");
	report(t, json);
}

/* Returns whether the nodes would be asked before a change. */
static bool is_asked_about(void)
{
	struct why_subject subject;
	why_subject_all(store, &subject);
	why_keep_anonymous(store, &subject);
	bool asked = subject.services.n;
	why_subject_fini(&subject);
	return asked;
}

static void written_files_are_a_warning_until_the_upgrade(void **)
{
	web = add_service(1, "web", ABOVE);
	add_writer("/db/data", "'5f0c'");
	expect("web", "warning anonymous-volume: no later task will get the files in /db/data",
	       "volume 5f0c|they are not in rows, which is mounted at /db|");
	expect("web", "", "upgrade all managers and this task's node before you change the service");
	expect("web", "", "mount a tmpfs there");
	assert_true(is_asked_about());
}

static void replicas_are_not_sent_to_one_volume(void **)
{
	web = add_service(1, "web", "");
	web->spec.mode.replicated = XNEW(struct md_replicated);
	web->spec.mode.replicated->replicas = (struct opt_u64){ true, 2 };
	add_writer("/data", "'5f0c'");
	add_writer("/data", "'5f0c'");
	expect("web", "warning anonymous-volume", "give each task a named volume");
	expect("web", "", "mesh.volumes=disposable");
	assert_true(answer.findings.n == 1 && !answer.findings.v[0].commands.n);
}

static void a_change_leaves_the_files_of_its_split_alone(void **)
{
	struct why_subject subject;
	web = add_service(1, "web", "");
	add_writer("/data", "'5f0c'");
	smap_set(&add_service(2, "front", "")->spec.labels, "mesh.split", "web=1");
	expect("front", "warning anonymous-volume", "/data");
	assert_int_equal(why_subject_find(store, "front", WHY_SERVICE, &subject, NULL), 0);
	why_keep_anonymous(store, &subject);
	assert_int_equal(subject.services.n, 0);
	why_subject_fini(&subject);
}

static void other_volumes_are_no_alarm(void **)
{
	enum { UNWRITTEN, SCRATCH, DISPOSABLE, KEPT, JOB, KINDS };
	for (int kind = 0; kind < KINDS; kind++, anew()) {
		web = add_service(1, "web", "");
		if (kind == DISPOSABLE)
			smap_set(&web->spec.labels, "mesh.volumes", "disposable");
		if (kind == KEPT)
			*LIST_ADD(&web->slot_volumes) = (struct md_slot_volume){ .slot = 1,
				                                                 .target = xstrdup("/data"),
				                                                 .name = xstrdup("5f0c") };
		if (kind == JOB)
			web->spec.mode.replicated_job = XNEW(struct md_replicated_job);
		add_writer(kind == SCRATCH ? "/var/cache/nginx" : "/data", kind == UNWRITTEN ? "" : "'5f0c'");
		assert_string_equal(assess("web"), "");
		assert_int_equal(is_asked_about(), kind == UNWRITTEN);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(written_files_are_a_warning_until_the_upgrade),
		TEST(replicas_are_not_sent_to_one_volume),
		TEST(a_change_leaves_the_files_of_its_split_alone),
		TEST(other_volumes_are_no_alarm),
	};
	return cmocka_run_group_tests_name("why_anonymous", tests, NULL, NULL);
}
