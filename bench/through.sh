#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Inside the guest with the instruction clock: the connections of bench/through.py with eBPF. Its us are thousands of instructions.
modprobe -a iptable_filter xt_conntrack
MESH_TEST_SLOW=10 RESULTS=/mnt/keep/vm WORD=ebpf LOAD=connection ROUNDS=$((10 * ${VM_ROUNDS:-3})) exec /usr/bin/python3 -B bench/through.py
