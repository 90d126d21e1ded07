/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: docker-init, PID 1 of a container that asked for one. */
#ifndef CONTROL_HELPERS_INIT_INIT_H
#define CONTROL_HELPERS_INIT_INIT_H

/* Runs argv, forwards every signal to it, reaps all processes, and returns its status. */
int init_main(char **argv);

#endif
