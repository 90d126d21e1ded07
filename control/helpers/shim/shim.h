/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   mesh-shim, one small process per task: owns its namespaces, overlay mount, stdio and exit code, so that the
 *         task outlives meshd. It uses only libc and allocates nothing after its start. The binary has other
 *         helpers too (../main.c).
 * Rights: it gives up root when the task has started, before it reads the task's output. monitor.h does the rest.
 * Input:  fd 3 a connected stream socket to meshd, fd 4 a memfd with the configuration (conf_read). Secrets are never
 *         written to disk.
 * Lines:  the shim sends "created PID", "running PID NS", "ended", "exit CODE OOM START_NS END_NS TEXT"; meshd sends
 *         "go", "sig N", "abort", "resize ROWS COLS", "release". A restarted meshd connects to TASK/sock and first gets
 *         the last line again. If no meshd is connected, TASK/exit still has the exit line.
 * Linger: if the program leaves TCP connections, the shim sends "ended", and holds the exit line back until "release".
 *         Without that order it goes on when the connections have closed, or some seconds after the grace period.
 * Signal: SIGTERM does not end the shim. If it is systemd's last one, no meshd has stopped the container: the shim kills
 *         it after its grace period, and leaves no exit line. Other init systems signal all processes too, so status 0
 *         soon after any SIGTERM has the text SHIM_TERMINATED.
 * Attach: a client of TASK/attach sends one byte (1 input, 2 stdout, 4 stderr). From then on it gets the output in
 *         docker's stream format (a terminal's raw), and can send input. While a client does not read, nothing is read
 *         from the container, which then blocks in its writes.
 * Exit:   the exit line is sent, then written to TASK/exit (temporary file, fsync, rename). TASK/lock is held until the
 *         runtime's state is deleted and the shim exits.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "control/helpers/shared/logw.h"

#define SHIM_TERMINATED "terminated"
#define SHIM_SOCK_FD 3
#define SHIM_CONF_FD 4
#define SHIM_NET_FD 5 /* the network namespace of the task's pod, if it has one already */
#define SHIM_DNS_UDP_FD 100
#define SHIM_DNS_TCP_FD 101
#define SHIM_LINE_MAX 512
#define SHIM_SHARES 256

struct conf {
	const char *dir;                /* TASK; made the working directory, and the bundle */
	const char *id;                 /* container id */
	const char *runtime;            /* crun */
	const char *root;               /* its --root */
	const char *lower;              /* image's files (overlay.h) */
	const char *mask;               /* file to cover with an empty one while the runtime looks, "" = none */
	const char *oom;                /* file with the line "oom_kill N" */
	const char *kill;               /* cgroup.kill of the task, "" = none */
	const char *cgroups;            /* the task's directory in each hierarchy, with ':' between them */
	const char *share[SHIM_SHARES]; /* directories of the host in which the task's mounts appear on the host too */
	int shares;                     /* as many as there are: more than SHIM_SHARES are refused */
	bool netns, dns, tty, stdin_open, stdin_once, log;
	bool pod, join; /* other tasks share its network namespace; it joins that at SHIM_NET_FD */
	bool linger;    /* meshd understands "ended" */
	int64_t grace_ms;
	struct logw_conf logw;
	int dns_port;         /* of the resolver's sockets */
	int shm_pid;          /* of the container whose /dev/shm it shares, 0 = none */
	const uint8_t *files; /* rest of the configuration: each a struct shim_file and its bytes */
	size_t files_len;
};
/* In the configuration, after the keys; len bytes follow. */
struct shim_file {
	uint32_t uid, gid, mode, len;
	char name[16];
};
/* A file whose name begins so is an int64_t, the time of its files in seconds, and a tar archive for the folder TASK/NAME. */
#define SHIM_ARCHIVE "shipped-"
/* A file whose name begins so has the path of a folder, which gets the files of the archive with the same number. */
#define SHIM_FOLDER "folder-"

int shim_main(void);

/* ---- conf.c ---- */
int conf_read(int fd, struct conf *c);

/* ---- setup.c: namespaces and mounts; 0 or -1 with why ---- */
int setup_all(const struct conf *c, char why[SHIM_LINE_MAX]);

/* ---- shipped.c ---- */
/* Makes the folder from the bytes of a SHIM_ARCHIVE. 0, or -1 with why. */
int shipped_unpack(const char *folder, const uint8_t *p, size_t n, char why[SHIM_LINE_MAX]);

/* Writes the files of an unpacked archive into the folder that a SHIM_FOLDER of this name has. 0, or -1 with why. */
int shipped_merge(const char *name, const uint8_t *p, size_t n, char why[SHIM_LINE_MAX]);

/* ---- runtime.c: the OCI runtime; what is simple is done here instead, since each of its starts costs 10 ms ---- */
/* Runs it to its end. Its exit status, 127 when there is no such program. */
int runtime_run(const struct conf *c, const char *const *args, const int stdio[3]);
/* Lets the process of the created container begin. 0, or the runtime's exit status. */
int runtime_start(const struct conf *c);
/* Removes the container's cgroups and the runtime's state. ended: its first process is gone; if not, kills it. */
void runtime_delete(const struct conf *c, bool ended);

/* ---- attach.c: clients of the container's stdio ---- */
#define N_ATTACH 8
#define ATTACH_PATIENCE 10 /* seconds to wait for a client's first byte */
struct pollfd;
/*
 * The socket is in the working directory. in: write end of the container's input, or the terminal; -1: none. Takes in.
 */
int attach_open(bool tty);
void attach_input(int in, bool once);
/* Fills at most 2 + N_ATTACH entries; attach_polled gets them back in the same order. */
int attach_poll(struct pollfd *f);
void attach_polled(const struct pollfd *f);
/* stream 0 stdout, 1 stderr; n at most LOGW_LINE. Only while attach_waits() is false. */
void attach_put(int stream, const char *p, size_t n);
bool attach_waits(void);
/* Does a client read the output from the log? It needs unfinished lines at once, such as a prompt. */
bool attach_follows_log(void);
/* The container has ended: from here on output does not wait for slow clients. */
void attach_last(void);
/* Disconnects all clients. */
void attach_close(void);
