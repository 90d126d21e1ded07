/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   runs wireguard-go for one tun device, and keeps its private key, so that the next process can get the same.
 * Life:   the process starts at wg_process_start and outlives the daemon. The next daemon reads the key from it.
 *         Without a process, the key ends with the daemon.
 * Files:  RUN/wireguard, which only root can enter, has the control socket DEVICE.sock and the note of the pid.
 * Thread: the data plane's. Calls block while the process starts or ends.
 */
#pragma once

#include "base/os/confined.h"
#include "dataplane/node/node.h"
#include "dataplane/parts/wireguard/uapi.h"

#define WG_PROCESS_DIR "wireguard"

struct wg_process {
	const struct node *node;
	const char *device;
	uint16_t port;
	uint8_t private_key[WG_KEY];
	struct uapi uapi;
	char *notes;
	pid_t pid;             /* 0: none runs */
	int pidfd;             /* wakes the node's loop */
	struct confined child; /* Its pid is 0 if an earlier daemon has started the process. */
	int64_t start_at;      /* When a lost process is to be replaced; 0: none is lost. */
	int failure;           /* of the last start */
};

/* Returns the program's path, or NULL if it is not installed. The caller frees it. */
char *wg_process_program(void);
/* Makes a persistent tun device, down, which the process may open. It also takes one that no process has open. */
[[nodiscard]] int wg_process_add_device(const char *device);
/* The caller frees it. */
char *wg_process_socket(const char *run_dir, const char *device);

/* Adopts the process of an earlier daemon if it works, and ends it otherwise. node and device are borrowed. */
struct wg_process *wg_process_new(const struct node *node, const char *device, uint16_t port);
/* Leaves the process running. p may be NULL. */
void wg_process_free(struct wg_process *p);

/* Starts it without peers. A failure counts as a loss. */
[[nodiscard]] int wg_process_start(struct wg_process *p);
/* Ends it, and removes its files. */
void wg_process_stop(struct wg_process *p);
/* Ends it, reports that, and sets start_at. fault: what it did wrong; NULL: it has ended. */
void wg_process_lose(struct wg_process *p, const char *fault);
bool wg_process_has_ended(const struct wg_process *p);
