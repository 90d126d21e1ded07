#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Inside the guest, whose kernel has IPVS: bench/balance.py with a fifth of the rate, and answers that take five times as long.
modprobe -a ip_vs_rr ip_vs_lc
MESH_TEST_SLOW=6 RESULTS=/mnt/keep/vm PLANES=ebpf RATE=40 ANSWER_MS=50 MEASURE_S=15 exec /usr/bin/python3 -B bench/balance.py
