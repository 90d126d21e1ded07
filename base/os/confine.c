/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/confine.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <malloc.h>
#include <sched.h>
#include <seccomp.h>
#include <signal.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>

#include "base/core/mem.h"
#include "base/os/channel.h"
#include "base/os/syscalls.h"

#define FORK_FLAGS (CLONE_PARENT | SIGCHLD)

static const char common_calls[] =
	"read readv write writev close poll ppoll recvfrom recvmsg sendto sendmsg "
	"brk munmap mremap madvise futex sched_yield getpid gettid getrandom exit exit_group "
	"clock_gettime gettimeofday time nanosleep clock_nanosleep restart_syscall "
	"rt_sigaction rt_sigprocmask rt_sigreturn sigaltstack";

bool confine_is_unsupported(int error)
{
	return error == ENOSYS || error == EINVAL || error == EPERM || error == EACCES || error == ENODEV ||
	       error == EOPNOTSUPP;
}

/* Returns step if the kernel, or the container around meshd, does not offer it. */
static unsigned left_out(bool done, unsigned step, const char *what)
{
	if (done)
		return 0;
	if (confine_is_unsupported(errno))
		return step;
	fprintf(stderr, "%s: cannot %s: %s\n", program_invocation_short_name, what, strerror(errno));
	_exit(CONFINE_FAILED);
}

/* A mount needs its parent in a namespace, so the process gets one of its own. No other namespace hears of it. */
static bool mount_random(int root)
{
	CLEAN_CLOSE int device = open_tree(AT_FDCWD, "/dev/urandom", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
	if (device < 0 || mknodat(root, "dev/urandom", S_IFREG, 0))
		return false;
	if (unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL))
		return false;
	return !move_mount(root, "", AT_FDCWD, "/", MOVE_MOUNT_F_EMPTY_PATH) &&
	       !move_mount(device, "", root, "dev/urandom", MOVE_MOUNT_F_EMPTY_PATH);
}

/* No device can be made without CAP_MKNOD, or in a user namespace. The machine's is then mounted. */
static bool add_random(int root)
{
	mode_t before = umask(0);
	bool made = !mkdirat(root, "dev", 0555) &&
	            (!mknodat(root, "dev/urandom", S_IFCHR | 0444, makedev(1, 9)) || mount_random(root));
	umask(before);
	return made;
}

/* The file system is mounted nowhere, so it needs no folder on the machine and no mount namespace. */
static bool enter_empty_root(bool with_random)
{
	CLEAN_CLOSE int fs = fsopen("tmpfs", FSOPEN_CLOEXEC);
	if (fs < 0 || fsconfig(fs, FSCONFIG_SET_STRING, "mode", "0555", 0) ||
	    fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0))
		return false;
	CLEAN_CLOSE int root = fsmount(fs, FSMOUNT_CLOEXEC, with_random ? 0 : MOUNT_ATTR_RDONLY);
	return root >= 0 && (!with_random || add_random(root)) && !fchdir(root) && !chroot(".");
}

static bool enter_root(const struct confine *c)
{
	if (c->enter_root)
		return c->enter_root();
	return c->has_root || enter_empty_root(c->random);
}

static bool bound_caps(uint64_t keep)
{
	for (int cap = 0; cap < 64 && prctl(PR_CAPBSET_READ, cap, 0, 0, 0) >= 0; cap++)
		if (!(keep & CONFINE_CAP(cap)) && prctl(PR_CAPBSET_DROP, cap, 0, 0, 0))
			return false;
	return true;
}

static bool become(uid_t user)
{
	return !setgroups(0, NULL) && !setresgid(user, user, user) && !prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) &&
	       !setresuid(user, user, user);
}

/* A capability that the process does not have is not asked for. */
static bool keep_caps(uint64_t keep)
{
	struct __user_cap_header_struct head = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct sets[2] = { 0 };
	if (syscall(SYS_capget, &head, sets))
		return false;
	for (int i = 0; i < 2; i++) {
		uint32_t kept = sets[i].permitted & (uint32_t)(keep >> 32 * i);
		sets[i] = (struct __user_cap_data_struct){ .effective = kept, .permitted = kept };
	}
	return !syscall(SYS_capset, &head, sets);
}

