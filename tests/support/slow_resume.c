// SPDX-License-Identifier: GPL-2.0-or-later
/* Preloaded into meshctl dashboard. A thread that closes a WebSocket pauses inside libmicrohttpd, as on a busy machine. */
#include <dlfcn.h>
#include <unistd.h>

#define PAUSE_US 100000

void MHD_resume_connection(void *connection);

void MHD_resume_connection(void *connection)
{
	void *library = dlopen("libmicrohttpd.so.12", RTLD_NOW | RTLD_NOLOAD);
	void (*resume)(void *) = dlsym(library, "MHD_resume_connection");

	usleep(PAUSE_US);
	resume(connection);
}
