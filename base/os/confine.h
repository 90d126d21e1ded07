/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   takes a process's rights away before it reads foreign bytes: its user, its capabilities, its root directory
 *         and all system calls but a list. docs/reference/processes.md has a row for each such process.
 * Thread: the process has only one when it calls confine. Threads and children that come later are confined too.
 * Errors: a step that this kernel does not offer is left out. Any other failure ends the process with CONFINE_FAILED.
 */
#pragma once

#include <stdint.h>
#include <sys/types.h>

/* Debian and systemd give none of these numbers to an account, and containers with 65536 users have them. */
enum confine_user {
	CONFINE_ROOT,
	CONFINE_VPN = 65517,
	CONFINE_WIREGUARD,
	CONFINE_DNS_OPENER,
	CONFINE_DNS,
	CONFINE_TLS,
	CONFINE_METRICS,
	CONFINE_WEBHOOKS,
	CONFINE_REGISTRY,
	CONFINE_BENCH,
	CONFINE_FILES = 65526,
	CONFINE_SHIM,
	CONFINE_DOOR,
	CONFINE_PROXY,
	CONFINE_SOCKET,
};

#define CONFINE_FAILED 125
#define CONFINE_CAP(number) (1ULL << (number))
#define CONFINE_EPOLL "epoll_create1 epoll_ctl epoll_wait epoll_pwait "

/* Allows a call only with this value of one argument, which is counted from 0. */
struct confine_only {
	const char *call;
	unsigned argument;
	uint32_t value;
};

struct confine {
	const char *name; /* as ps shows it */
	uid_t user;       /* also its group */
	uint64_t caps;    /* CONFINE_CAP of those that it keeps */
	bool has_root;    /* it keeps its root directory; otherwise it gets an empty one */
	bool random;      /* its empty root has /dev/urandom */
	bool outlives;    /* it goes on when the thread that started it ends */
	/* It gets its root directory from this, instead of an empty one. False: errno says why not. */
	bool (*enter_root)(void);
	/*
	 * Its user and group for files stay root, without capabilities. The kernel judges by that user who may use a disk's reserve,
	 * and whose sockets a firewall sees. Either no call of the process takes a path, or its root is read-only and has
	 * no secret. This does not apply if a step is left out.
	 */
	bool counts_as_root;
	/*
	 * System calls, with blanks between them. Every process may use memory, clocks and its own signals, and read, write,
	 * poll and close its descriptors. No memory becomes executable unless "mmap" is named. Other calls fail with ENOSYS.
	 */
	const char *calls;
	const struct confine_only *only;    /* more calls; may be NULL. A row of zeros ends them */
	const struct confine_only *skipped; /* The same for calls that return 0 and do nothing. */
	bool threads;                       /* it may start threads, but no processes */
	bool forks;                         /* it may call confine_fork */
	bool any_call;                      /* it starts programs of others, which would inherit a list */
};

enum confine_step { CONFINE_USER = 1, CONFINE_CAPS = 2, CONFINE_FOLDER = 4, CONFINE_CALLS = 8 };
/* Returns the steps that were left out. */
unsigned confine(const struct confine *c);
/*
 * Makes a copy of a confined process, as a child of its parent. The copy has channel as CHANNEL_FD, and cannot fork.
 * Returns its pid, 0 in the copy, or -errno.
 */
pid_t confine_fork(const char *name, int channel);
/* Does this errno say that the kernel, or the container around meshd, does not offer a step? */
bool confine_is_unsupported(int error);
/* A process that changes its root itself calls this before, so that a sanitizer can still write its reports. */
void confine_open_reports(void);
/* A process that needs many descriptors calls this before. */
void confine_raise_files_limit(void);
