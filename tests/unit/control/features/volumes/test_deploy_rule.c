/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a deploy does with a mount whose file names another source than the service has had. */
#include "tests/support/folder_world.h"

#include "control/features/volumes/folders/change.h"
#include "control/features/volumes/folders/deploy.h"
#include "control/features/volumes/folders/history.h"
#include "control/model/labels/labels.h"
#include "control/model/stacks/release.h"

#define KEEP "To keep the data: meshctl volume use db:/data"
#define FOLLOW "To follow the file from now on: meshctl volume forget db:/data"

/* ---- the cluster ---- */

static void say(struct world *w, const char *node, const struct wire_volumes *disk)
{
	volumes_report(w->b, world_node(w, node)->meta.id, disk);
	run(w);
}

/* n1 lists the volume or folder so. */
static void lists(struct world *w, const char *source, struct wire_volume v)
{
	CLEAN_FREE char *name = folder_name_or_word(source);
	const struct md_volume *stored = store_by_name(w->s, STORE_VOLUME, name);
	v.name = name;
	v.created_at = !v.missing;
	v.stamp.generation = md_volume_copy_on(stored, world_node(w, "n1")->meta.id)->generation;
	say(w, "n1", &(struct wire_volumes){ .volumes = { &v, 1 } });
}

static void folder_of_shop(struct md_service_spec *s)
{
	saved(s);
	smap_set(&s->labels, MD_LABEL_STACK, "shop");
}

/* Only n1 has files at the path. */
static void find_on_n1(struct world *w, const char *path)
{
	for (char name[] = "n0"; name[1] < '3'; name[1]++) {
		struct wire_path look = { .path = (char *)path, .has_files = name[1] == '1' };
		/* A whole report without a folder would mean that a command has removed it. */
		say(w, name, &(struct wire_volumes){ .paths = { &look, 1 }, .partial = true });
	}
}

static void db_with_folder(struct world *w, bool written)
{
	cluster(w);
	world_add_service(w, "db", 1, folder_of_shop);
	run(w);
	find_on_n1(w, "/p/data");
	lists(w, "/p/data", (struct wire_volume){ .size = 1500, .written = written, .written_at = w->now });
	assert_string_equal(where(w, "db"), "n1");
}

static void rows(struct md_service_spec *s)
{
	*LIST_ADD(&s->task.container->mounts) = (struct md_mount){ MD_MOUNT_VOLUME, xstrdup("rows"), xstrdup("/data") };
}

static void db_with_volume(struct world *w, bool has_files)
{
	cluster(w);
	start_on_n1(w, 1, rows);
	lists(w, "rows", (struct wire_volume){ .size = has_files, .empty = !has_files });
}

static void answer(struct world *w, enum md_answer answer)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	assert_int_equal(history_answer(tx, "db", "/data", answer, NULL), 0);
	assert_int_equal(world_commit(w, tx), 0);
	run(w);
}

static void remove_db(struct world *w)
{
	delete (w, STORE_SERVICE, "db");
	run(w);
}

/* ---- meshctl's question ---- */

static const struct wire_path nothing, files = { .has_files = true, .size = 9 };
static char refusal[1000];

/* Returns the action, or "stop" with the text in `refusal`. A node without a look does not answer. */
static const char *deploy_as(struct world *w, struct deploy_mount given, const struct wire_path *on_n1,
                             const struct wire_path *on_n2)
{
	static const char *const actions[] = { "as given", "keep", "follow", "afresh", "found", "leave", "override" };
	const struct wire_path *said[] = { on_n1, on_n2 };
	struct wire_path looks[2];
	struct wire_volumes reports[2];
	CLEAN_MAP struct map disks = { 0 };
	SCH_LOCAL(deploy_mounts, all);

	for (size_t i = 0; i < 2; i++) {
		if (!said[i])
			continue;
		looks[i] = *said[i];
		looks[i].path = given.source;
		reports[i] = (struct wire_volumes){ .paths = { &looks[i], 1 } };
		map_put(&disks, world_node(w, i ? "n2" : "n1")->meta.id, &reports[i]);
	}

	struct deploy_mount *m = LIST_ADD(&all.mounts);
	sch_copy(&deploy_mount_schema, m, &given);
	deploy_decide(w->s, &disks, w->now, &all);
	snprintf(refusal, sizeof(refusal), "%s", m->refusal ?: "");
	return m->refusal ? "stop" : actions[m->action];
}

