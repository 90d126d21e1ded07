/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: an empty store of images in a directory of its own, and an archive of the demo's images. */
#pragma once

#include <stdio.h>

#include <arpa/inet.h>
#include <libgen.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/image/images.h"
#include "tests/support/shell.h"
#include "tests/support/test.h"

struct fixture {
	uv_loop_t loop;
	struct images *im;
	char dir[64], archive[128], shim[512];
	bool done;
	int code;
	struct mesh_err err;
	char id[72];
	pid_t registry;
	int port;
};

static inline void open_store(struct fixture *f)
{
	struct mesh_err err = { 0 };
	char path[128];
	snprintf(path, sizeof(path), "%s/images", f->dir);
	assert_int_equal(images_open(&f->loop, path, f->shim, &f->im, &err), 0);
}

static inline void close_store(struct fixture *f)
{
	images_close(f->im, NULL, NULL);
	uv_run(&f->loop, UV_RUN_DEFAULT);
	f->im = NULL;
}

static inline int setup(void **state)
{
	struct fixture *f = XNEW(struct fixture);
	strcpy(f->dir, "/tmp/mesh-images-XXXXXX");
	assert_non_null(mkdtemp(f->dir));
	snprintf(f->archive, sizeof(f->archive), "%s/demo.tar", f->dir);
	assert_int_equal(shell("tests/images/build.sh %s >/dev/null 2>&1", f->archive), 0);
	char self[400] = "";
	(void)!readlink("/proc/self/exe", self, sizeof(self) - 1);
	snprintf(f->shim, sizeof(f->shim), "%s/../../mesh-shim", dirname(self));
	uv_loop_init(&f->loop);
	open_store(f);
	*state = f;
	return 0;
}

static inline int teardown(void **state)
{
	struct fixture *f = *state;
	if (f->registry > 0) {
		kill(f->registry, SIGKILL);
		waitpid(f->registry, NULL, 0);
	}
	if (f->im)
		close_store(f);
	uv_loop_close(&f->loop);
	(void)shell("rm -rf %s", f->dir);
	free(f);
	return 0;
}

static inline void on_done(void *arg, int code, const struct image *image, const struct mesh_err *err)
{
	struct fixture *f = arg;
	f->done = true;
	f->code = code;
	f->err = err ? *err : (struct mesh_err){ 0 };
	snprintf(f->id, sizeof(f->id), "%s", image ? image->id : "");
}

static inline void wait_done(struct fixture *f)
{
	while (!f->done)
		uv_run(&f->loop, UV_RUN_ONCE);
	f->done = false;
}

static inline void load(struct fixture *f, const char *path)
{
	images_load(f->im, path, IMAGES_FILE, NULL, on_done, f);
	wait_done(f);
}

static inline void run(const char *what, const struct fixture *f, const char *script)
{
	if (shell("cd %s && { %s; } >log 2>&1", f->dir, script))
		fail_msg("%s: %d", what, shell("cat %s/log >&2", f->dir));
}

/* Returns a port on which no program listens. */
static inline int free_port(void)
{
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t len = sizeof(a);
	int fd = socket(AF_INET, SOCK_STREAM, 0);
	assert_int_equal(bind(fd, (struct sockaddr *)&a, len), 0);
	getsockname(fd, (struct sockaddr *)&a, &len);
	close(fd);
	return ntohs(a.sin_port);
}

static inline bool answers(int port)
{
	struct sockaddr_in a = { .sin_family = AF_INET,
		                 .sin_port = htons((uint16_t)port),
		                 .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	int fd = socket(AF_INET, SOCK_STREAM, 0);
	bool ok = connect(fd, (struct sockaddr *)&a, sizeof(a)) == 0;
	close(fd);
	return ok;
}

static inline bool start_registry(struct fixture *f)
{
	char config[128];
	if (shell("command -v docker-registry htpasswd >/dev/null 2>&1"))
		return false;
	f->port = free_port();
	assert_int_equal(
		shell("htpasswd -Bbn alice s3cret > %s/htpasswd && printf 'version: 0.1\\nlog: {level: error}\\n"
	              "storage: {filesystem: {rootdirectory: %s/registry}}\\nhttp: {addr: 127.0.0.1:%d}\\n"
	              "auth: {htpasswd: {realm: test, path: %s/htpasswd}}\\n' > %s/config.yml",
	              f->dir, f->dir, f->port, f->dir, f->dir),
		0);
	snprintf(config, sizeof(config), "%s/config.yml", f->dir);
	f->registry = fork();
	if (f->registry == 0) {
		(void)!freopen("/dev/null", "w", stdout);
		(void)!freopen("/dev/null", "w", stderr);
		execlp("docker-registry", "docker-registry", "serve", config, NULL);
		_exit(127);
	}
	int64_t until = clock_mono_ns() + 20 * NS_PER_SEC;
	while (!answers(f->port) && clock_mono_ns() < until)
		(void)poll(NULL, 0, 10);
	assert_int_equal(
		shell("skopeo copy -q --dest-tls-verify=false --dest-creds alice:s3cret docker-archive:%s:mesh-demo:1 "
	              "docker://127.0.0.1:%d/demo/app:1",
	              f->archive, f->port),
		0);
	return true;
}
