/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/blocking/thread.h"

#include "base/os/thread.h"

int work_thread_detach(void *(*fn)(void *), void *arg)
{
	pthread_t thread;
	int rc = thread_start(&thread, fn, arg);
	if (rc)
		return rc;
	return -pthread_detach(thread);
}

int work_thread_call(void *(*fn)(void *), void *arg, void **result)
{
	pthread_t thread;
	int rc = thread_start(&thread, fn, arg);
	if (rc)
		return rc;
	return -pthread_join(thread, result);
}
