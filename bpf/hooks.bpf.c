// SPDX-License-Identifier: GPL-2.0-or-later
/* The tc programs of every node: one for each kind of device, and "inbound", which they share. */
#include "bpf/from_lo.h"
#include "bpf/from_task.h"
#include "bpf/from_uplink.h"
#include "bpf/from_vxlan.h"
#include "bpf/from_wireguard.h"

char LICENSE[] SEC("license") = "GPL";
