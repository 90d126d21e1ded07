/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: seccomp profiles: docker's format to the OCI's, and the default profile. */
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <linux/capability.h>
#include <sched.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/text/base64.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/agent/oci/parts.h"

#define PROFILE "/usr/share/containers/seccomp.json"
#define CACHE_MAX 16
#define COMPILED_MAX (64 << 10)

#if defined(__x86_64__)
#define ARCH_OCI "SCMP_ARCH_X86_64"
#define ARCH_SHORT "amd64"
#define ARCH_MORE "SCMP_ARCH_X86", "SCMP_ARCH_X32"
#elif defined(__aarch64__)
#define ARCH_OCI "SCMP_ARCH_AARCH64"
#define ARCH_SHORT "arm64"
#define ARCH_MORE "SCMP_ARCH_ARM"
#elif defined(__riscv)
#define ARCH_OCI "SCMP_ARCH_RISCV64"
#define ARCH_SHORT "riscv64"
#elif defined(__powerpc64__)
#define ARCH_OCI "SCMP_ARCH_PPC64LE"
#define ARCH_SHORT "ppc64le"
#elif defined(__s390x__)
#define ARCH_OCI "SCMP_ARCH_S390X"
#define ARCH_SHORT "s390x"
#define ARCH_MORE "SCMP_ARCH_S390"
#else
#error "which seccomp architecture is this?"
#endif

/* 32-bit programs run too, under the same rules. */
static const char *const built_for[] = {
	ARCH_OCI,
#ifdef ARCH_MORE
	ARCH_MORE,
#endif
};

static bool has_arch(const json_t *list)
{
	size_t i;
	json_t *v;
	json_array_foreach(list, i, v) {
		const char *s = json_string_value(v);
		if (s && (!strcmp(s, ARCH_SHORT) || !strcmp(s, ARCH_OCI)))
			return true;
	}
	return false;
}

static bool has_cap(const json_t *list, uint64_t caps, bool all)
{
	size_t i;
	json_t *v;
	json_array_foreach(list, i, v) {
		int cap = oci_cap_parse(json_string_value(v));
		bool have = cap >= 0 && caps >> cap & 1;
		if (have != all)
			return !all;
	}
	return all;
}

/* A rule of docker's format applies if all of its "includes" match and none of its "excludes". */
static bool applies(const json_t *rule, uint64_t caps)
{
	const json_t *in = json_object_get(rule, "includes"), *ex = json_object_get(rule, "excludes");
	const json_t *arches = json_object_get(in, "arches"), *want = json_object_get(in, "caps");
	if (json_array_size(arches) && !has_arch(arches))
		return false;
	if (json_array_size(want) && !has_cap(want, caps, true))
		return false;
	arches = json_object_get(ex, "arches");
	want = json_object_get(ex, "caps");
	if (json_array_size(arches) && has_arch(arches))
		return false;
	return !(json_array_size(want) && has_cap(want, caps, false));
}

static void copy_key(json_t *to, const json_t *from, const char *key)
{
	json_t *v = json_object_get(from, key);
	if (v && !json_is_null(v))
		json_object_set(to, key, v);
}

json_t *oci_seccomp_convert(json_t *docker, uint64_t caps, struct mesh_err *err)
{
	const json_t *rules = json_object_get(docker, "syscalls");
	if (!json_is_string(json_object_get(docker, "defaultAction")) || (rules && !json_is_array(rules))) {
		(void)mesh_fail(err, MESH_E_INVALID, "seccomp profile: defaultAction or syscalls missing");
		return NULL;
	}
	json_t *out = json_object(), *list = json_array();
	copy_key(out, docker, "defaultAction");
	copy_key(out, docker, "defaultErrnoRet");
	json_object_set_new(out, "architectures", jstrs(built_for, ARRAY_SIZE(built_for)));
	size_t i;
	json_t *rule;
	json_array_foreach(rules, i, rule) {
		if (!applies(rule, caps))
			continue;
		json_t *r = json_object(), *name = json_object_get(rule, "name");
		copy_key(r, rule, "names");
		if (name && !json_object_get(r, "names"))
			json_object_set_new(r, "names", json_pack("[O]", name));
		copy_key(r, rule, "action");
		copy_key(r, rule, "args");
		copy_key(r, rule, "errnoRet");
		json_array_append_new(list, r);
	}
	json_object_set_new(out, "syscalls", list);
	return out;
}

/* ---- the default ------------------------------------------------------------------------------ */

#define CAP(number) (1ull << (number))
/*
 * The calls that docker's profile gives with a capability (https://github.com/moby/profiles, seccomp/default.json). The
 * host's profile (containers-common) allows some of them always and others never. caps: any of these allows the calls;
 * 0: never allowed.
 */
