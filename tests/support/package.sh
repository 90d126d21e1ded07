#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Runs a script as process 1 of a copy of this machine, in which it can install packages: an overlay over /, kept in memory, with
# its own network and processes. The machine itself does not change; /run/changes has what changed in the copy.
#   tests/support/package.sh SCRIPT [ARG ...]
#   KEEP_NETWORK=yes   it uses the network namespace of its caller
set -eu
if [ "$1" != --inside ]; then
	[ "${KEEP_NETWORK:-}" ] || KEEP_NETWORK=yes exec unshare --net "$0" "$@"
	top=$(mktemp -d)
	trap 'rmdir "$top"' EXIT
	unshare --mount --pid --fork --ipc --uts --kill-child "$0" --inside "$top" "$@"
	exit
fi
top=$2 script=$(readlink -f "$3")
shift 3
mount --make-rprivate /
mount -t tmpfs top "$top"
mkdir "$top/upper" "$top/work" "$top/root"
# A whiteout hides the labs of this machine. It has a layer of its own, because mkdir and rmdir in the copy can remove one from the upper layer.
mkdir -p "$top/hidden/var/lib"
mknod "$top/hidden/var/lib/mesh" c 0 0
mount -t overlay copy -o "lowerdir=$top/hidden:/,upperdir=$top/upper,workdir=$top/work" "$top/root"
cd "$top/root"
mount -t proc proc proc
mount --rbind /sys sys
mount --rbind /dev dev
mount -t tmpfs run run
mkdir run/lock run/old run/changes
mount --bind "$top/upper" run/changes
pivot_root . run/old
cd /
umount -l /run/old
rmdir /run/old
ip link set lo up
exec sh "$script" "$@"
