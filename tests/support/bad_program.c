/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Preloaded, makes our tc programs begin by reading a register that has no value. The kernel's verifier refuses them.
 * With the variable NEVER_LOADS, the call does not return instead.
 */
#include <dlfcn.h>
#include <linux/bpf.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#define PROBE_MAX 64 /* instructions of the programs that probe the kernel */

long syscall(long nr, ...)
{
	long (*real)(long nr, ...) = dlsym(RTLD_NEXT, "syscall");
	long a[6];
	va_list ap;
	va_start(ap, nr);
	for (int i = 0; i < 6; i++)
		a[i] = va_arg(ap, long);
	va_end(ap);
	const union bpf_attr *attr = (const void *)a[1];
	if (nr == SYS_bpf && a[0] == BPF_PROG_LOAD && attr->prog_type == BPF_PROG_TYPE_SCHED_CLS &&
	    attr->insn_cnt > PROBE_MAX) {
		while (getenv("NEVER_LOADS"))
			pause();
		*(struct bpf_insn *)(uintptr_t)attr->insns =
			(struct bpf_insn){ .code = BPF_ALU64 | BPF_MOV | BPF_X, .src_reg = BPF_REG_5 };
	}
	return real(nr, a[0], a[1], a[2], a[3], a[4], a[5]);
}