static const struct {
	uint64_t caps;
	const char *const calls[22];
} by_capability[] = {
	{ CAP(CAP_SYS_ADMIN),
	  { "unshare",
	    "setns",
	    "mount",
	    "umount",
	    "umount2",
	    "mount_setattr",
	    "move_mount",
	    "open_tree",
	    "fsopen",
	    "fsconfig",
	    "fsmount",
	    "fspick",
	    "fanotify_init",
	    "lookup_dcookie",
	    "quotactl",
	    "quotactl_fd",
	    "setdomainname",
	    "sethostname",
	    "lsm_get_self_attr",
	    "lsm_list_modules",
	    "lsm_set_self_attr" } },
	{ 0, { "keyctl", "pivot_root" } },
	{ CAP(CAP_BPF) | CAP(CAP_SYS_ADMIN), { "bpf" } },
	{ CAP(CAP_PERFMON) | CAP(CAP_SYS_ADMIN), { "perf_event_open" } },
	{ CAP(CAP_SYSLOG) | CAP(CAP_SYS_ADMIN), { "syslog" } },
	{ CAP(CAP_DAC_READ_SEARCH), { "open_by_handle_at" } },
	{ CAP(CAP_SYS_BOOT), { "reboot" } },
	{ CAP(CAP_SYS_CHROOT), { "chroot" } },
	{ CAP(CAP_SYS_MODULE), { "delete_module", "init_module", "finit_module" } },
	{ CAP(CAP_SYS_NICE), { "get_mempolicy", "mbind", "set_mempolicy", "set_mempolicy_home_node" } },
	{ CAP(CAP_SYS_PACCT), { "acct" } },
	{ CAP(CAP_SYS_PTRACE), { "kcmp", "pidfd_getfd", "process_madvise" } },
	{ CAP(CAP_SYS_RAWIO), { "iopl", "ioperm" } },
	{ CAP(CAP_SYS_TIME), { "settimeofday", "stime", "clock_settime", "clock_settime64" } },
	{ CAP(CAP_SYS_TTY_CONFIG), { "vhangup" } },
};
/* Docker's profile always allows these, and the host's refuses them. */
static const char *const always[] = { "vmsplice", "io_pgetevents", "io_pgetevents_time64", "futex_waitv" };
#define NEW_NAMESPACES                                                                                                 \
	(CLONE_NEWNS | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWUSER | CLONE_NEWPID | CLONE_NEWNET | CLONE_NEWCGROUP)

/* Removes the call from all rules. */
static void forget_call(json_t *rules, const char *call)
{
	for (size_t i = json_array_size(rules); i-- > 0;) {
		json_t *names = json_object_get(json_array_get(rules, i), "names");
		for (size_t k = json_array_size(names); k-- > 0;)
			if (streq(json_string_value(json_array_get(names, k)), call))
				json_array_remove(names, k);
		if (!json_array_size(names))
			json_array_remove(rules, i);
	}
}

static void allow_call(json_t *rules, const char *call)
{
	forget_call(rules, call);
	json_array_append_new(rules, json_pack("{s:[s],s:s}", "names", call, "action", "SCMP_ACT_ALLOW"));
}

static void refuse_call(json_t *rules, const char *call, int error)
{
	forget_call(rules, call);
	json_array_append_new(
		rules, json_pack("{s:[s],s:s,s:i}", "names", call, "action", "SCMP_ACT_ERRNO", "errnoRet", error));
}

/* Returns the rule, borrowed. */
static json_t *allow_if(json_t *rules, const char *call, int arg, uint64_t value, uint64_t second, const char *op)
{
	json_array_append_new(rules, json_pack("{s:[s],s:s,s:[{s:i,s:I,s:I,s:s}]}", "names", call, "action",
	                                       "SCMP_ACT_ALLOW", "args", "index", arg, "value", (json_int_t)value,
	                                       "valueTwo", (json_int_t)second, "op", op));
	return json_array_get(rules, json_array_size(rules) - 1);
}

