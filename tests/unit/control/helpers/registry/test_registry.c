/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Pulls from and pushes to a registry where things go wrong (tests/support/registry.py). */
#include <stdio.h>

#include <libgen.h>
#include <signal.h>
#include <sys/wait.h>

#include "base/core/mem.h"
#include "control/image/images.h"
#include "tests/support/shell.h"
#include "tests/support/test.h"

#define ALICE "eyJ1c2VybmFtZSI6ImFsaWNlIiwicGFzc3dvcmQiOiJzM2NyZXQifQ==" /* with the right password */
#define TOKEN "eyJpZGVudGl0eXRva2VuIjoidG9rIn0="                         /* {"identitytoken":"tok"} */

struct fixture {
	uv_loop_t loop;
	struct images *im;
	char dir[64], build[400];
	pid_t registry;
	int port, code;
	bool done;
	struct mesh_err err;
	struct buf said;
};

static int setup(void **state)
{
	struct fixture *f = XNEW(struct fixture);
	struct mesh_err err = { 0 };
	char self[400] = "", shim[512], images[128], line[16] = "";
	int out[2];
	strcpy(f->dir, "/tmp/mesh-registry-XXXXXX");
	assert_non_null(mkdtemp(f->dir));
	(void)!readlink("/proc/self/exe", self, sizeof(self) - 1);
	snprintf(f->build, sizeof(f->build), "%s/../..", dirname(self));
	snprintf(shim, sizeof(shim), "%s/mesh-shim", f->build);
	snprintf(images, sizeof(images), "%s/images", f->dir);
	uv_loop_init(&f->loop);
	assert_int_equal(images_open(&f->loop, images, shim, &f->im, &err), 0);
	assert_int_equal(pipe(out), 0);
	f->registry = fork();
	if (f->registry == 0) {
		dup2(out[1], 1);
		(void)!freopen("/dev/null", "w", stderr);
		execlp("/usr/bin/python3", "/usr/bin/python3", "tests/support/registry.py", NULL);
		_exit(127);
	}
	close(out[1]);
	assert_true(read(out[0], line, sizeof(line) - 1) > 0);
	close(out[0]);
	f->port = atoi(line);
	*state = f;
	return 0;
}

static int teardown(void **state)
{
	struct fixture *f = *state;
	kill(f->registry, SIGKILL);
	waitpid(f->registry, NULL, 0);
	images_close(f->im, NULL, NULL);
	uv_run(&f->loop, UV_RUN_DEFAULT);
	uv_loop_close(&f->loop);
	buf_fini(&f->said);
	(void)shell("rm -rf %s", f->dir);
	free(f);
	return 0;
}

static void on_done(void *arg, int code, const struct image *, const struct mesh_err *err)
{
	struct fixture *f = arg;
	f->done = true;
	f->code = code;
	f->err = err ? *err : (struct mesh_err){ 0 };
}

static void on_line(void *arg, const struct images_line *line)
{
	buf_printf(&((struct fixture *)arg)->said, "%s\n", line->text);
}

static void pull(struct fixture *f, const char *repo, const char *auth)
{
	char ref[64];
	snprintf(ref, sizeof(ref), "127.0.0.1:%d/%s:1", f->port, repo);
	f->done = false;
	buf_clear(&f->said);
	images_pull(f->im, ref, "linux/amd64", auth, true, on_line, on_done, f);
	while (!f->done)
		uv_run(&f->loop, UV_RUN_ONCE);
}

/* Removes all images, so that the next pull needs the layer again. */
static void forget(struct fixture *f)
{
	const struct image *const *all;
	struct images_gone gone = { 0 };
	struct mesh_err err = { 0 };
	while (images_list(f->im, &all))
		assert_int_equal(images_remove(f->im, all[0]->id, true, &gone, &err), 0);
	assert_int_equal(images_settle(f->im, &err), 0);
	images_gone_clear(&gone);
}

