#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Makes the image walk:VERSION: the demo image with the walk's program. It declares the volume /declared, which most services leave empty.
#   tests/walk/image.sh DEMO.tar VERSION OUTPUT.tar
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir "$work/bin"
# shellcheck disable=SC2086 # CC may have several words
${CC:-gcc} -std=gnu23 -D_GNU_SOURCE -O2 -Wall -Wextra -pthread -static -s -o "$work/bin/walk" "$(dirname "$0")/program.c" 2>"$work/log" ||
	{ cat "$work/log" >&2; exit 1; }
tar -C "$work" -cf "$work/layer.tar" --mtime=@1700000000 --owner=0 --group=0 bin/walk

skopeo copy -q "docker-archive:$1:mesh-demo:$2" "oci:$work/oci:walk"
umoci raw add-layer --image "$work/oci:walk" "$work/layer.tar"
umoci config --image "$work/oci:walk" --config.cmd /bin/walk --config.volume /declared
skopeo copy -q "oci:$work/oci:walk" "docker-archive:$work/image.tar:walk:$2"
mv "$work/image.tar" "$3"