/* The mount is ./data, or what else the source ends with. */
static struct deploy_mount mount_of(const char *stack, const char *service, const char *source)
{
	return (struct deploy_mount){ (char *)stack,
		                      (char *)service,
		                      (char *)"/data",
		                      (char *)source,
		                      (char *)strrchr(source, '/'),
		                      .exclusive = *source == '/',
		                      .single = true };
}

static const char *deploy(struct world *w, const char *source, const struct wire_path *on_n1)
{
	return deploy_as(w, mount_of("shop", "db", source), on_n1, &nothing);
}

static void a_source_without_data_is_left(void **)
{
	struct world w;
	db_with_folder(&w, false);
	assert_string_equal(deploy(&w, "/q/data", &files), "found");
	assert_string_equal(deploy(&w, "/p/other", &nothing), "as given");
	assert_string_equal(deploy(&w, "rows", &nothing), "as given");

	/* The files may have been restored, and no task has written since. */
	assert_string_equal(deploy(&w, "/q/data", &nothing), "keep");
	world_close(&w);
}

static void the_same_data_is_taken(void **)
{
	char *old = (char *)"/p/data";
	const struct wire_path copy = { .has_files = true, .copy_of = { &old, 1 } };
	struct world w;
	db_with_folder(&w, true);
	assert_string_equal(deploy(&w, "/p/data", &files), "found");
	assert_string_equal(deploy(&w, "/q/moved", &(struct wire_path){ .moved_from = old }), "follow");
	assert_string_equal(deploy(&w, "/q/link", &(struct wire_path){ .same_as = { &old, 1 } }), "found");

	/* The task may still write what the copy lacks. */
	assert_string_equal(deploy(&w, "/q/data", &copy), "stop");
	remove_db(&w);
	assert_string_equal(deploy(&w, "/q/data", &copy), "follow");
	world_close(&w);
}

