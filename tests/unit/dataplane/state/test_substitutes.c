/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How the other tasks of a service matter for one that starts or stops. */
#include <netinet/in.h>

#include "base/core/mem.h"
#include "dataplane/state/substitutes.h"
#include "tests/support/test.h"

static void test_silent_text(void **)
{
	struct dp_port p[300] = { { IPPROTO_TCP, 0, 1514 }, { IPPROTO_UDP, 0, 1515 }, { IPPROTO_TCP, 0, 1516 } };
	char text[SILENT_MAX];
	silent_format(p, 0, text);
	assert_string_equal(text, "");
	for (uint32_t i = 3; i < 103; i++)
		p[i] = (struct dp_port){ IPPROTO_UDP, 0, 30000 + i - 3 };
	silent_format(p, 103, text);
	assert_string_equal(text, "1514/tcp 1515/udp 1516/tcp 30000-30099/udp");
	assert_true(silent_has(text, IPPROTO_TCP, 1514) && silent_has(text, IPPROTO_UDP, 30050));
	assert_false(silent_has(text, IPPROTO_UDP, 1514) || silent_has(text, IPPROTO_UDP, 30100) ||
	             silent_has(text, IPPROTO_TCP, 30000) || silent_has("", IPPROTO_TCP, 1) ||
	             silent_has(NULL, IPPROTO_TCP, 1) || silent_has("x y /tcp 7", IPPROTO_TCP, 7));
	/* Ports that do not fit are left out completely. */
	for (uint32_t i = 0; i < 300; i++)
		p[i] = (struct dp_port){ IPPROTO_TCP, 0, 10000 + 2 * i };
	silent_format(p, 300, text);
	assert_true(strlen(text) < SILENT_MAX && strlen(text) > SILENT_MAX - 12);
	assert_string_equal(text + strlen(text) - 4, "/tcp");
}

/* ---- a service with tasks a, b, c on one network ---- */

static void put(struct dp_delta *d, int kind, void *obj)
{
	struct dp_change *c = LIST_ADD(&d->changes);
	c->kind = kind;
	if (kind == DP_NETWORK)
		c->network = obj;
	else if (kind == DP_SERVICE)
		c->service = obj;
	else
		c->endpoint = obj;
}

static struct dp_endpoint *task(const char *id, const char *service, int st, const char *silent)
{
	struct dp_endpoint *e = XNEW(struct dp_endpoint);
	mesh_id_set(e->task.s, id);
	mesh_id_set(e->network.s, "net");
	mesh_id_set(e->service.s, service);
	e->addr = xasprintf("10.0.0.%d", 2 + id[0] - 'a');
	e->state = st;
	e->silent = silent ? xstrdup(silent) : NULL;
	return e;
}

static struct dp_delta *begin(void)
{
	struct dp_delta *d = XNEW(struct dp_delta);
	struct dp_network *n = XNEW(struct dp_network);
	d->version = 1;
	d->snapshot = true;
	mesh_id_set(n->id.s, "net");
	n->vni = 7;
	put(d, DP_NETWORK, n);
	return d;
}

static const task_id a = { "a" }, x = { "x" };
static const struct dp_port http = { IPPROTO_TCP, 8080, 80 }, tls = { IPPROTO_TCP, 8443, 443 };

static void test_who_else_serves(void **)
{
	struct desired d = { 0 };
	struct map down = { 0 };
	struct dp_delta *delta = begin();
	put(delta, DP_ENDPOINT, task("a", "web", DP_SERVING, NULL));
	put(delta, DP_ENDPOINT, task("b", "web", DP_DRAINING, NULL));
	put(delta, DP_ENDPOINT, task("c", "web", DP_STARTING, NULL));
	put(delta, DP_ENDPOINT, task("d", "db", DP_SERVING, NULL));
	desired_apply(&d, delta);
	assert_true(others_known(&d, &a));
	assert_false(others_known(&d, &x));
	assert_false(others_serve(&d, &down, &a, NULL) || others_serve(&d, &down, &x, NULL));

	delta = XNEW(struct dp_delta);
	put(delta, DP_ENDPOINT, task("c", "web", DP_SERVING, "443/tcp"));
	desired_apply(&d, delta);
	assert_true(others_serve(&d, &down, &a, NULL) && others_serve(&d, &down, &a, &http));
	assert_false(others_serve(&d, &down, &a, &tls));
	map_put(&down, "c", &d); /* the task has ended here, but the manager does not know yet */
	assert_false(others_serve(&d, &down, &a, NULL));

	assert_false(others_stand_by(&d, &a));
	struct dp_endpoint *replica = task("b", "web", DP_SERVING, NULL);
	dp_endpoint_set_unready(replica);
	delta = XNEW(struct dp_delta);
	put(delta, DP_ENDPOINT, replica);
	desired_apply(&d, delta);
	assert_true(others_stand_by(&d, &a));
	assert_false(others_stand_by(&d, &(task_id){ "b" }) || others_serve(&d, &down, &a, NULL));
	map_fini(&down);
	desired_fini(&d);
}

/* Tasks of a canary count as tasks of the service that shares its traffic with it. */
static void test_a_split_is_one_service(void **)
{
	struct desired d = { 0 };
	struct map down = { 0 };
	struct dp_delta *delta = begin();
	struct dp_service *s = XNEW(struct dp_service);
	mesh_id_set(s->id.s, "web");
	mesh_id_set(s->network.s, "net");
	struct dp_share *share = LIST_ADD(&s->split);
	mesh_id_set(share->service.s, "web");
	share->weight = 9;
	share = LIST_ADD(&s->split);
	mesh_id_set(share->service.s, "canary");
	share->weight = 1;
	put(delta, DP_SERVICE, s);
	put(delta, DP_ENDPOINT, task("a", "web", DP_SERVING, NULL));
	put(delta, DP_ENDPOINT, task("b", "canary", DP_SERVING, NULL));
	desired_apply(&d, delta);
	assert_true(others_serve(&d, &down, &a, NULL));
	delta = XNEW(struct dp_delta);
	put(delta, DP_ENDPOINT, task("b", "canary", DP_DRAINING, NULL));
	desired_apply(&d, delta);
	assert_false(others_serve(&d, &down, &a, NULL));
	desired_fini(&d);
}

/* The last clients of a service that was scaled to 0 or removed delay no successor. */
static void test_a_stopped_service_has_no_successors(void **)
{
	struct desired d = { 0 };
	for (int stopped = 0; stopped < 2; stopped++) {
		struct dp_delta *delta = begin();
		struct dp_service *s = XNEW(struct dp_service);
		mesh_id_set(s->id.s, "web");
		mesh_id_set(s->network.s, "net");
		s->stopped = stopped;
		put(delta, DP_SERVICE, s);
		put(delta, DP_ENDPOINT, task("a", "web", DP_DRAINING, NULL));
		put(delta, DP_ENDPOINT, task("d", "db", DP_DRAINING, NULL));
		desired_apply(&d, delta);
		assert_int_equal(nobody_follows(&d, &a), stopped);
		assert_true(nobody_follows(&d, &(task_id){ "d" })); /* no service "db" */
		assert_false(nobody_follows(&d, &x));
	}
	desired_fini(&d);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_silent_text),
		cmocka_unit_test(test_who_else_serves),
		cmocka_unit_test(test_a_split_is_one_service),
		cmocka_unit_test(test_a_stopped_service_has_no_successors),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
