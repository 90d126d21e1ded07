#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""hung_share.py DIR...: serves one FUSE file system, mounted at each DIR, that has an empty file "passwd" and caches nothing.

It obeys and echoes the lines "hang" and "answer". While it hangs it still reads requests, as sshfs does without its network, so
not even SIGKILL ends their callers. A lookup of the name "stuck" always waits for the next "answer".
"""
import contextlib
import errno
import os
import select
import stat
import struct
import subprocess
import sys

# <linux/fuse.h>
LOOKUP, FORGET, GETATTR, OPEN, READ, STATFS, INIT, OPENDIR, READDIR, INTERRUPT, BATCH_FORGET = 1, 2, 3, 14, 15, 17, 26, 27, 28, 36, 42
IN_HEADER = struct.Struct("IIQQ16x")
ROOT, FILE = 1, 2


def attributes(node: int) -> bytes:
    return struct.pack("Q52xII20x", node, 0o755 | (stat.S_IFDIR if node == ROOT else stat.S_IFREG), 1)


def answer(device: int, request: bytes) -> None:
    _, op, unique, node = IN_HEADER.unpack_from(request)
    if op in (FORGET, INTERRUPT, BATCH_FORGET):
        return
    bodies = {INIT: struct.pack("II56x", 7, 31), GETATTR: bytes(16) + attributes(node), STATFS: bytes(80),
              OPEN: bytes(16), OPENDIR: bytes(16), READ: b"", READDIR: b""}
    if request[IN_HEADER.size:] == b"passwd\0":
        bodies[LOOKUP] = struct.pack("Q32x", FILE) + attributes(FILE)
    body = bodies.get(op, b"")
    error = 0 if op in bodies else errno.ENOENT if op == LOOKUP else errno.ENOSYS
    with contextlib.suppress(FileNotFoundError):  # the caller has gone
        os.write(device, struct.pack("IiQ", 16 + len(body), -error, unique) + body)


def main() -> None:
    device = os.open("/dev/fuse", os.O_RDWR | os.O_NONBLOCK)
    script = f'mount -i -t fuse.sshfs -o fd={device},rootmode=40000,user_id=0,group_id=0,allow_other share "$0" || exit; ' \
             'for d; do mount --bind "$0" "$d" || exit; done; echo mounted'
    mounting = subprocess.Popen(["sh", "-c", script, *sys.argv[1:]], pass_fds=[device])
    held: list[bytes] = []
    hangs = False
    while not mounting.poll():
        if 0 in select.select([0, device], [], [])[0]:
            order = input()
            hangs = order == "hang"
            while held and not hangs:
                answer(device, held.pop(0))
            print(order, flush=True)
        with contextlib.suppress(BlockingIOError, PermissionError):  # EPERM: it is not mounted yet
            request = os.read(device, 1 << 17)
            if hangs or request[IN_HEADER.size:] == b"stuck\0":
                held.append(request)
            else:
                answer(device, request)


if __name__ == "__main__":
    main()