static void an_empty_checkout_keeps_the_old_place(void **)
{
	struct world w;
	db_with_folder(&w, true);
	assert_string_equal(deploy(&w, "/q/data", &nothing), "keep");
	assert_string_equal(deploy(&w, "/q/data", NULL), "stop");
	assert_says(refusal, "has not said what it has in /q/data");

	remove_db(&w);
	world_new_leader(&w);
	assert_string_equal(deploy(&w, "/q/data", &nothing), "keep");
	node_is(&w, "n1", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_string_equal(deploy(&w, "/q/data", NULL), "keep");
	world_close(&w);
}

static void anything_else_stops_until_it_is_answered(void **)
{
	struct world w;
	db_with_folder(&w, true);
	assert_string_equal(deploy(&w, "/p/other", &nothing), "stop");
	assert_string_equal(deploy(&w, "rows", &nothing), "stop");

	const struct wire_path newer = { .has_files = true, .size = 9, .modified_at = w.now - 3 * NS_PER_SEC };
	assert_string_equal(deploy_as(&w, mount_of("shop", "db", "/q/data"), &nothing, &newer), "stop");
	assert_says(refusal,
	            "its data is in /p/data on n1 (1.5kB, changed 10s ago), but it would get /q/data on n2 (9B, "
	            "changed 3s ago)");
	assert_says(refusal, KEEP ". " FOLLOW);

	answer(&w, MD_ANSWER_KEEP);
	assert_string_equal(deploy(&w, "/q/data", &files), "keep");
	assert_string_equal(deploy(&w, "rows", &nothing), "override");
	answer(&w, MD_ANSWER_FOLLOW);
	assert_string_equal(deploy(&w, "/q/data", &files), "leave");
	assert_string_equal(deploy(&w, "/q/data", &nothing), "keep");
	world_close(&w);
}

static void only_a_deleted_folder_of_a_removed_service_starts_afresh(void **)
{
	struct world w;
	db_with_folder(&w, true);
	lists(&w, "/p/data", (struct wire_volume){ .missing = true, .deleted = true, .written = true });
	assert_string_equal(deploy(&w, "/q/data", &nothing), "keep");
	remove_db(&w);
	assert_string_equal(deploy(&w, "/q/data", &nothing), "afresh");
	assert_string_equal(deploy(&w, "/p/data", &files), "afresh");

	/* Its disk is not mounted. */
	lists(&w, "/p/data", (struct wire_volume){ .missing = true, .written = true });
	assert_string_equal(deploy(&w, "/q/data", &nothing), "keep");
	world_close(&w);
}

/* ---- the answer ---- */

static void in_next_checkout(struct md_service_spec *s)
{
	str_set(&s->task.container->mounts.v[0].source, "/q/data");
}

static void in_volume(struct md_service_spec *s)
{
	sch_list_clear(&md_mount_schema, &s->task.container->mounts);
	rows(s);
}

static void the_answer_lasts_until_the_kind_of_mount_changes(void **)
{
	struct world w;
	db_with_folder(&w, true);
	answer(&w, MD_ANSWER_FOLLOW);
	world_update(&w, "db", in_next_checkout);
	run(&w);
	find_on_n1(&w, "/q/data");
	lists(&w, "/q/data", (struct wire_volume){ .size = 1, .written = true });
	assert_string_equal(history_last(w.s, "shop", "db", "/data").volume->path, "/q/data");
	assert_string_equal(deploy(&w, "/r/data", &files), "leave");

	world_update(&w, "db", in_volume);
	run(&w);
	const struct last_source last = history_last(w.s, "shop", "db", "/data");
	assert_string_equal(last.volume->name, "rows");
	assert_int_equal(last.user->answer, MD_ANSWER_NONE);
	world_close(&w);
}

static void a_fresh_clone_waits_for_the_answer(void **)
{
	for (size_t deleted = 0; deleted <= 1; deleted++) {
		struct world w;
		db_with_folder(&w, true);
		lists(&w, "/p/data", (struct wire_volume){ .missing = true, .deleted = deleted, .written = true });
		assert_string_equal(deploy(&w, "/p/data", &files), deleted ? "stop" : "found");

		world_update(&w, "db", image2);
		run(&w);
		assert_says(where(&w, "db"), "waits for folder /p/data");
		assert_int_equal(!!strstr(where(&w, "db"), "meshctl volume forget db:/data"), deleted);

		/* No answer lets a task start beneath the mount point of an absent disk. */
		answer(&w, MD_ANSWER_FOLLOW);
		assert_int_equal(md_volume_current(folder(&w))->accepts, deleted);
		assert_string_equal(deploy(&w, "/p/data", &files), "found");
		world_close(&w);
	}
}

/* ---- admission ---- */

/* Returns the source that db gets at /data by an update to this mount, or "stop". A mount without a target is dropped. */
static const char *update(struct world *w, struct admission a, struct md_mount m)
{
	static char got[100];
	const struct md_service *old = world_service(w, "db");
	struct mesh_err err = { 0 };
	CLEAN_STRS struct str_list warnings = { 0 };
	SCH_LOCAL(md_service_spec, spec);

	sch_copy(&md_service_spec_schema, &spec, &old->spec);
	sch_list_clear(&md_mount_schema, &spec.task.container->mounts);
	if (m.target)
		sch_copy(&md_mount_schema, LIST_ADD(&spec.task.container->mounts), &m);

	a.store = w->s;
	a.tx = store_tx_new(w->s, w->now);
	a.warnings = &warnings;
	int rc = change_admit(&a, &spec, old, &err);
	if (!rc)
		change_keep_data(&a, &spec, old);
	store_tx_free(a.tx);

	const struct md_mount *now = history_mount_at(&spec, "/data");
	snprintf(got, sizeof(got), "%s", now && now->source ? now->source : "none");
	snprintf(refusal, sizeof(refusal), "%s", err.msg);
	return rc ? "stop" : got;
}

static const struct admission client, release = { .by_release = true }, rollback = { .rolls_back = true };
static const struct admission stack_rollback = { .by_release = true, .rolls_back = true };
static const struct md_mount other_volume = { MD_MOUNT_VOLUME, (char *)"other", (char *)"/data" };
static const struct md_mount other_path = { MD_MOUNT_BIND, (char *)"/q/data", (char *)"/data" };
static const struct md_mount in_memory = { MD_MOUNT_TMPFS, NULL, (char *)"/data" };
static const struct md_mount dropped;

static void every_client_is_held_to_the_table(void **)
{
	const struct md_mount changes[] = { other_volume, other_path, in_memory, dropped };
	for (size_t i = 0; i < ARRAY_SIZE(changes); i++) {
		const char *given = changes[i].source ?: "none";
		struct world w;
		db_with_volume(&w, false);
		/* The task may have written since the last report. A release has had each new source compared. */
		assert_string_equal(update(&w, client, changes[i]), "stop");
		assert_says(refusal, "its data is in rows on n1 (a running task can write it)");
		assert_string_equal(update(&w, release, changes[i]), changes[i].source ?: "stop");

		lists(&w, "rows", (struct wire_volume){ .size = 1 });
		assert_string_equal(update(&w, release, changes[i]), "stop");
		assert_string_equal(update(&w, client, changes[i]), "stop");
		assert_says(refusal, "its data is in rows on n1");
		assert_says(refusal, KEEP ". " FOLLOW);
		assert_string_equal(update(&w, rollback, changes[i]), "stop");
		assert_string_equal(update(&w, stack_rollback, changes[i]), "stop");

		answer(&w, MD_ANSWER_KEEP);
		assert_string_equal(update(&w, client, changes[i]), "rows");
		assert_string_equal(update(&w, rollback, changes[i]), "rows");
		answer(&w, MD_ANSWER_FOLLOW);
		assert_string_equal(update(&w, client, changes[i]), given);
		assert_string_equal(update(&w, rollback, changes[i]), given);
		world_close(&w);
	}
}

static void stopped(struct md_service_spec *s)
{
	s->mode.replicated->replicas = (struct opt_u64){ .set = true };
}

static void an_empty_volume_without_a_writer_is_left(void **)
{
	struct world w;
	db_with_volume(&w, false);
	world_update(&w, "db", stopped);
	run(&w);
	assert_string_equal(update(&w, client, other_volume), "other");
	assert_string_equal(update(&w, client, dropped), "none");
	world_close(&w);
}

static void a_rollback_leaves_a_folder_where_its_data_is(void **)
{
	struct md_mount reader = other_path;
	reader.read_only = true;
	struct world w;
	db_with_folder(&w, false);
	assert_string_equal(update(&w, rollback, other_path), "/q/data");
	assert_string_equal(update(&w, rollback, reader), "/q/data");

	lists(&w, "/p/data", (struct wire_volume){ .size = 1, .written = true });
	assert_string_equal(update(&w, rollback, other_path), "/p/data");
	assert_string_equal(update(&w, stack_rollback, other_path), "/p/data");
	assert_string_equal(update(&w, stack_rollback, reader), "/p/data");

	answer(&w, MD_ANSWER_FOLLOW);
	assert_string_equal(update(&w, stack_rollback, other_path), "/q/data");
	assert_string_equal(update(&w, stack_rollback, reader), "/q/data");

	/* The project was renamed, so the earlier path leads nowhere. */
	lists(&w, "/p/data", (struct wire_volume){ .size = 1, .written = true, .moved_from = other_path.source });
	assert_string_equal(update(&w, stack_rollback, other_path), "/p/data");
	world_close(&w);
}

static void a_rollback_keeps_a_copy_whose_first_write_is_not_reported(void **)
{
	struct world w;
	db_with_folder(&w, true);
	world_update(&w, "db", in_next_checkout);
	run(&w);
	find_on_n1(&w, "/q/data");
	assert_string_equal(
		update(&w, stack_rollback, (struct md_mount){ MD_MOUNT_BIND, (char *)"/p/data", (char *)"/data" }),
		"/q/data");
	world_close(&w);
}

/* Does the previous spec get the path that a release gives db? */
static bool previous_follows(struct world *w)
{
	const struct md_service *old = world_service(w, "db");
	struct admission a = { .store = w->s, .tx = store_tx_new(w->s, w->now), .by_release = true };
	struct md_service *svc = store_tx_edit(a.tx, STORE_SERVICE, old->meta.id);
	sch_free(&md_service_spec_schema, svc->previous_spec);
	svc->previous_spec = sch_dup(&md_service_spec_schema, &old->spec);
	in_next_checkout(&svc->spec);

	change_follow_in_previous(&a, svc, old);
	bool follows = streq(history_mount_at(svc->previous_spec, "/data")->source, "/q/data");
	store_tx_free(a.tx);
	return follows;
}

static void an_automatic_rollback_stays_on_the_copy(void **)
{
	struct world w;
	db_with_folder(&w, true);
	assert_false(previous_follows(&w));
	world_update(&w, "db", stopped);
	run(&w);
	assert_true(previous_follows(&w));
	answer(&w, MD_ANSWER_FOLLOW);
	assert_false(previous_follows(&w));
	world_close(&w);
}

static void the_same_volume_may_become_read_only_but_not_leave_its_target(void **)
{
	struct world w;
	db_with_volume(&w, true);
	assert_string_equal(update(&w, client, (struct md_mount){ MD_MOUNT_VOLUME, (char *)"rows", (char *)"/else" }),
	                    "stop");
	assert_says(refusal, KEEP ". " FOLLOW);
	assert_string_equal(
		update(&w, client,
	               (struct md_mount){ MD_MOUNT_VOLUME, (char *)"rows", (char *)"/data", .read_only = true }),
		"rows");
	world_close(&w);
}

static void only_a_release_has_had_its_folders_compared(void **)
{
	struct world w;
	db_with_folder(&w, true);
	assert_string_equal(update(&w, client, other_path), "stop");
	assert_string_equal(update(&w, release, other_path), "/q/data");
	assert_string_equal(update(&w, release, other_volume), "stop");
	world_close(&w);
}

static void a_volume_that_the_image_declares_is_a_last_source(void **)
{
	struct world w;
	db_with_volume(&w, true);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "db")->meta.id, struct md_service, s,
	           sch_list_clear(&md_mount_schema, &s->spec.task.container->mounts));
	WORLD_EDIT(&w, STORE_VOLUME, history_last(w.s, NULL, "db", "/data").volume->meta.id, struct md_volume, v,
	           str_set(&v->users.v[0].source, NULL));

	assert_string_equal(update(&w, client, dropped), "none");
	assert_string_equal(update(&w, client, in_memory), "stop");
	assert_string_equal(update(&w, client, other_volume), "stop");
	answer(&w, MD_ANSWER_KEEP);
	assert_string_equal(update(&w, client, other_volume), "none");
	world_close(&w);
}