/* With MSG_FASTOPEN, a call that sends would connect a TCP socket to any address. */
static int allow_call(scmp_filter_ctx filter, int call)
{
	if (call == SCMP_SYS(sendmsg))
		return seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 1, SCMP_A2(SCMP_CMP_MASKED_EQ, MSG_FASTOPEN, 0));
	if (call == SCMP_SYS(sendto) || call == SCMP_SYS(sendmmsg))
		return seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 1, SCMP_A3(SCMP_CMP_MASKED_EQ, MSG_FASTOPEN, 0));
	return seccomp_rule_add(filter, SCMP_ACT_ALLOW, call, 0);
}

/* A name that this architecture or this libseccomp does not know is passed over. */
static int allow(scmp_filter_ctx filter, const char *names)
{
	int rc = 0;
	for (size_t n; !rc && *(names += strspn(names, " ")); names += n) {
		char name[40];
		n = strcspn(names, " ");
		snprintf(name, sizeof(name), "%.*s", (int)n, names);
		int call = seccomp_syscall_resolve_name(name);
		rc = call < 0 ? 0 : allow_call(filter, call);
	}
	return rc;
}

static int add_rules(scmp_filter_ctx filter, uint32_t action, const struct confine_only *only)
{
	int rc = 0;
	for (; !rc && only && only->call; only++)
		rc = seccomp_rule_add(filter, action, seccomp_syscall_resolve_name(only->call), 1,
		                      SCMP_CMP(only->argument, SCMP_CMP_MASKED_EQ, UINT32_MAX, only->value));
	return rc;
}

/* A filter cannot read the flags of clone3, so the C library has to use clone. */
static int allow_threads(scmp_filter_ctx filter)
{
	int rc = seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(clone), 1,
	                          SCMP_A0(SCMP_CMP_MASKED_EQ, CLONE_THREAD, CLONE_THREAD));
	return rc ? rc : allow(filter, "set_robust_list rseq sched_getaffinity");
}

static const struct confine_only fork_calls[] = {
	{ "clone", 0, FORK_FLAGS },
	{ "dup3", 1, CHANNEL_FD },
	{ "prctl", 0, PR_SET_NAME },
	{ "prctl", 0, PR_SET_PDEATHSIG },
	{ "seccomp", 0, SECCOMP_SET_MODE_FILTER },
	{ 0 },
};
static bool has_filter;

/* With ENOSYS, the C library tries the older form of a call. */
static bool limit_calls(const struct confine *c)
{
	const struct scmp_arg_cmp no_code = SCMP_A2(SCMP_CMP_MASKED_EQ, PROT_EXEC, 0),
				  own = SCMP_A0(SCMP_CMP_EQ, (scmp_datum_t)getpid());
	scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ERRNO(ENOSYS));
	int rc = filter ? seccomp_attr_set(filter, SCMP_FLTATR_API_SYSRAWRC, 1) : -ENOMEM;
	if (!rc)
		rc = seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(mmap), 1, no_code);
	if (!rc)
		rc = seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(mprotect), 1, no_code);
	if (!rc)
		rc = seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(tgkill), 1, own);
	if (!rc)
		rc = seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(ioctl), 1, SCMP_A1(SCMP_CMP_EQ, FIONBIO));
	if (!rc) /* later commands would let it send signals and hold locks */
		rc = seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(fcntl), 1, SCMP_A1(SCMP_CMP_LE, F_SETFL));
	if (!rc)
		rc = allow(filter, common_calls);
	if (!rc)
		rc = allow(filter, c->calls ? c->calls : "");
	if (!rc)
		rc = add_rules(filter, SCMP_ACT_ALLOW, c->only);
	if (!rc)
		rc = add_rules(filter, SCMP_ACT_ERRNO(0), c->skipped);
	if (!rc && c->threads)
		rc = allow_threads(filter);
	if (!rc && c->forks)
		rc = add_rules(filter, SCMP_ACT_ALLOW, fork_calls);
	/* Before Linux 5.16, a filter would also turn on a defence against Spectre that slows the whole process. */
	if (!rc)
		(void)seccomp_attr_set(filter, SCMP_FLTATR_CTL_SSB, 1); /* Linux 4.16 does not know it */
	if (!rc)
		rc = seccomp_load(filter);
	/* libseccomp turns the kernel's EPERM into EFAULT. */
	if (rc == -EFAULT && errno == EPERM)
		rc = -EPERM;
	seccomp_release(filter);
	malloc_trim(0); /* frees the pages in which the filter was made */
	has_filter = !rc;
	errno = -rc;
	return !rc;
}

