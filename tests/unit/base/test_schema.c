/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "tests/support/test.h"

/* A service with fields of all types. */
static struct md_service *sample(void)
{
	struct md_service *s = sch_new(&md_service_schema);
	mesh_id_set(s->meta.id, "0123456789abcdefghijklmno");
	s->meta.version.index = 7;
	s->meta.created_at = 1795180389123456789;
	str_set(&s->spec.name, "web");
	smap_set(&s->spec.labels, "tier", "front");
	smap_set(&s->spec.labels, "empty", "");
	s->spec.task.container = sch_new(&md_container_spec_schema);
	struct md_container_spec *c = s->spec.task.container;
	str_set(&c->image, "bb:1");
	strs_add(&c->env, "A=1");
	strs_add(&c->env, "");
	c->stop_grace_period = (struct opt_i64){ true, 0 }; /* present, although zero */
	c->init = (struct opt_bool){ true, false };
	struct md_mount *m = LIST_ADD(&c->mounts);
	m->type = MD_MOUNT_VOLUME;
	str_set(&m->target, "/data");
	s->spec.mode.replicated = XNEW(struct md_replicated);
	s->spec.mode.replicated->replicas = (struct opt_u64){ true, 0 };
	s->spec.update = sch_new(&md_update_config_schema);
	s->spec.update->max_failure_ratio = 0.25;
	s->spec.update->delay = -1;
	return s;
}

static void encoding_gives_back_what_went_in(void **)
{
	struct md_service *a = sample(), *b = sch_new(&md_service_schema);
	struct buf buf = { 0 };
	sch_encode(&md_service_schema, a, &buf);
	assert_int_equal(sch_decode(&md_service_schema, b, buf.data, buf.len), 0);
	assert_true(sch_equal(&md_service_schema, a, b));
	assert_true(b->spec.task.container->stop_grace_period.set);
	assert_int_equal(b->spec.task.container->env.n, 2);
	assert_string_equal(b->spec.task.container->env.v[1], "");
	assert_int_equal(b->spec.update->delay, -1);
	buf_fini(&buf);
	sch_free(&md_service_schema, a);
	sch_free(&md_service_schema, b);
}

/* The length of the spec takes one, two and three bytes. */
static void inner_objects_have_their_length_before_them(void **)
{
	static char name[17000];
	struct md_service s = { .spec.name = name };
	for (size_t n = 0; n < sizeof(name) - 1; n++) {
		struct buf inner = { 0 }, outer = { 0 };
		name[n] = (char)('a' + n % 26);
		sch_encode(&md_service_spec_schema, &s.spec, &inner);
		sch_encode(&md_service_schema, &s, &outer);
		struct rd r = rd_of(outer.data, outer.len);
		(void)rd_varint(&r); /* the tag */
		assert_int_equal(rd_varint(&r), inner.len);
		assert_int_equal(rd_left(&r), inner.len);
		assert_int_equal(memcmp(r.p, inner.data, inner.len), 0);
		buf_fini(&inner);
		buf_fini(&outer);
	}
}

static void copies_are_deep_and_differences_are_seen(void **)
{
	struct md_service *a = sample(), *b = sch_dup(&md_service_schema, a);
	assert_true(sch_equal(&md_service_schema, a, b));
	strs_add(&b->spec.task.container->env, "C=3");
	assert_int_equal(a->spec.task.container->env.n, 2);
	assert_false(sch_equal(&md_service_schema, a, b));
	/* Appending to a copied list must not write past its memory. */
	for (int i = 0; i < 5; i++)
		LIST_ADD(&b->spec.task.container->mounts)->type = MD_MOUNT_BIND;
	assert_int_equal(b->spec.task.container->mounts.n, 6);
	sch_free(&md_service_schema, b);
	b = sch_dup(&md_service_schema, a);
	b->spec.task.container->init.set = false;
	assert_false(sch_equal(&md_service_schema, a, b));
	sch_free(&md_service_schema, a);
	sch_free(&md_service_schema, b);
}

static void label_order_means_nothing(void **)
{
	struct md_service *a = sch_new(&md_service_schema), *b = sch_new(&md_service_schema);
	smap_set(&a->spec.labels, "x", "1");
	smap_set(&a->spec.labels, "y", "2");
	smap_set(&b->spec.labels, "y", "2");
	smap_set(&b->spec.labels, "x", "1");
	assert_true(sch_equal(&md_service_schema, a, b));
	smap_set(&b->spec.labels, "x", "3");
	assert_false(sch_equal(&md_service_schema, a, b));
	sch_free(&md_service_schema, a);
	sch_free(&md_service_schema, b);
}