/* ---- new services ---- */

static void a_relative_folder_with_data_belongs_to_one_stack(void **)
{
	struct deploy_mount staging = mount_of("staging", "staging_db", "/p/data");
	struct world w;
	db_with_folder(&w, false);
	lists(&w, "/p/data", (struct wire_volume){ .size = 1, .written = true });
	assert_string_equal(deploy_as(&w, staging, &files, &nothing), "stop");
	assert_says(refusal, "belongs to stack shop");
	assert_string_equal(deploy_as(&w, mount_of("shop", "worker", "/p/data"), &files, &nothing), "found");

	struct deploy_mount absolute = staging;
	absolute.exclusive = false;
	assert_string_equal(deploy_as(&w, absolute, &files, &nothing), "found");

	remove_db(&w);
	assert_string_equal(deploy_as(&w, staging, &files, &nothing), "found");
	world_close(&w);
}

static void an_unwritten_relative_folder_belongs_to_one_stack(void **)
{
	struct deploy_mount staging = mount_of("staging", "staging_db", "/p/data");
	struct world w;
	cluster(&w);
	world_add_service(&w, "db", 1, folder_of_shop);
	assert_string_equal(deploy_as(&w, staging, &nothing, &nothing), "stop"); /* No task has come up yet. */
	assert_says(refusal, "belongs to stack shop");
	assert_string_equal(deploy_as(&w, mount_of("shop", "worker", "/p/data"), &nothing, &nothing), "as given");

	struct deploy_mount reader = staging;
	reader.read_only = true;
	assert_string_equal(deploy_as(&w, reader, &nothing, &nothing), "as given");

	/* A data folder may come with files. */
	run(&w);
	assert_string_equal(deploy_as(&w, staging, &files, &nothing), "stop");
	world_close(&w);
}

