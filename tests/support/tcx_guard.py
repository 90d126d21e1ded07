# SPDX-License-Identifier: GPL-2.0-or-later
"""tcx_guard.py DEVICE PORT VERDICT: puts the program `guard` first on the device's tcx ingress, where it stays. It drops IPv4 packets to
PORT, and returns VERDICT for all others."""
import ctypes
import os
import socket
import struct
import sys

PROG_LOAD, PROG_ATTACH, SCHED_CLS, TCX_INGRESS, BEFORE, DROP = 5, 8, 3, 46, 8, 2
SYS_BPF = {"x86_64": 321, "aarch64": 280}[os.uname().machine]


def bpf(command: int, fields: bytes) -> int:
    attr = ctypes.create_string_buffer(fields, 128)
    result = int(ctypes.CDLL(None, use_errno=True).syscall(SYS_BPF, command, attr, len(attr)))
    if result < 0:
        sys.exit(f"bpf({command}): {os.strerror(ctypes.get_errno())}")
    return result


def main(device: str, port: int, verdict: int) -> None:
    program = [(0xbf, 0x16, 0, 0),  # r6 = r1
               (0x28, 0, 0, 36),  # r0 = the destination port
               (0x15, 0, 2, port),  # if r0 == port, skip two
               (0xb7, 0, 0, verdict), (0x95, 0, 0, 0),
               (0xb7, 0, 0, DROP), (0x95, 0, 0, 0)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("BBhi", *i) for i in program))
    licence = ctypes.create_string_buffer(b"GPL")
    fd = bpf(PROG_LOAD, struct.pack("IIQQ24x16s", SCHED_CLS, len(program), ctypes.addressof(code), ctypes.addressof(licence), b"guard"))
    bpf(PROG_ATTACH, struct.pack("IIII", socket.if_nametoindex(device), fd, TCX_INGRESS, BEFORE))


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]))