static void images_arrive_whole_or_not_at_all(void **state)
{
	static const struct {
		const char *repo, *auth;
		int code;
		const char *says; /* the error, or a line of progress */
	} cases[] = {
		{ "team/image", ALICE, 0, ": Pulling fs layer\n" },
		{ "team/image", TOKEN, 0, ": Pull complete\n" },
		{ "public/image", NULL, 0, ": Download complete\n" },
		{ "team/image", NULL, MESH_E_UNAUTHORIZED, "pull access denied for 127.0.0.1:" },
		{ "team/app", ALICE, MESH_E_NOT_FOUND, "No such image: 127.0.0.1:" },
		{ "team/breaks", ALICE, 0, ": Retrying\n" },
		{ "team/busy", ALICE, 0, ": Retrying\n" },
		{ "team/moved", ALICE, 0, ": Download complete\n" },
		{ "team/guest", ALICE, 0, ": Download complete\n" },
		{ "team/guest", TOKEN, 0, ": Download complete\n" },
		{ "team/locked", ALICE, MESH_E_UNAUTHORIZED, "it does not get the registry's credentials" },
		{ "team/relay", ALICE, 0, ": Download complete\n" },
		{ "team/wrong", ALICE, MESH_E_CORRUPT, "does not match its digest" },
		{ "team/garbage", ALICE, MESH_E_RUNTIME, "cannot unpack: " },
		{ "team/down", ALICE, MESH_E_RUNTIME, "HTTP status 418: tea is ready" },
	};
	struct fixture *f = *state;
	const struct image *const *all;
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		pull(f, cases[i].repo, cases[i].auth);
		const char *said = f->code ? f->err.msg : buf_str(&f->said);
		if (f->code != cases[i].code || !strstr(said, cases[i].says))
			fail_msg("%zu: %s: %d %s", i, cases[i].repo, f->code, said);
		assert_int_equal(images_list(f->im, &all), f->code == 0);
		forget(f);
	}
	/* Only the empty directory 0 is left. */
	assert_int_equal(shell("test \"$(ls %s/images/layers)\" = 0", f->dir), 0);
}

/* Pushes the image that a pull of team/image has left. */
static void push(struct fixture *f, const char *repo, const char *auth)
{
	const struct image *const *all;
	char ref[64];
	snprintf(ref, sizeof(ref), "127.0.0.1:%d/%s:1", f->port, repo);
	assert_int_equal(images_list(f->im, &all), 1);
	assert_int_equal(images_tag(f->im, all[0]->id, ref, NULL), 0);
	f->done = false;
	buf_clear(&f->said);
	images_push(f->im, ref, auth, on_line, on_done, f);
	while (!f->done)
		uv_run(&f->loop, UV_RUN_ONCE);
}

static void a_push_shows_credentials_only_to_the_registry(void **state)
{
	static const struct {
		const char *repo, *auth;
		const char *error; /* NULL: it succeeds */
	} cases[] = {
		{ "store/image", NULL, "unauthorized: authentication required" },
		{ "store/image", NULL, "cannot push 127.0.0.1:" },
		{ "store/image", ALICE },
		{ "store/moved", ALICE },
		{ "store/port", ALICE },
		{ "store/basic", ALICE },
		{ "store/detour", ALICE },
		{ "store/guest", ALICE },
		{ "store/locked", ALICE, "it does not get the registry's credentials" },
		{ "store/expires", ALICE },
		{ "store/breaks", ALICE },
		{ "store/oci", ALICE },
		{ "store/nowhere", ALICE, "it names no location for an upload" },
	};
	struct fixture *f = *state;
	pull(f, "team/image", ALICE);
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		push(f, cases[i].repo, cases[i].auth);
		if (cases[i].error ? !strstr(f->err.msg, cases[i].error) : f->code != 0)
			fail_msg("%zu: %s: %d %s", i, cases[i].repo, f->code, f->err.msg);
		if (cases[i].error)
			continue;
		/* The pull checks the layer against the configuration, and finds the digest that the push has told. */
		const char *line = strstr(buf_str(&f->said), ": Pushed\n1: digest: ");
		assert_non_null(line);
		CLEAN_FREE char *digest = xstrndup(strstr(line, "sha256:"), 71);
		forget(f);
		pull(f, cases[i].repo, ALICE);
		assert_int_equal(f->code, 0);
		assert_non_null(strstr(buf_str(&f->said), digest));
	}
}

/* The registry refuses an upload of a blob that it has. */
static void a_push_sends_only_what_is_missing(void **state)
{
	struct fixture *f = *state;
	pull(f, "team/image", ALICE);
	push(f, "store/image", ALICE);
	assert_int_equal(f->code, 0);
	/* Changed files cannot be pushed, but a layer that the repository has is not read. */
	assert_int_equal(shell("echo x | dd conv=notrunc status=none of=%s/images/layers/1/file", f->dir), 0);
	push(f, "store/image", ALICE);
	assert_int_equal(f->code, 0);
	push(f, "store/moved", ALICE);
	assert_non_null(strstr(f->err.msg, "layer: its files are not what they were"));
}