/* A sanitizer has this function, which opens the file for its reports. */
const char *__sanitizer_get_report_path(void) __attribute__((weak));

void confine_open_reports(void)
{
	if (__sanitizer_get_report_path)
		(void)__sanitizer_get_report_path();
}

void confine_raise_files_limit(void)
{
	struct rlimit files;
	if (getrlimit(RLIMIT_NOFILE, &files))
		return;
	files.rlim_cur = files.rlim_max;
	(void)setrlimit(RLIMIT_NOFILE, &files); /* then it has as many as the daemon */
}

/* This limit does not apply to root. In a container it may only be raised as far as the hard one. */
static void lift_process_limit(void)
{
	struct rlimit limit = { RLIM_INFINITY, RLIM_INFINITY };
	if (!setrlimit(RLIMIT_NPROC, &limit) || getrlimit(RLIMIT_NPROC, &limit))
		return;

	limit.rlim_cur = limit.rlim_max;
	(void)setrlimit(RLIMIT_NPROC, &limit); /* a fork that fails is reported */
}

/* Hides the process's memory from others of its user, and ties it to its parent. Each change of a user undoes both. */
static unsigned seal(const struct confine *c, pid_t parent)
{
	if (!c->outlives && (prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) || getppid() != parent))
		_exit(CONFINE_FAILED);
	return left_out(!prctl(PR_SET_DUMPABLE, 0, 0, 0, 0), CONFINE_USER, "hide its memory");
}

static void set_owner_of_files(uid_t user, gid_t group)
{
	setfsuid(user);
	setfsgid(group);
}

/* The last steps. A process that lacks any step loses root as its user for files. */
static unsigned finish(const struct confine *c, pid_t parent, unsigned out)
{
	if (out)
		set_owner_of_files(geteuid(), getegid());
	out |= seal(c, parent);
	if (!left_out(c->any_call || limit_calls(c), CONFINE_CALLS, "limit its system calls"))
		return out;

	set_owner_of_files(geteuid(), getegid());
	return out | seal(c, parent) | CONFINE_CALLS;
}

unsigned confine(const struct confine *c)
{
	pid_t parent = getppid();
	confine_open_reports();
	(void)prctl(PR_SET_NAME, c->name, 0, 0, 0); /* it fails only for a bad address */
	if (c->forks)
		lift_process_limit();

	unsigned out = left_out(enter_root(c), CONFINE_FOLDER, "change its root directory");
	out |= left_out(bound_caps(c->caps), CONFINE_CAPS, "give up capabilities");
	out |= left_out(!c->user || become(c->user), CONFINE_USER, "change its user");
	if (c->counts_as_root && keep_caps(c->caps | CONFINE_CAP(CAP_SETUID) | CONFINE_CAP(CAP_SETGID)))
		set_owner_of_files(0, 0);
	out |= left_out(keep_caps(c->caps) && !prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), CONFINE_CAPS,
	                "give up capabilities");
	return finish(c, parent, out);
}

#define DENY(call)                                                                                                     \
	BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS)

/* The first filter checks the architecture. Its rule for tgkill names the original's pid, so a copy loses that call too. */
static bool deny_fork_calls(void)
{
	struct sock_filter rules[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		DENY(SYS_clone),
		DENY(SYS_dup3),
		DENY(SYS_prctl),
		DENY(SYS_seccomp),
		DENY(SYS_tgkill),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	const struct sock_fprog filter = { ARRAY_SIZE(rules), rules };
	return !syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_SPEC_ALLOW, &filter);
}

pid_t confine_fork(const char *name, int channel)
{
	pid_t pid = sys_clone(FORK_FLAGS);
	if (pid)
		return pid < 0 ? -errno : pid;

	(void)prctl(PR_SET_NAME, name, 0, 0, 0); /* it fails only for a bad address */
	if (dup3(channel, CHANNEL_FD, 0) < 0 || close(channel) || prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0))
		_exit(CONFINE_FAILED);
	if (has_filter && !deny_fork_calls())
		_exit(CONFINE_FAILED);
	return 0;
}