static void large_maps_are_merged_and_compared(void **)
{
	constexpr size_t n = 1000;
	struct md_service *a = sch_new(&md_service_schema), *b = sch_new(&md_service_schema);
	struct str_map *x = &a->spec.labels, *y = &b->spec.labels;
	*x = (struct str_map){ .v = xcalloc(n, sizeof(*x->v)), .n = n };
	for (size_t i = 0; i < n; i++)
		x->v[i] = (struct str_pair){ xasprintf("key%zu", i), xstrdup("new") };

	smap_set(y, x->v[n - 1].key, "old");
	smap_set_all(y, x);
	assert_int_equal(y->n, n);
	assert_string_equal(y->v[0].value, "new");
	assert_true(sch_equal(&md_service_schema, a, b));

	str_set(&y->v[n / 2].value, "other");
	assert_false(sch_equal(&md_service_schema, a, b));
	str_set(&y->v[n / 2].value, "new");
	str_set(&y->v[n / 2].key, "other");
	assert_false(sch_equal(&md_service_schema, a, b));
	sch_free(&md_service_schema, a);
	sch_free(&md_service_schema, b);
}

static void every_truncation_is_refused_or_harmless(void **)
{
	struct md_service *a = sample();
	struct buf buf = { 0 };
	sch_encode(&md_service_schema, a, &buf);
	size_t refused = 0;
	for (size_t n = 0; n < buf.len; n++) {
		struct md_service *b = sch_new(&md_service_schema);
		uint8_t *exact = xmemdup(buf.data, n); /* a copy, so that a sanitizer finds reads past its end */
		refused += sch_decode(&md_service_schema, b, exact, n) == MESH_E_CORRUPT;
		free(exact);
		sch_free(&md_service_schema, b);
	}
	assert_true(refused > buf.len / 2);
	buf_fini(&buf);
	sch_free(&md_service_schema, a);
}

static void unknown_tags_are_skipped(void **)
{
	struct buf buf = { 0 };
	buf_put_varint(&buf, 9999 << 3 | 2);
	buf_put_varint(&buf, 3);
	buf_put(&buf, "abc", 3);
	buf_put_varint(&buf, 9998 << 3 | 0);
	buf_put_varint(&buf, 5);
	struct md_driver d = { 0 };
	str_set(&d.name, "overlay");
	sch_encode(&md_driver_schema, &d, &buf);
	struct md_driver e = { 0 };
	assert_int_equal(sch_decode(&md_driver_schema, &e, buf.data, buf.len), 0);
	assert_string_equal(e.name, "overlay");
	sch_clear(&md_driver_schema, &d);
	sch_clear(&md_driver_schema, &e);
	buf_fini(&buf);
}

/* Checks that no tag is used twice in a schema, or one field would be read as another. */
static void check_tags(const struct schema *s)
{
	for (size_t i = 0; i < s->n; i++) {
		for (size_t j = i + 1; j < s->n; j++)
			assert_int_not_equal(s->fields[i].tag, s->fields[j].tag);
		if (s->fields[i].sub)
			check_tags(s->fields[i].sub);
	}
}

static void tags_are_unique(void **)
{
	const struct schema *all[] = { &md_node_schema,   &md_service_schema, &md_task_schema,   &md_network_schema,
		                       &md_secret_schema, &md_config_schema,  &md_cluster_schema };
	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		check_tags(all[i]);
}

static void lists_are_merged_sorted_and_compared(void **)
{
	CLEAN_STRS struct str_list a = { 0 }, b = { 0 };
	strs_sort(&a);
	strs_addf(&a, "web.%d", 2);
	strs_add_once(&a, "web.2");
	strs_add_once(&a, "db");
	strs_add_all(&b, &a);
	strs_sort(&b);
	assert_int_equal(b.n, 2);
	assert_string_equal(b.v[0], "db");
	assert_string_equal(b.v[1], "web.2");
	assert_true(strs_same_set(&a, &b));
	strs_add(&b, "cache");
	assert_false(strs_same_set(&a, &b));
	strs_add(&a, "queue");
	assert_false(strs_same_set(&a, &b));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(encoding_gives_back_what_went_in),
		cmocka_unit_test(copies_are_deep_and_differences_are_seen),
		cmocka_unit_test(label_order_means_nothing),
		cmocka_unit_test(large_maps_are_merged_and_compared),
		cmocka_unit_test(every_truncation_is_refused_or_harmless),
		cmocka_unit_test(unknown_tags_are_skipped),
		cmocka_unit_test(inner_objects_have_their_length_before_them),
		cmocka_unit_test(tags_are_unique),
		cmocka_unit_test(lists_are_merged_sorted_and_compared),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
