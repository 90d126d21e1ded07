/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which volumes of a spec tie a task to a node, and which copy a name stands for. */
#include "tests/support/test.h"

#include "base/core/mem.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/volumes.h"

enum mode { REPLICAS, GLOBAL, JOB };
struct row {
	const char *source, *type, *label;
	enum mode mode;
	uint64_t n;
	bool read_only;
	const char *name; /* of slot 2; NULL: it is not listed */
	enum md_affinity affinity;
	bool exclusive;
};

static struct md_service *service_of(const struct row *r)
{
	struct md_service *s = sch_new(&md_service_schema);
	s->spec.name = xstrdup("db");
	s->spec.task.container = sch_new(&md_container_spec_schema);
	struct md_mount *m = LIST_ADD(&s->spec.task.container->mounts);
	*m = (struct md_mount){ .type = MD_MOUNT_VOLUME, .source = xstrdup(r->source), .read_only = r->read_only };
	if (r->type) {
		m->volume = XNEW(struct md_volume_options);
		m->volume->driver = XNEW(struct md_driver);
		smap_set(&m->volume->driver->options, "type", r->type);
	}
	if (r->label)
		smap_set(&s->spec.labels, r->label[0] == '0' ? "mesh.autoscale" : MD_LABEL_VOLUMES, r->label);
	if (r->mode == GLOBAL) {
		s->spec.mode.global = XNEW(struct md_empty);
	} else if (r->mode == JOB) {
		s->spec.mode.replicated_job = XNEW(struct md_replicated_job);
		*s->spec.mode.replicated_job = (struct md_replicated_job){ { true, r->n }, { true, 5 } };
	} else {
		s->spec.mode.replicated = XNEW(struct md_replicated);
		s->spec.mode.replicated->replicas = (struct opt_u64){ true, r->n };
	}
	return s;
}

static void ties(void **)
{
	static const struct row rows[] = {
		{ "rows", NULL, NULL, REPLICAS, 1, false, "rows", MD_AFFINITY_REQUIRED, true },
		{ "rows", NULL, NULL, REPLICAS, 1, true, "rows", MD_AFFINITY_REQUIRED, false },
		{ "rows", NULL, NULL, REPLICAS, 3, false, "rows", MD_AFFINITY_PREFERRED, true },
		{ "rows", "ext4", NULL, REPLICAS, 1, false, "rows", MD_AFFINITY_REQUIRED, true },
		{ "{{.Service.Name}}-{{.Task.Slot}}", NULL, NULL, REPLICAS, 3, false, "db-2", MD_AFFINITY_REQUIRED,
		  true },
		{ "rows", NULL, "disposable", REPLICAS, 1, false, "rows", MD_AFFINITY_PREFERRED, true },
		{ "rows", NULL, "shared", REPLICAS, 1, false, "rows", MD_AFFINITY_NONE, false },
		{ "rows", NULL, "0-1", REPLICAS, 1, false, "rows", MD_AFFINITY_REQUIRED, true },
		{ "rows", NULL, "0-4", REPLICAS, 1, false, "rows", MD_AFFINITY_PREFERRED, true },
		{ "rows", "nfs", NULL, REPLICAS, 1, false, "rows", MD_AFFINITY_NONE, true },
		{ "rows", "cifs", NULL, REPLICAS, 3, false, "rows", MD_AFFINITY_NONE, false },
		{ "rows", "tmpfs", NULL, REPLICAS, 1, false, "rows", MD_AFFINITY_NONE, false },
		{ "rows", NULL, NULL, GLOBAL, 0, false, "rows", MD_AFFINITY_NONE, true },
		{ "rows", NULL, NULL, JOB, 1, false, "rows", MD_AFFINITY_REQUIRED, true },
		{ "rows", NULL, NULL, JOB, 2, false, "rows", MD_AFFINITY_PREFERRED, true },
		{ "", NULL, NULL, REPLICAS, 1, false, NULL, MD_AFFINITY_NONE, false },
		{ "tmp-{{.Task.ID}}", NULL, NULL, REPLICAS, 1, false, NULL, MD_AFFINITY_NONE, false },
		{ "of-{{.Node.Hostname}}", NULL, NULL, REPLICAS, 1, false, NULL, MD_AFFINITY_NONE, true },
	};
	for (const struct row *r = rows; r < rows + ARRAY_SIZE(rows); r++) {
		struct md_service *s = service_of(r);
		struct md_volume_uses u;
		md_volume_uses(s, r->mode == GLOBAL ? 0 : 2, &u);
		bool listed =
			r->name ? u.use.n == 1 && streq(u.use.v[0].name, r->name) && u.use.v[0].affinity == r->affinity
				: !u.use.n;
		if (!listed || md_service_exclusive(s) != r->exclusive ||
		    md_service_bound(s) != (r->affinity == MD_AFFINITY_REQUIRED))
			fail_msg("row %td", r - rows);
		md_volume_uses_fini(&u);
		sch_free(&md_service_schema, s);
	}
}

static void the_current_copy(void **)
{
	char name[] = "db", *db[] = { name };
	struct md_volume_copy c[3] = { { .empty = true }, { .role = COPY_GIVEN_UP }, { .empty = true } };
	const struct md_volume v = { .copies = { c, 3 } };
	assert_null(md_volume_current(&v));
	c[2].empty = false;
	assert_ptr_equal(md_volume_current(&v), &c[2]);
	c[0].services = (struct str_list){ db, 1 };
	assert_ptr_equal(md_volume_current(&v), &c[0]);
	c[2].services = c[0].services;
	assert_null(md_volume_current(&v));
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(ties), cmocka_unit_test(the_current_copy) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