static void adjust_to_docker(json_t *oci, uint64_t caps)
{
	json_t *rules = json_object_get(oci, "syscalls");
	for (size_t i = 0; i < ARRAY_SIZE(by_capability); i++)
		for (const char *const *call = by_capability[i].calls; *call; call++) {
			if (caps & by_capability[i].caps)
				allow_call(rules, *call);
			else
				refuse_call(rules, *call, EPERM);
		}
	for (size_t i = 0; i < ARRAY_SIZE(always); i++)
		allow_call(rules, always[i]);
	if (!(caps & CAP(CAP_SYS_ADMIN))) {
		/*
		 * A filter cannot read clone3's flags, which are in memory. With ENOSYS, libraries fall back to clone.
		 */
		refuse_call(rules, "clone3", ENOSYS);
		forget_call(rules, "clone");
		int flags = streq(ARCH_SHORT, "s390x") ? 1 : 0;
		allow_if(rules, "clone", flags, NEW_NAMESPACES, 0, "SCMP_CMP_MASKED_EQ");
		/* Programs that can do without a namespace look for EPERM. */
		for (uint64_t bit = 1; bit <= NEW_NAMESPACES; bit <<= 1) {
			if (!(bit & NEW_NAMESPACES))
				continue;
			json_t *rule = allow_if(rules, "clone", flags, bit, bit, "SCMP_CMP_MASKED_EQ");
			json_object_set_new(rule, "action", json_string("SCMP_ACT_ERRNO"));
			json_object_set_new(rule, "errnoRet", json_integer(EPERM));
		}
	}
	/* All address families except AF_ALG (the kernel's ciphers) and AF_VSOCK (a virtual machine's host). */
	forget_call(rules, "socket");
	allow_if(rules, "socket", 0, AF_ALG, 0, "SCMP_CMP_LT");
	allow_if(rules, "socket", 0, AF_NFC, 0, "SCMP_CMP_EQ");
	allow_if(rules, "socket", 0, AF_VSOCK, 0, "SCMP_CMP_GT");
}

static struct known {
	uint64_t caps;
	json_t *oci;
	char *compiled; /* how config.json ends with the compiled filter; NULL until oci_seccomp_learn */
} cache[CACHE_MAX];
static size_t n_cached;

static struct known *find_known(uint64_t caps)
{
	for (size_t i = 0; i < n_cached; i++)
		if (cache[i].caps == caps)
			return &cache[i];
	return NULL;
}

void oci_seccomp_learn(uint64_t caps, const char *path)
{
	struct known *k = find_known(caps);
	uint8_t filter[COMPILED_MAX];
	if (!k || k->compiled)
		return;
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	ssize_t n = fd >= 0 ? read(fd, filter, sizeof(filter)) : 0;
	/* An array of struct sock_filter, 8 bytes each. If it fills the buffer it may be longer. */
	if (n <= 0 || n == sizeof(filter) || n % 8)
		return;
	/* crun takes a compiled filter from this annotation instead of the profile; runc ignores it. */
	struct buf text = { 0 };
	buf_printf(&text, ",\"annotations\":{\"run.oci.seccomp_bpf_data\":\"");
	base64_encode(&text, filter, (size_t)n);
	buf_printf(&text, "\"}}");
	k->compiled = buf_take_str(&text);
}

bool oci_seccomp_put(uint64_t caps, const char *config)
{
	const struct known *k = find_known(caps);
	CLEAN_CLOSE int fd = k && k->compiled ? open(config, O_WRONLY | O_CLOEXEC) : -1;
	off_t brace = fd < 0 ? -1 : lseek(fd, -1, SEEK_END);
	ssize_t n = brace < 0 ? 0 : (ssize_t)strlen(k->compiled);
	if (!n || pwrite(fd, k->compiled, (size_t)n, brace) == n)
		return n;
	if (ftruncate(fd, brace) || pwrite(fd, "}", 1, brace) != 1)
		log_warn("a full disk has damaged a task's configuration file=%s", config);
	return false;
}

static json_t *profile;

/* A file that is missing or broken is read again each time, so that installing it needs no restart. */
int oci_seccomp_check(struct mesh_err *err)
{
	json_error_t e;
	if (profile)
		return 0;
	json_t *j = json_load_file(PROFILE, 0, &e);
	if (!j)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "the seccomp profile " PROFILE " cannot be read: %s",
		                 access(PROFILE, R_OK) ? strerror(errno) : e.text);
	if (!json_is_string(json_object_get(j, "defaultAction")) || !json_array_size(json_object_get(j, "syscalls"))) {
		json_decref(j);
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "the seccomp profile " PROFILE " lacks defaultAction or syscalls");
	}
	profile = j;
	return 0;
}

json_t *oci_seccomp_default(uint64_t caps)
{
	if (oci_seccomp_check(NULL))
		return NULL;
	const struct known *k = find_known(caps);
	if (k)
		return json_incref(k->oci);
	json_t *copy = json_deep_copy(profile); /* the result shares lists with it, and they are changed */
	json_t *oci = oci_seccomp_convert(copy, caps, NULL);
	json_decref(copy);
	if (oci)
		adjust_to_docker(oci, caps);
	if (oci && n_cached < CACHE_MAX)
		cache[n_cached++] = (struct known){ .caps = caps, .oci = json_incref(oci) };
	return oci;
}