static void folder_of_staging(struct md_service_spec *s)
{
	saved(s);
	smap_set(&s->labels, MD_LABEL_STACK, "staging");
}

/* Does admission take a service of this stack with /p/data? */
static bool admits(struct world *w, struct admission a, const char *stack, bool read_only)
{
	struct mesh_err err = { 0 };
	SCH_LOCAL(md_service_spec, spec);
	spec.name = xstrdup("second");
	spec.task.container = sch_new(&md_container_spec_schema);
	data(&spec);
	spec.task.container->mounts.v[0].read_only = read_only;
	if (stack)
		smap_set(&spec.labels, MD_LABEL_STACK, stack);

	a.store = w->s;
	a.tx = store_tx_new(w->s, w->now);
	int rc = change_admit(&a, &spec, world_service(w, "second"), &err);
	store_tx_free(a.tx);
	snprintf(refusal, sizeof(refusal), "%s", err.msg);
	return !rc;
}

static void add_release_of_shop(struct world *w)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	struct md_release *r = store_tx_create(tx, STORE_RELEASE, "releaseofshop000000000001");
	r->stack = xstrdup("shop");
	r->number = 1;
	r->state = MD_RELEASE_COMPLETED;
	assert_int_equal(world_commit(w, tx), 0);
}

static void reader_of_staging(struct md_service_spec *s)
{
	data(s);
	s->task.container->mounts.v[0].read_only = true;
	smap_set(&s->labels, MD_LABEL_STACK, "staging");
}

