/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the networks that every node has: "bridge", "host" and "none". Pure. */
#pragma once

/* A fixed id of 64 digits, the same on all nodes, so that a service can refer to "host" by it. */
void md_builtin_network_id(const char *name, char out[65]);
/* The name, when ref is one of these names or its id; else NULL. */
const char *md_builtin_network(const char *ref);
