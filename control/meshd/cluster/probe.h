/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds out whether a manager lives: a connection of mutual TLS that opens is answer enough. */
#pragma once

#include "control/meshd/node/meshd.h"

#define PROBE_MAX 32
/*
 * Does a manager that s names answer, beside the one at self (host:port)? cb once, from the loop: what it is called, or NULL. s is
 * read at once.
 */
void probe_managers(struct meshd *m, struct net_identity *id, const struct store *s, const char *self,
                    void (*cb)(void *arg, const char *found), void *arg);
