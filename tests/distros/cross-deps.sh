#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Installs what builds the programs and the unit tests for another architecture. It is for a root that builds nothing else:
# the demo's image needs that architecture's busybox, which replaces the native one.
#   cross-deps.sh ARCH TRIPLET
set -eu
wanted="gcc gcc-$(echo "$2" | tr _ -) git clang-22 bpftool qemu-user python3 skopeo umoci jq curl openssl iproute2 tzdata"
wanted="$wanted zstd xz-utils bzip2 libarchive-tools attr node-xterm libjs-xterm libjs-codemirror"
for p in libc6-dev pkgconf busybox-static $(grep -v '^#' "$(dirname "$0")/../deps.sh" | grep -oE '\b[a-z][a-z0-9-]*-dev\b' | grep -v clang); do
	wanted="$wanted $p:$1"
done
# shellcheck disable=SC2086 # a list
! dpkg-query -s $wanted >/dev/null 2>&1 || exit 0
echo "installing the packages for $1, which may take some minutes"
dpkg --add-architecture "$1"
apt-get update -q >/dev/null
# shellcheck disable=SC2086
DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends $wanted >/dev/null