static void a_daemon_that_stops_does_not_wait(void **state)
{
	struct fixture *f = *state;
	char ref[64];
	snprintf(ref, sizeof(ref), "127.0.0.1:%d/team/breaks:1", f->port);
	images_pull(f->im, ref, NULL, ALICE, true, on_line, on_done, f);
	while (!f->done && !strstr(buf_str(&f->said), "Retrying"))
		uv_run(&f->loop, UV_RUN_ONCE);
	assert_false(f->done);
	images_cancel(f->im);
	while (!f->done)
		uv_run(&f->loop, UV_RUN_ONCE);
	assert_int_equal(f->code, MESH_E_CLOSED);
}

static void on_code(void *arg, int code, const struct image *, const struct mesh_err *)
{
	*(int *)arg = code ? code : 1;
}

/* Two callers share the first pull. The last pull still waits for its turn. */
static void a_pull_ends_when_its_last_caller_leaves(void **state)
{
	struct fixture *f = *state;
	int codes[5] = { 0 };
	char ref[64];
	assert_int_equal(kill(f->registry, SIGSTOP), 0);
	for (int i = 0; i < 5; i++) {
		snprintf(ref, sizeof(ref), "127.0.0.1:%d/team/image:%d", f->port, i ? i : 1);
		images_pull(f->im, ref, NULL, ALICE, true, NULL, on_code, &codes[i]);
	}
	uv_run(&f->loop, UV_RUN_NOWAIT);
	assert_false(images_pulling(f->im, ref));
	for (int i = 4; i > 0; i--) {
		images_abandon(f->im, &codes[i]);
		while (!codes[i])
			uv_run(&f->loop, UV_RUN_ONCE);
		assert_int_equal(codes[i], MESH_E_CLOSED);
	}
	assert_int_equal(kill(f->registry, SIGCONT), 0);
	while (!codes[0])
		uv_run(&f->loop, UV_RUN_ONCE);
	assert_int_equal(codes[0], 1);
}

static void each_login_has_its_own_pull(void **state)
{
	struct fixture *f = *state;
	const char *logins[] = { NULL, ALICE, TOKEN };
	int codes[3] = { 0 };
	char ref[64];
	snprintf(ref, sizeof(ref), "127.0.0.1:%d/team/image:1", f->port);
	for (int i = 0; i < 3; i++)
		images_pull(f->im, ref, NULL, logins[i], false, NULL, on_code, &codes[i]);
	while (!codes[0] || !codes[1] || !codes[2])
		uv_run(&f->loop, UV_RUN_ONCE);
	assert_int_equal(codes[0], MESH_E_UNAUTHORIZED);
	assert_int_equal(codes[1], 1);
	assert_int_equal(codes[2], 1);
	const struct image *const *all;
	assert_int_equal(images_list(f->im, &all), 1);
}

static void an_image_that_is_here_is_not_fetched(void **state)
{
	struct fixture *f = *state;
	pull(f, "team/image", ALICE);
	assert_int_equal(f->code, 0);
	pull(f, "team/wrong", ALICE); /* the same image under another name */
	if (f->code)
		fail_msg("%s", f->err.msg);
}

/* This registry wants a token, and does not know HEAD. */
static void a_refresh_follows_the_registry(void **state)
{
	static const struct {
		const char *auth;
		int code;
	} cases[] = { { NULL, MESH_E_UNAUTHORIZED }, { ALICE, 0 }, { TOKEN, 0 } };
	struct fixture *f = *state;
	char ref[64];
	snprintf(ref, sizeof(ref), "127.0.0.1:%d/team/image:1", f->port);
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		f->done = false;
		images_refresh(f->im, ref, cases[i].auth, on_done, f);
		while (!f->done)
			uv_run(&f->loop, UV_RUN_ONCE);
		assert_int_equal(f->code, cases[i].code);
	}
	const struct image *image = images_find(f->im, ref);
	assert_non_null(image);
	assert_true(image_tag_may_move(image, ref));
	assert_int_equal(images_tag(f->im, ref, "mine:1", NULL), 0);
	assert_false(image_tag_may_move(image, "mine:1"));
	assert_false(image_tag_may_move(image, image->digests.v[0]));
	assert_false(image_tag_may_move(image, image->id));
	/* The store closes while a question is open. */
	f->done = false;
	images_refresh(f->im, ref, ALICE, on_done, f);
	images_cancel(f->im);
	while (!f->done)
		uv_run(&f->loop, UV_RUN_ONCE);
	assert_int_equal(f->code, MESH_E_CLOSED);
}

