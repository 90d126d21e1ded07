/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/checkout/sandbox.h"

#include <errno.h>
#include <grp.h>
#include <linux/securebits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/prctl.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "base/os/sandbox_root.h"
#include "cli/core/program.h"

int sandbox_open(struct sandbox *s, const char *folder, const char *shared, struct mesh_err *err)
{
	/* git refuses a repository of another user. */
	struct stat owner = { .st_uid = SANDBOX_USER, .st_gid = SANDBOX_USER };

	if (shared && stat(shared, &owner))
		return mesh_fail(err, -errno, "%.300s, on the leader", shared);
	*s = (struct sandbox){ shared, owner.st_uid, owner.st_gid };
	umask(022);
	if ((mkdir(folder, 0700) && errno != EEXIST) || unshare(CLONE_NEWNS) ||
	    mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) ||
	    mount("tmpfs", folder, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, "size=20%,mode=0755") || chdir(folder) ||
	    mkdir("etc", 0755) || mkdir(SANDBOX_HOME, 0700) || chown(SANDBOX_HOME, s->user, s->group))
		return mesh_fail(err, -errno, "cannot make a sandbox in %s", folder);
	/* Without this file, older versions of glibc ask DNS before they read /etc/hosts. */
	static const char order[] = "hosts: files dns\n";
	int rc = fs_write("etc/nsswitch.conf", order, strlen(order), 0644, FS_CACHED, err);
	if (rc)
		return rc;
	/* ssh does not start without an account. */
	CLEAN_FREE char *account = xasprintf("git:x:%u:%u::/" SANDBOX_HOME ":/bin/sh\n", s->user, s->group);
	return fs_write("etc/passwd", account, strlen(account), 0644, FS_CACHED, err);
}

int sandbox_put(const struct sandbox *s, const char *name, const char *text, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf(SANDBOX_HOME "/%s", name);
	int rc = fs_write(path, text, strlen(text), 0600, FS_CACHED, err);

	return !rc && chown(path, s->user, s->group) ? mesh_fail(err, -errno, "%s", path) : rc;
}

/* ---- in the child processes ---- */

static void must(bool done, const char *what)
{
	if (done)
		return;
	dprintf(STDERR_FILENO, "fatal: the sandbox: %s: %s\n", what, strerror(errno));
	_exit(1);
}

static void enter(const struct sandbox *s)
{
	static const char *const visible[] = { "/usr", "/dev/null", "/dev/urandom", NULL };

	must(sandbox_show_system() && sandbox_show_all(visible), "the machine's programs");
	must(sandbox_show(s->shared, SANDBOX_SHARED, s->writes), s->shared);
	must(sandbox_show(s->cache, SANDBOX_CACHE, true), s->cache);
	must(!chroot(".") && !chdir("/" SANDBOX_HOME), "chroot");
	sandbox_keep_only_proxies();
	must(!setenv("HOME", "/" SANDBOX_HOME, 1) && !setenv("PATH", "/usr/local/bin:/usr/bin:/bin", 1) &&
	             (access(SANDBOX_ROOTS, F_OK) || !setenv("GIT_SSL_CAINFO", SANDBOX_ROOTS, 1)),
	     "variables");
	/* With these bits, a program that root starts has no capabilities either. */
	must(!prctl(PR_SET_SECUREBITS, SECBIT_NOROOT | SECBIT_NOROOT_LOCKED) && !setgroups(0, NULL) &&
	             !setgid(s->group) && !setuid(s->user) && !prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) &&
	             !prctl(PR_SET_PDEATHSIG, SIGKILL),
	     "privileges");
}

struct sandbox_call {
	const struct sandbox *sandbox;
	int (*fn)(const void *arg);
	const void *arg;
	unsigned timeout_s;
};

static int call_inside(const void *arg)
{
	const struct sandbox_call *call = arg;

	enter(call->sandbox);
	return call->fn(call->arg);
}

/* fn runs in the first process of a PID namespace, whose end kills all others. */
static int supervise(const void *arg)
{
	const struct sandbox_call *call = arg;

	must(!prctl(PR_SET_PDEATHSIG, SIGKILL) && !unshare(CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWIPC), "namespaces");
	pid_t pid = program_fork(call_inside, call);
	must(pid >= 0, "fork");
	alarm(call->timeout_s);
	return program_wait(pid);
}

int sandbox_run(const struct sandbox *s, int (*fn)(const void *arg), const void *arg, unsigned timeout_s,
                struct mesh_err *err)
{
	pid_t pid = program_fork(supervise, &(struct sandbox_call){ s, fn, arg, timeout_s });
	int status = pid < 0 ? pid : program_wait(pid);

	if (status == 128 + SIGALRM)
		return mesh_fail(err, MESH_E_TIMEOUT, "git, which runs as user %u, has not ended within %u s", s->user,
		                 timeout_s);
	return status < 0 ? mesh_fail(err, status, "cannot start git") : status;
}

const char *sandbox_hint(const char *errors)
{
	static_assert(SANDBOX_USER == 65532, "the text names the user");
	static const char unreached[] = "Failed to connect|unable to connect|connect to host|Could not resolve|"
					"unable to look up|dial tcp";

	return text_has_any(errors, unreached) ? " (it runs as user 65532, which a firewall must let out)" : "";
}
