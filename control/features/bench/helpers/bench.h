/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: mesh-bench, the process that sends or receives the traffic of "meshctl network bench". All calls block. */
#pragma once

#include "control/features/bench/helpers/protocol.h"

#define BENCH_CHUNK_BYTES (128 * 1024)

int bench_main(void);

/* Listens at the request's own address, and serves on threads until the process ends. Returns 0 or -errno. */
int bench_listen(const struct bench_request *request);
/* Returns the figure, in the unit of bench_answer, or -errno. */
int64_t bench_measure(const struct bench_request *request);

/* Makes the socket's calls wait BENCH_WAIT_MS at most, and its close a reset. Returns 0 or -errno. */
int bench_socket_prepare(int fd);
/* These move all n bytes, and return 0 or -errno. */
int bench_socket_send(int fd, const void *p, size_t n);
int bench_socket_receive(int fd, void *p, size_t n);
/* The negative errno of the last call, with -ETIMEDOUT for one that has waited too long. */
int bench_socket_error(void);
