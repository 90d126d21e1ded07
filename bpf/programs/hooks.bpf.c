// SPDX-License-Identifier: GPL-2.0-or-later
/* The tc programs of every node: one for each kind of device, and "inbound", which they share. */
#include "bpf/programs/from_lo.h"
#include "bpf/programs/from_task.h"
#include "bpf/programs/from_uplink.h"
#include "bpf/programs/from_vxlan.h"
#include "bpf/programs/from_wireguard.h"
#include "bpf/programs/to_vxlan.h"
#include "bpf/programs/to_wireguard.h"

char LICENSE[] SEC("license") = "GPL";
