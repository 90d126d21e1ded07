#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Prints what a package or an archive was built for, in the words of check.sh: release, arch, deb, distribution, libc.
#   file   its name
# A Debian package says less on a machine without dpkg.
file=${file:-}
exec 2>/dev/null
echo "begin 1"
case $file in
*.deb)
	# shellcheck disable=SC2016 # for dpkg-deb
	dpkg-deb -W --showformat 'release ${Version}\ndeb ${Architecture}\n' -- "$file"
	dpkg-deb --fsys-tarfile -- "$file" | tar -xO ./usr/share/mesh/built-for
	;;
*) tar -xzO --wildcards '*/share/mesh/built-for' <"$file" ;;
esac
echo "end 1"
