/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Two daemons one after the other, each in a private mount namespace, as with PrivateTmp=. */
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "dataplane/drivers/pins.h"
#include "tests/support/test.h"

#define CHECK(cond) ((cond) ? (void)0 : (fprintf(stderr, "line %d: %s\n", __LINE__, #cond), _exit(1)))

static int ended(pid_t pid)
{
	int status = -1;
	assert_true(pid > 0);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	return status;
}

/* propagation: MS_SLAVE as with systemd, or MS_PRIVATE. */
static void daemon_(const char *dir, unsigned long propagation, bool first)
{
	struct mesh_err err = { 0 };
	char *at = NULL;
	struct stat st;
	CHECK(!unshare(CLONE_NEWNS) && !mount(NULL, "/", NULL, MS_REC | propagation, NULL));
	CHECK(!pins_mount(dir, &at, &err) && pins_last(dir));
	CLEAN_FREE char *pin = xasprintf("%s/pin", at);
	if (first)
		CHECK(!mkdir(pin, 0700));
	else
		CHECK(!stat(pin, &st) && !rmdir(pin) && !pins_unmount(dir) && !pins_last(dir));
	free(at);
	_exit(0);
}

/* Runs as process 1 of a machine. */
static void machine(const char *dir)
{
	static const unsigned long kinds[] = { MS_SLAVE, MS_PRIVATE };
	CHECK(!mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) && !mount("proc", "/proc", "proc", 0, NULL));
	CHECK(!mount("tmpfs", dir, "tmpfs", 0, NULL) && !mount(NULL, "/", NULL, MS_REC | MS_SHARED, NULL));
	for (int i = 0; i < 4; i++) {
		int status = -1;
		pid_t pid = fork();
		if (!pid)
			daemon_(dir, kinds[i / 2], i % 2 == 0);
		CHECK(waitpid(pid, &status, 0) == pid && status == 0);
	}
	_exit(0);
}

static void test_the_next_daemon_finds_its_pins(void **)
{
	char dir[] = "/tmp/mesh-pins-XXXXXX";
	if (geteuid() || getenv("MESH_EMULATED")) {
		print_message("needs root and bpf(), which qemu-user lacks\n");
		skip();
	}
	assert_non_null(mkdtemp(dir));
	pid_t pid = fork();
	if (!pid) {
		CHECK(!unshare(CLONE_NEWNS | CLONE_NEWPID));
		pid_t one = fork();
		if (!one)
			machine(dir);
		int status = -1;
		CHECK(waitpid(one, &status, 0) == one);
		_exit(status != 0);
	}
	int status = ended(pid);
	(void)rmdir(dir);
	assert_int_equal(status, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_the_next_daemon_finds_its_pins) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