static void dockers_client_gives_a_relative_folder_no_second_writer(void **)
{
	const struct admission docker = { .from_file = true };
	struct world w;
	db_with_folder(&w, true);
	assert_true(admits(&w, docker, "staging", false)); /* No deploy of meshctl has given the label. */

	add_release_of_shop(&w);
	assert_false(admits(&w, docker, "staging", false));
	assert_says(refusal, "belongs to stack shop");
	assert_true(admits(&w, docker, "staging", true));
	assert_true(admits(&w, docker, "shop", false));
	assert_true(admits(&w, docker, NULL, false));
	assert_true(admits(&w, client, "staging", false));
	assert_true(admits(&w, (struct admission){ .from_file = true, .by_release = true }, "staging", false));

	world_add_service(&w, "second", 1, reader_of_staging);
	run(&w);
	assert_false(admits(&w, docker, "staging", false));
	assert_string_equal(deploy_as(&w, mount_of("staging", "second", "/p/data"), &files, &nothing), "stop");

	/* The owner's file gives the absolute path. */
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "db")->meta.id, struct md_service, s,
	           smap_set(&s->spec.labels, FOLDER_LABEL "/data", NULL));
	assert_true(admits(&w, docker, "staging", false));
	world_close(&w);
}

static void stacks_that_share_a_folder_go_on_until_one_is_removed(void **)
{
	struct world w;
	db_with_folder(&w, true);
	world_add_service(&w, "staging_db", 1, folder_of_staging);
	run(&w);
	assert_string_equal(deploy_as(&w, mount_of("staging", "staging_db", "/p/data"), &files, &nothing), "found");
	assert_string_equal(deploy_as(&w, mount_of("staging", "staging_new", "/p/data"), &files, &nothing), "found");

	delete (&w, STORE_SERVICE, "staging_db");
	run(&w);
	assert_string_equal(deploy_as(&w, mount_of("staging", "staging_db", "/p/data"), &files, &nothing), "stop");
	assert_string_equal(deploy_as(&w, mount_of("staging", "staging_db", "/q/data"), &nothing, &nothing), "stop");
	world_close(&w);
}

