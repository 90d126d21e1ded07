/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Images of other nodes and of registries. */
#include "tests/support/images_fixture.h"

#include "control/image/images_int.h"

/* ---- other nodes ---- */

struct node { /* another node: gives an archive, whatever is asked for */
	struct fixture *f;
	const char *archive, *id;
	struct images_fetch *asked;
	uv_timer_t timer;
	size_t have;
};

static void on_asked(uv_timer_t *t)
{
	struct node *n = t->data;
	struct mesh_err err = { 0 };
	if (n->archive)
		assert_int_equal(shell("cat %s >/proc/%d/fd/%d", n->archive, getpid(), n->asked->fd), 0);
	int code = n->archive ? 0 : mesh_fail(&err, MESH_E_NOT_FOUND, "no other node has it");
	n->have = n->asked->have.n;
	n->asked->done(n->asked, code, n->id, &err);
}

static void ask_node(void *arg, struct images_fetch *f)
{
	struct node *n = arg;
	n->asked = f;
	uv_timer_start(&n->timer, on_asked, 0, 0);
}

static void on_node_closed(uv_handle_t *)
{
}

static void want(struct fixture *f, const char *ref, int code)
{
	images_pull(f->im, ref, NULL, NULL, false, NULL, on_done, f);
	wait_done(f);
	if (f->code != code)
		fail_msg("%s: %d %s", ref, f->code, f->err.msg);
}

static void an_image_of_another_node_is_the_one_asked_for(void **state)
{
	struct fixture *f = *state;
	struct node n = { .f = f };
	char one[128], two[128], name[200], id[72], second[72], tell[512];
	uv_timer_init(&f->loop, &n.timer);
	n.timer.data = &n;
	load(f, f->archive);
	strcpy(id, images_find(f->im, "mesh-demo:1")->id);
	strcpy(second, images_find(f->im, "mesh-demo:2")->id);
	assert_string_equal(images_shareable(f->im, "mesh-demo:1"), id);
	assert_null(images_shareable(f->im, "mesh-demo:3"));
	snprintf(one, sizeof(one), "%s/1.tar", f->dir);
	snprintf(two, sizeof(two), "%s/2.tar", f->dir);
	run("archives", f,
	    "for v in 1 2; do skopeo copy -q docker-archive:demo.tar:mesh-demo:$v docker-archive:$v.tar:x:1; done");
	/* A store that has nothing */
	close_store(f);
	assert_int_equal(shell("rm -rf %s/images", f->dir), 0);
	open_store(f);
	images_set_source(f->im, ask_node, &n);
	n.archive = one;
	/* Port 9 of this machine stands for the registry: nothing listens there. */
	snprintf(name, sizeof(name), "127.0.0.1:9/app:1@sha256:%064d", 0);
	want(f, name, MESH_E_NOT_FOUND);                /* a node that gives another image than the digest says */
	want(f, "127.0.0.1:9/app:1", MESH_E_NOT_FOUND); /* nobody vouches for it */
	n.id = "sha256:0000000000000000000000000000000000000000000000000000000000000000";
	want(f, "127.0.0.1:9/app:1", MESH_E_NOT_FOUND); /* a manager has another one */
	const struct image *const *all;
	assert_int_equal(images_list(f->im, &all), 0);
	n.id = id;
	want(f, "127.0.0.1:9/app:1", 0);
	assert_string_equal(images_find(f->im, "127.0.0.1:9/app:1")->id, id);
	snprintf(name, sizeof(name), "mesh-demo:2@%s", second);
	n.archive = two;
	n.id = NULL;
	want(f, name, 0);
	assert_int_equal(n.have, 1); /* it says which layers it has */
	assert_string_equal(images_find(f->im, "mesh-demo:2")->id, second);
	/* A proof: index -> manifest -> configuration, each document named by its digest. */
	snprintf(tell, sizeof(tell),
	         "mkdir docs && printf '{\"config\":{\"digest\":\"%s\"}}' >m && h=$(sha256sum <m | cut -c-64) && mv m "
	         "docs/$h && "
	         "printf '{\"manifests\":[{\"digest\":\"sha256:%%s\"}]}' $h >i && h=$(sha256sum <i | cut -c-64) && mv "
	         "i docs/$h && "
	         "printf sha256:$h >top && printf ' ' >docs/%064d",
	         id, 7);
	run("documents", f, tell);
	char top[80] = "", docs[128], path[128];
	snprintf(path, sizeof(path), "%s/top", f->dir);
	snprintf(docs, sizeof(docs), "%s/docs", f->dir);
	FILE *t = fopen(path, "r");
	assert_non_null(fgets(top, sizeof(top), t));
	fclose(t);
	assert_true(image_verify(docs, top, id));
	assert_true(image_verify(docs, id, id));
	snprintf(name, sizeof(name), "sha256:%064d", 7);
	assert_false(image_verify(docs, top, name));
	assert_false(image_verify(docs, name, id)); /* a document that is not what its name says */
	assert_false(image_verify(docs, "sha256:../../etc/passwd", id));
	uv_close((uv_handle_t *)&n.timer, on_node_closed);
	uv_run(&f->loop, UV_RUN_NOWAIT); /* The timer is on this stack. */
}

