#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Unpacks Debian's Docker engine into a directory. Installed, it would start on this machine and replace its docker client.
#   docker_packages.sh DIRECTORY
set -eu
[ ! -d "$1" ] || exit 0
command -v apt-get >/dev/null || exit 0 # the tests that need it are skipped
rm -rf "$1.part"
mkdir -p "$1.part"
(
	cd "$1.part"
	packages="docker.io containerd runc tini"
	# shellcheck disable=SC2086 # a list
	apt-get -q download $packages || { apt-get -q update && apt-get -q download $packages; }
	! dpkg-deb -f docker.io_*.deb Recommends | grep -q docker-cli || apt-get -q download docker-cli
	for package in *.deb; do dpkg-deb -x "$package" .; done
	rm ./*.deb
)
mv "$1.part" "$1"
