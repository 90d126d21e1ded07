/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: docker-init, PID 1 of a container that asked for one. */
#pragma once

/* Runs argv, forwards every signal to it, reaps all processes, and returns its status. */
int init_main(char **argv);