/* The program itself, as its output shows which documents it keeps. */
static void documents_stay_as_they_were_sent(void **state)
{
	struct fixture *f = *state;
	assert_int_equal(shell("cd %s && %s/mesh-registry pull -i -o linux -m amd64 127.0.0.1:%d/public/image:1 o >id "
	                       "2>/dev/null && test $(ls o/manifests | wc -l) = 3 && "
	                       "test -e o/manifests/$(cut -c8- id) && cd o/manifests && "
	                       "for h in *; do echo \"$h  $h\"; done | sha256sum -c --quiet",
	                       f->dir, f->build, f->port),
	                 0);
	/* An earlier pull has left the first half of the layer. This repository sends only the second one. */
	assert_int_equal(shell("cd %s && mkdir images/.partial && cd o/blobs/sha256 && h=$(ls -S | head -n 1) && "
	                       "head -c $(($(stat -c %%s $h) / 2)) $h >%s/images/.partial/$h@127.0.0.1:%d",
	                       f->dir, f->dir, f->port),
	                 0);
	pull(f, "team/rest", ALICE);
	if (f->code)
		fail_msg("%s", f->err.msg);
	assert_int_equal(shell("test -z \"$(ls %s/images/.partial)\"", f->dir), 0);
}

/* The script stands for a program that a registry has taken over: it fetches a tag in place of the digest. */
static void an_image_that_was_not_asked_for_is_refused(void **state)
{
	struct fixture *f = *state;
	struct images *im;
	CLEAN_FREE char *dir = xasprintf("%s/other", f->dir), *shim = xasprintf("%s/mesh-shim", f->dir),
			*ref = xasprintf("127.0.0.1:%d/public/image@sha256:%064d", f->port, 0);
	assert_int_equal(shell("cd %s && ln -s %s/mesh-shim . && echo 'for a; do shift; "
	                       "case $a in *@*) a=${a%%@*}:1;; esac; set -- \"$@\" \"$a\"; done; "
	                       "%s/mesh-registry \"$@\"; echo ready >&2' >mesh-registry && chmod +x mesh-registry",
	                       f->dir, f->build, f->build),
	                 0);
	assert_int_equal(images_open(&f->loop, dir, shim, &im, NULL), 0);

	images_pull(im, ref, "linux/amd64", NULL, true, NULL, on_done, f);
	while (!f->done)
		uv_run(&f->loop, UV_RUN_ONCE);
	images_close(im, NULL, NULL);
	if (f->code != MESH_E_CORRUPT || !strstr(f->err.msg, "which was not asked for"))
		fail_msg("%d %s", f->code, f->err.msg);
}

/* The certificate is in /etc/containers/certs.d of a mount namespace. */
static void an_unknown_certificate_is_refused(void **state)
{
	static const char script[] =
		"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=x -addext "
		"subjectAltName=IP:127.0.0.1 -keyout key -out cert 2>/dev/null; "
		"/usr/bin/python3 $TOP/tests/support/registry.py cert key >port 2>/dev/null & "
		"pid=$!; while [ ! -s port ] && kill -0 $pid; do sleep 0.1; done; r=127.0.0.1:$(cat port); "
		"ask() { $1/mesh-registry inspect $2 $r/public/image:1 2>&1; }; ask $BUILD >unknown; ask $BUILD -i "
		">any; "
		/* That token server refuses requests that have credentials. */
		"echo '{\"auths\":{\"r\":{\"auth\":\"YWxpY2U6czNjcmV0\"}}}' >auth; "
		"$BUILD/mesh-registry inspect -i -a auth $r/team/plain:1 >plain 2>&1; "
		"mount -t tmpfs none /etc/containers && mkdir -p /etc/containers/certs.d/$r && "
		"cp cert /etc/containers/certs.d/$r/ca.crt; ask $BUILD >known; kill $pid; "
		"grep -q 'error.*certificate' unknown && grep -q ^sha256: any && cmp any known && cmp any plain";
	struct fixture *f = *state;
	char path[128];
	snprintf(path, sizeof(path), "%s/tls.sh", f->dir);
	FILE *out = fopen(path, "w");
	assert_non_null(out);
	fputs(script, out);
	fclose(out);
	if (shell("mkdir -p /etc/containers; export TOP=$PWD; cd %s && BUILD=%s unshare -m sh tls.sh", f->dir,
	          f->build))
		fail_msg("%d", shell("cd %s; head unknown any known plain >&2", f->dir));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
		T(images_arrive_whole_or_not_at_all),          T(a_daemon_that_stops_does_not_wait),
		T(an_image_that_is_here_is_not_fetched),       T(an_unknown_certificate_is_refused),
		T(a_push_sends_only_what_is_missing),          T(a_push_shows_credentials_only_to_the_registry),
		T(documents_stay_as_they_were_sent),           T(a_refresh_follows_the_registry),
		T(a_pull_ends_when_its_last_caller_leaves),    T(each_login_has_its_own_pull),
		T(an_image_that_was_not_asked_for_is_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
