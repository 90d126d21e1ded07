#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Installs the files below root/ on this machine, as root. What runs goes on; a running daemon is restarted.
#   ./install.sh                      install or upgrade
#   ./install.sh --uninstall          remove the programs; containers, data and /etc/mesh stay
#   ./install.sh --uninstall --purge  remove these, too
# A copy stays in PREFIX/libexec/mesh, with the list of what was installed.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
# The paths are fixed when the files are built, so PREFIX of the environment does not count. Only make sets MESH_INSTALL_*.
case $here in
*/libexec/mesh) PREFIX=${here%/libexec/mesh} ;;
*) PREFIX=${MESH_INSTALL_PREFIX:-/usr/local} ;;
esac
root=${MESH_INSTALL_ROOT:-$here/root}
list=$PREFIX/libexec/mesh/installed
conf=/etc/mesh/meshd.conf
[ "$(id -u)" = 0 ] || { echo "install.sh: run it as root" >&2; exit 1; }
systemd() { [ -d /run/systemd/system ]; }

uninstall() {
	[ -e "$list" ] || { echo "nothing is installed below $PREFIX" >&2; exit 1; }
	! systemd || systemctl disable --now meshd.socket meshd.service 2>/dev/null || true
	if [ "${1:-}" = --purge ]; then
		"$PREFIX/bin/meshctl" lab down --all
		"$PREFIX/bin/meshd" --purge
		rm -f "$conf"
		! getent group mesh >/dev/null || groupdel mesh
	fi
	while read -r f; do
		[ "$f" = "$conf" ] || rm -f "$f"
	done <"$list"
	rm -f "$list"
	# Other things may be in these directories.
	rmdir "$PREFIX/libexec/mesh" "$PREFIX/lib/mesh" "$PREFIX/share/mesh/demo" "$PREFIX/share/mesh" /etc/mesh "$PREFIX/lib/systemd/system/mount.d" 2>/dev/null || true
	find "$PREFIX/share/doc/meshd" -type d -empty -delete 2>/dev/null || true
	! systemd || systemctl daemon-reload
}

case ${1:-} in
--uninstall) uninstall "${2:-}"; exit ;;
"") ;;
*) sed -n '3,7s/^# *//p' "$0"; exit 2 ;;
esac

[ -d "$root" ] || { echo "install.sh: $root is missing" >&2; exit 1; }
(cd "$root" && find . -type f | sed 's/^\.//') >"$root.list"
while read -r f; do
	if [ "$f" != "$conf" ] || [ ! -e "$conf" ]; then
		# A new file, because a program that runs cannot be written to.
		mkdir -p "${f%/*}"
		cp -p "$root$f" "$f.new"
		chown 0:0 "$f.new"
		mv -f "$f.new" "$f"
	fi
done <"$root.list"
cp "$0" "$PREFIX/libexec/mesh/install.sh"
echo "$PREFIX/libexec/mesh/install.sh" >>"$root.list"
# Pages that only the former release had would stay beside the new manual, and outlast an uninstall.
[ ! -e "$list" ] || grep -F "$PREFIX/share/doc/meshd/" "$list" | grep -vxFf "$root.list" | while read -r f; do rm -f "$f"; done
mv "$root.list" "$list"
getent group mesh >/dev/null || groupadd -r mesh

missing=""
command -v crun >/dev/null || missing="$missing crun"
[ -e /usr/share/containers/seccomp.json ] || missing="$missing containers-common" # its filter of system calls
command -v mount >/dev/null || missing="$missing mount"
command -v haproxy >/dev/null || missing="$missing haproxy (for services with names)"
[ -d /sys/module/wireguard ] || modprobe -qn wireguard 2>/dev/null || command -v wireguard-go >/dev/null ||
	missing="$missing wireguard-go (for encryption: this kernel has no WireGuard)"
command -v xz >/dev/null || missing="$missing xz-utils (for archives in xz)"
command -v bzip2 >/dev/null || missing="$missing bzip2 (for archives in bzip2)"
libraries=$(ldd "$PREFIX/bin/meshd" "$PREFIX/bin/meshctl" "$PREFIX/libexec/mesh/mesh-registry" 2>&1 | sed -n 's/^[[:space:]]*\(.*not found.*\)/  \1/p' | sort -u)
"$PREFIX/bin/meshd" --version
[ -z "$missing" ] || echo "missing, install these packages:$missing"
[ -z "$libraries" ] || { echo "missing libraries:"; echo "$libraries"; exit 1; }
if ! systemd; then
	echo "start $PREFIX/bin/meshd from your service manager; it must not end the daemon's child processes"
	exit
fi
systemctl daemon-reload
if systemctl -q is-active meshd.service; then
	systemctl restart meshd.service
else
	echo "then: systemctl enable --now meshd.socket meshd.service"
fi