static void stacks_that_share_an_empty_folder_go_on(void **)
{
	struct world w;
	cluster(&w);
	world_add_service(&w, "db", 1, folder_of_shop);
	add_release_of_shop(&w);
	assert_false(admits(&w, (struct admission){ .from_file = true }, "staging", false));

	world_add_service(&w, "staging_db", 1, folder_of_staging);
	assert_string_equal(deploy_as(&w, mount_of("staging", "staging_db", "/p/data"), &nothing, &nothing),
	                    "as given");
	assert_string_equal(deploy_as(&w, mount_of("staging", "staging_new", "/p/data"), &nothing, &nothing),
	                    "as given");
	world_close(&w);
}

static void different_files_on_several_nodes_stop_a_new_service(void **)
{
	const struct wire_path more = { .has_files = true, .size = 5000 };
	struct deploy_mount m = mount_of("shop", "db", "/p/data");
	char *on_n1 = (char *)"node.hostname==n1";
	struct world w;
	cluster(&w);
	assert_string_equal(deploy_as(&w, m, &files, &files), "found");
	assert_string_equal(deploy_as(&w, m, &files, &more), "stop");
	assert_says(refusal, "on n1 (9B)");
	assert_says(refusal, "on n2 (5kB)");

	m.constraints = (struct str_list){ &on_n1, 1 };
	assert_string_equal(deploy_as(&w, m, &files, &more), "found");
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_source_without_data_is_left),
		cmocka_unit_test(the_same_data_is_taken),
		cmocka_unit_test(an_empty_checkout_keeps_the_old_place),
		cmocka_unit_test(anything_else_stops_until_it_is_answered),
		cmocka_unit_test(only_a_deleted_folder_of_a_removed_service_starts_afresh),
		cmocka_unit_test(the_answer_lasts_until_the_kind_of_mount_changes),
		cmocka_unit_test(a_fresh_clone_waits_for_the_answer),
		cmocka_unit_test(every_client_is_held_to_the_table),
		cmocka_unit_test(an_empty_volume_without_a_writer_is_left),
		cmocka_unit_test(a_rollback_leaves_a_folder_where_its_data_is),
		cmocka_unit_test(a_rollback_keeps_a_copy_whose_first_write_is_not_reported),
		cmocka_unit_test(an_automatic_rollback_stays_on_the_copy),
		cmocka_unit_test(the_same_volume_may_become_read_only_but_not_leave_its_target),
		cmocka_unit_test(only_a_release_has_had_its_folders_compared),
		cmocka_unit_test(a_volume_that_the_image_declares_is_a_last_source),
		cmocka_unit_test(a_relative_folder_with_data_belongs_to_one_stack),
		cmocka_unit_test(an_unwritten_relative_folder_belongs_to_one_stack),
		cmocka_unit_test(stacks_that_share_an_empty_folder_go_on),
		cmocka_unit_test(dockers_client_gives_a_relative_folder_no_second_writer),
		cmocka_unit_test(stacks_that_share_a_folder_go_on_until_one_is_removed),
		cmocka_unit_test(different_files_on_several_nodes_stop_a_new_service),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
