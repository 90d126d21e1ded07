/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Preloaded, simulates a kernel before Linux 6.6, which makes no tcx links. */
#include <errno.h>
#include <linux/bpf.h>
#include <stdarg.h>
#include <dlfcn.h>
#include <sys/syscall.h>

enum { INGRESS = 46, EGRESS = 47 };

long syscall(long nr, ...)
{
	static long (*real)(long nr, ...);
	long a[6];
	va_list ap;
	va_start(ap, nr);
	for (int i = 0; i < 6; i++)
		a[i] = va_arg(ap, long);
	va_end(ap);
	const union bpf_attr *attr = (const void *)a[1];
	if (nr == SYS_bpf && a[0] == BPF_LINK_CREATE &&
	    (attr->link_create.attach_type == INGRESS || attr->link_create.attach_type == EGRESS)) {
		errno = EINVAL;
		return -1;
	}
	if (!real)
		real = dlsym(RTLD_NEXT, "syscall");
	return real(nr, a[0], a[1], a[2], a[3], a[4], a[5]);
}
