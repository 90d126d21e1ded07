/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: sends and receives hellos at the UDP port of the NAT device. The device owns that port, and routers keep a mapping
 *       for it alone, so a raw socket does this.
 */
#pragma once

#include "dataplane/parts/nat/paths.h"

/* A socket that does not block, or -errno. source 0: the kernel chooses. */
int nat_port_open(uint32_t source, uint16_t port);
/* A hello that cannot be sent is lost, as on a link. */
void nat_port_send(int fd, uint16_t port, const struct nat_send *s);
/* Gives p what has arrived. */
void nat_port_read(int fd, struct paths *p, int64_t now);
/* The address that the kernel sends from towards to; 0: there is no route. */
uint32_t nat_port_source(struct nat_path to);
