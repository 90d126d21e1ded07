/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/build/devices.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/bpf.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/os/io.h"

#define ANY (-1)
#define ATTEMPTS 10

/* null, zero, full, random, urandom, tty, ptmx, and the terminals that it makes */
static const struct {
	int major, minor;
} allowed[] = { { 1, 3 }, { 1, 5 }, { 1, 7 }, { 1, 8 }, { 1, 9 }, { 5, 0 }, { 5, 2 }, { 136, ANY } };
#define ALLOWED (sizeof(allowed) / sizeof(*allowed))

static int sys_bpf(enum bpf_cmd command, union bpf_attr *a)
{
	return (int)syscall(SYS_bpf, command, a, sizeof(*a));
}

static struct bpf_insn load(uint8_t reg, int16_t offset)
{
	return (struct bpf_insn){ BPF_LDX | BPF_MEM | BPF_W, reg, BPF_REG_1, offset };
}

static struct bpf_insn compute(uint8_t op, uint8_t reg, int32_t value)
{
	return (struct bpf_insn){ BPF_ALU | op | BPF_K, reg, .imm = value };
}

/* Skips that many instructions unless the register has the value. */
static struct bpf_insn unless(uint8_t reg, int32_t value, int16_t skip)
{
	return (struct bpf_insn){ BPF_JMP | BPF_JNE | BPF_K, reg, 0, skip, value };
}

/* Returns the descriptor of the kernel's filter, or -1. It returns 1 to allow an access. */
static int load_filter(void)
{
	enum { RESULT, ACCESS = BPF_REG_2, TYPE, MAJOR, MINOR };
	const struct bpf_insn allow = compute(BPF_MOV, RESULT, 1);
	struct bpf_insn code[12 + 4 * ALLOWED], *at = code;

	*at++ = load(ACCESS, offsetof(struct bpf_cgroup_dev_ctx, access_type));
	*at++ = load(TYPE, offsetof(struct bpf_cgroup_dev_ctx, access_type));
	*at++ = load(MAJOR, offsetof(struct bpf_cgroup_dev_ctx, major));
	*at++ = load(MINOR, offsetof(struct bpf_cgroup_dev_ctx, minor));
	*at++ = compute(BPF_RSH, ACCESS, 16);
	*at++ = compute(BPF_AND, TYPE, 0xffff);
	*at++ = compute(BPF_MOV, RESULT, 0);

	*at++ = unless(ACCESS, BPF_DEVCG_ACC_MKNOD, 1);
	*at++ = allow;
	for (size_t i = 0; i < ALLOWED; i++) {
		bool one = allowed[i].minor != ANY;
		*at++ = unless(TYPE, BPF_DEVCG_DEV_CHAR, (int16_t)(2 + one));
		*at++ = unless(MAJOR, allowed[i].major, (int16_t)(1 + one));
		if (one)
			*at++ = unless(MINOR, allowed[i].minor, 1);
		*at++ = allow;
	}
	*at++ = (struct bpf_insn){ BPF_JMP | BPF_EXIT };

	union bpf_attr a;
	memset(&a, 0, sizeof(a));
	a.prog_type = BPF_PROG_TYPE_CGROUP_DEVICE;
	a.insns = (uintptr_t)code;
	a.insn_cnt = (uint32_t)(at - code);
	a.license = (uintptr_t)"GPL";
	return sys_bpf(BPF_PROG_LOAD, &a);
}

bool devices_find(struct devices_cgroup *c)
{
	const char *hybrid = access("/sys/fs/cgroup/cgroup.controllers", F_OK) ? "/unified" : "";
	CLEAN_FILE FILE *f = fopen("/proc/self/cgroup", "re");
	char line[PATH_MAX];

	while (f && fgets(line, sizeof(line), f)) {
		if (strncmp(line, "0::", 3) != 0)
			continue;
		line[strcspn(line, "\n")] = '\0';
		snprintf(c->path, sizeof(c->path), "/sys/fs/cgroup%s%s/mesh-build", hybrid, line + 3);
		return true;
	}
	errno = ENOENT;
	return false;
}

/* The filter replaces that of another build. */
static bool attach_and_join(int cgroup, int filter)
{
	union bpf_attr a;
	memset(&a, 0, sizeof(a));
	a.target_fd = (uint32_t)cgroup;
	a.attach_bpf_fd = (uint32_t)filter;
	a.attach_type = BPF_CGROUP_DEVICE;
	if (sys_bpf(BPF_PROG_ATTACH, &a))
		return false;

	int procs = openat(cgroup, "cgroup.procs", O_WRONLY | O_CLOEXEC);
	if (procs < 0)
		return false;
	bool joined = !write_all(procs, "0", 1);
	close(procs);
	return joined;
}

bool devices_enter(const struct devices_cgroup *c)
{
	int filter = load_filter();
	bool entered = false;
	if (filter < 0)
		return false;

	/* Another build that ends may remove the cgroup before this process is in it. */
	for (int i = 0; i < ATTEMPTS && !entered; i++) {
		(void)mkdir(c->path, 0755); /* open reports the error */
		int cgroup = open(c->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		if (cgroup < 0)
			continue;
		entered = attach_and_join(cgroup, filter);
		close(cgroup);
	}
	close(filter);
	return entered;
}

void devices_remove(const struct devices_cgroup *c)
{
	(void)rmdir(c->path); /* the kernel refuses while it has processes */
}
