#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Makes BUILD/emulated, which looks like BUILD, but whose programs are launchers that start the real ones under qemu-user. So
# tests can start them, and the kernel's list of binary formats stays as it is.
#   emulate.sh EMULATOR BUILD
set -eu
emulator=$(command -v "$1")
here=$(cd "$(dirname "$0")" && pwd)
cd "$2"
rm -rf emulated
mkdir -p emulated/tests/unit
ln -s ../images emulated/
gcc -O2 -Wall -Wextra -Werror -DEMULATOR="\"$emulator\"" -o emulated/launcher "$here/launcher.c"
# A program looks for the others beside its own file, and a test two directories above it.
for p in meshd meshctl mesh-shim mesh-registry tests/unit/test_*; do
	ln "$p" "emulated/$p.elf"
	ln emulated/launcher "emulated/$p"
done