/* ---- registries ---- */

static void a_registry_gives_images_to_those_who_may(void **state)
{
	struct fixture *f = *state;
	/* good: {"username":"alice","password":"s3cret"}; bad: a wrong password */
	static const char good[] = "eyJ1c2VybmFtZSI6ImFsaWNlIiwicGFzc3dvcmQiOiJzM2NyZXQifQ==";
	static const char bad[] = "eyJ1c2VybmFtZSI6ImFsaWNlIiwicGFzc3dvcmQiOiJ3cm9uZyJ9";
	char ref[64], none[64];
	if (!start_registry(f))
		skip();
	snprintf(ref, sizeof(ref), "127.0.0.1:%d/demo/app:1", f->port);
	snprintf(none, sizeof(none), "127.0.0.1:%d/demo/app:9", f->port);
	images_pull(f->im, ref, NULL, bad, false, NULL, on_done, f);
	wait_done(f);
	assert_int_equal(f->code, MESH_E_UNAUTHORIZED);
	images_pull(f->im, none, NULL, good, false, NULL, on_done, f);
	wait_done(f);
	assert_int_equal(f->code, MESH_E_NOT_FOUND);
	assert_non_null(strstr(f->err.msg, "No such image: 127.0.0.1"));
	images_pull(f->im, ref, NULL, good, false, NULL, on_done, f);
	wait_done(f);
	assert_int_equal(f->code, 0);
	const struct image *img = images_find(f->im, ref);
	assert_non_null(img);
	assert_int_equal(img->digests.n, 1);
	/* The name with a digest finds the image on this node, even when the registry is stopped. */
	char pinned[256];
	snprintf(pinned, sizeof(pinned), "%s%s", ref, strchr(img->digests.v[0], '@'));
	/* An image that came from an archive, or under another digest, gets the manifests of this one with a pull. */
	assert_string_equal(images_shareable(f->im, pinned), img->id);
	assert_int_equal(shell("rm -r %s/images/*/manifests", f->dir), 0);
	assert_null(images_shareable(f->im, pinned));
	images_pull(f->im, ref, NULL, good, true, NULL, on_done, f);
	wait_done(f);
	assert_string_equal(images_shareable(f->im, pinned), img->id);
	kill(f->registry, SIGKILL);
	waitpid(f->registry, NULL, 0);
	f->registry = 0;
	assert_ptr_equal(images_find(f->im, pinned), img);
	CLEAN_FREE char *longer = xasprintf("127.0.0.1:%d/demo/app-staging%s", f->port, strchr(pinned, '@'));
	assert_null(images_find(f->im, longer));
	images_pull(f->im, pinned, NULL, NULL, false, NULL, on_done, f);
	wait_done(f);
	assert_int_equal(f->code, 0);
	images_pull(f->im, none, NULL, good, false, NULL, on_done, f);
	wait_done(f);
	assert_int_equal(f->code, MESH_E_NOT_FOUND);
	assert_non_null(strstr(f->err.msg, "connection refused"));
}

/* With a valid token the error says that the image does not exist, with a bad one that access is denied. */
static void identity_tokens_are_changed_into_access(void **state)
{
	/* {"identitytoken":"tok"}, which is valid, and {"identitytoken":"bad"} */
	static const char *const auth[] = { "eyJpZGVudGl0eXRva2VuIjoidG9rIn0=", "eyJpZGVudGl0eXRva2VuIjoiYmFkIn0=" };
	static const int codes[] = { MESH_E_NOT_FOUND, MESH_E_UNAUTHORIZED };
	struct fixture *f = *state;
	char ref[64], line[16] = "";
	int out[2];
	assert_int_equal(pipe(out), 0);
	f->registry = fork();
	if (f->registry == 0) {
		dup2(out[1], 1);
		execlp("/usr/bin/python3", "/usr/bin/python3", "tests/support/registry.py", NULL);
		_exit(127);
	}
	close(out[1]);
	assert_true(read(out[0], line, sizeof(line) - 1) > 0);
	close(out[0]);
	for (size_t i = 0; i < ARRAY_SIZE(auth); i++) {
		snprintf(ref, sizeof(ref), "127.0.0.1:%d/team/app:1", atoi(line));
		images_pull(f->im, ref, NULL, auth[i], true, NULL, on_done, f);
		wait_done(f);
		if (f->code != codes[i] || strstr(f->err.msg, "("))
			fail_msg("%zu: %s", i, f->err.msg);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(an_image_of_another_node_is_the_one_asked_for, setup, teardown),
		cmocka_unit_test_setup_teardown(identity_tokens_are_changed_into_access, setup, teardown),
		cmocka_unit_test_setup_teardown(a_registry_gives_images_to_those_who_may, setup, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
