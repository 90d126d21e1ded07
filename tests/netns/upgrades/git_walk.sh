#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Installs from a git URL, deletes the clone, and runs the demo. Runs in tests/support/package.sh.
#   git_walk.sh URL BUILD LAB    LAB: a free name for the demo's lab
set -eu
url=$1 build=$2 lab=$3
mount -t tmpfs srv /srv
mkdir -p /var/lib/mesh
mount -t tmpfs state /var/lib/mesh # containers need a file system that overlayfs can write to

git clone -q "$url" /srv/meshd
# Compiled already, from the same files.
find /srv/meshd -type f -exec touch -d 2000-01-01 {} +
make -C /srv/meshd install B="$build"
rm -r /srv/meshd
mount -t tmpfs nothing "$build" # what was built is gone, too

cd /
meshctl lab demo --name "$lab" || { tail -n 20 /var/lib/mesh/"$lab"/n*/meshd.log; exit 1; }
meshctl lab down --name "$lab"
