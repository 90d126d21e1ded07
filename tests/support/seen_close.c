// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Linked into the daemon with ThreadSanitizer. libuv closes descriptors by syscall(), which the sanitizer does not see.
 * It would report a race with the next thread that gets the same number.
 */
#include <dlfcn.h>
#include <sanitizer/linux_syscall_hooks.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

static long (*next_syscall)(long, ...);

__attribute__((constructor)) static void find_next_syscall(void)
{
	next_syscall = dlsym(RTLD_NEXT, "syscall");
}

long syscall(long number, ...)
{
	long a[6];
	va_list ap;

	va_start(ap, number);
	for (int i = 0; i < 6; i++)
		a[i] = va_arg(ap, long);
	va_end(ap);
	if (number == SYS_close)
		__sanitizer_syscall_pre_close(a[0]);
	/* The constructor of a library may come here before ours has run. */
	if (!next_syscall)
		find_next_syscall();
	return next_syscall(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
