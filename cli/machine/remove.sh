#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Removes meshd from a machine that has left its cluster. firewall.sh precedes this script.
#   purge   yes: also containers, images, volumes and settings
set -u
trap '' HUP PIPE
purge=${purge:-}
export DEBIAN_FRONTEND=noninteractive
fail() {
	echo "$*" >&2
	exit 1
}
if command -v ufw >/dev/null; then
	ufw_close >/dev/null
fi
if command -v firewall-cmd >/dev/null && firewall-cmd -q --state; then
	firewalld_close
fi
installed=/usr/local/libexec/mesh/install.sh
if dpkg-query -W meshd >/dev/null 2>&1; then
	said=$(apt-get -y -q -o DPkg::Lock::Timeout=300 "$([ "$purge" ] && echo purge || echo remove)" meshd 2>&1 </dev/null) ||
		fail "the package cannot be removed: $(echo "$said" | tail -n 2 | tr '\n' ' ')"
elif [ -e $installed ]; then
	said=$(sh $installed --uninstall ${purge:+--purge} 2>&1 </dev/null) || fail "the programs cannot be removed: $(echo "$said" | tail -n 2 | tr '\n' ' ')"
fi
