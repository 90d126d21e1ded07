#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Makes a package of the meshd that is installed on this machine, for others: sh pack.sh DIRECTORY. Prints the file's name.
# Settings of this machine stay out of it.
set -eu
dir=$1
copy() { # reads names of files
	while IFS= read -r f; do
		if [ -d "$f" ]; then # /lib may be a link
			mkdir -p "$dir/root$f"
		elif [ -e "$f" ]; then
			mkdir -p "$dir/root${f%/*}"
			cp -P "$f" "$dir/root$f"
		fi
	done
	meshd --config-example >"$dir/root/etc/mesh/meshd.conf"
}
if dpkg-query -W meshd >/dev/null 2>&1; then
	dpkg-query -L meshd | grep -vx '/\.' | copy
	mkdir -p "$dir/root/DEBIAN"
	dpkg-query --control-list meshd | while IFS= read -r f; do
		dpkg-query --control-show meshd "$f" >"$dir/root/DEBIAN/$f"
		chmod 755 "$dir/root/DEBIAN/$f"
	done
	rm -f "$dir/root/DEBIAN/md5sums" # another configuration file
	# dpkg overwrites a file that is no conffile. Its own list is empty where an earlier release has added this machine.
	(cd "$dir/root" && find etc -type f -printf '/%p\n' | sort) >"$dir/root/DEBIAN/conffiles"
	# Without the fields of an installed package.
	dpkg-query -s meshd | awk '/^[^ ]/ { keep = !/^(Status|Conffiles|Config-Version):/ } keep' >"$dir/root/DEBIAN/control"
	dpkg-deb --root-owner-group -Zgzip -z1 -b "$dir/root" "$dir/meshd.deb" >/dev/null
	echo "$dir/meshd.deb"
elif [ -e /usr/local/libexec/mesh/installed ]; then
	grep -v '/libexec/mesh/install.sh$' /usr/local/libexec/mesh/installed | copy
	mkdir "$dir/mesh"
	mv "$dir/root" "$dir/mesh/root"
	cp /usr/local/libexec/mesh/install.sh "$dir/mesh/"
	tar -C "$dir" -czf "$dir/meshd.tar.gz" --owner=0 --group=0 mesh
	echo "$dir/meshd.tar.gz"
else
	exit 3
fi
