/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: keeps the node port (control/rpc/port.h) at this node's address while it is in a swarm. */
#pragma once

#include "control/meshd/node/meshd.h"

void port_init(struct meshd *m);
/* Further calls do nothing. */
void port_start(struct meshd *m);
/* Listens at the address that this node has now. */
void port_moved(struct meshd *m);
/* Listens, if the node's address was on no link when it last tried. True: the address has come. */
bool port_retry(struct meshd *m);
/* Also ends all transfers of images and volumes. After cb, port_start is possible again. */
void port_stop(struct meshd *m, void (*cb)(void *arg), void *arg);
