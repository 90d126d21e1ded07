#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Makes BUILD/emulated, which looks like BUILD, but whose programs are scripts that start the real ones under qemu-user. So
# tests can start them, and the kernel's list of binary formats stays as it is.
#   emulate.sh EMULATOR BUILD
set -eu
emulator=$(command -v "$1")
cd "$2"
build=$PWD
# shellcheck disable=SC2016 # $0 and $@ are for the new script
script() {
	printf '#!/bin/sh\nexec %s -0 "$0" %s "$@"\n' "$emulator" "$2" >"$1"
	chmod 755 "$1"
}
rm -rf emulated
mkdir -p emulated/tests/unit
ln -s ../images emulated/
for p in meshd meshctl mesh-shim mesh-registry; do
	script "emulated/$p" "$build/$p"
done
# A test looks for the programs two directories above its own file.
for t in tests/unit/test_*; do
	ln "$t" "emulated/$t.elf"
	script "emulated/$t" "$build/emulated/$t.elf"
done
