#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Opens and closes the cluster's ports as `meshctl machine` does. It runs in a copy of the machine (support/package.sh).
#   firewall_walk.sh ufw|firewalld PACKAGES ROOT    PACKAGES: a directory with those that the firewall needs
set -eux
firewall=$1 packages=$2 root=$3
USUAL=4789,4790,4792,4793
MOVED="5000/tcp 5000/udp 5001/udp 5003/udp 5004/udp"
# shellcheck disable=SC1091 # it is checked by itself
. "$root/cli/machine/firewall.sh"

has_ports() { [ "$("${firewall}_open_ports" | tr , '\n' | sort -u | paste -sd ,)" = "$1" ]; }

walk_ufw() {
	[ ! -e /usr/share/ufw/iptables ] || cp /usr/share/ufw/iptables/*.rules /usr/share/ufw/*.conf /etc/ufw/
	sed -i 's/^IPV6=.*/IPV6=no/; s/^IPT_SYSCTL=.*//; s/^IPT_MODULES=.*//' /etc/default/ufw
	sed -i 's/^LOGLEVEL=.*/LOGLEVEL=off/' /etc/ufw/ufw.conf
	printf sshd >/proc/$$/comm # ufw reloads less often under ssh
	ufw --force enable

	# The owner has admitted one network, with the profile of an earlier release.
	sed 's/4789,4790,4792,4793/4789/' "$root/control/meshd/package/ufw" >/etc/ufw/applications.d/mesh
	ufw allow from 10.0.0.0/24 to any app mesh comment 'our nodes'
	cp "$root/control/meshd/package/ufw" /etc/ufw/applications.d/mesh
	has_ports 4789
	ufw_open "$MOVED"
	has_ports $USUAL,5000,5001,5003,5004
	iptables -S ufw-user-input >/run/rules
	grep -e "-p udp .* $USUAL .*ACCEPT" /run/rules
	grep -e "-p udp .* 5001 .*ACCEPT" /run/rules
	[ "$(grep ACCEPT /run/rules | grep -vc -e '-s 10.0.0.0/24')" = 0 ]
	ufw_close
	has_ports $USUAL
	[ ! -e "$UFW_TUNNELS" ]

	ufw delete allow from 10.0.0.0/24 to any app mesh
	has_ports ""
	ufw_open ""
	has_ports $USUAL
	ufw_close
	has_ports ""
}

walk_firewalld() {
	mkdir -p /etc/firewalld/services /run/dbus
	cp "$root/control/meshd/package/firewalld.xml" /etc/firewalld/services/mesh.xml
	policy=/usr/share/polkit-1/actions/org.fedoraproject.FirewallD1
	[ -e $policy.policy ] || cp $policy.server.policy.choice $policy.policy # as the package's postinst does
	dbus-daemon --system --nopidfile
	firewalld --nofork --nopid --log-target console >&2 &
	timeout 60 sh -c 'until firewall-cmd -q --state; do sleep 0.2; done'

	has_ports ""
	firewalld_open ""
	has_ports $USUAL

	# A node keeps the owner's zone for its links, and the rules that a reload would drop.
	firewall-cmd --permanent --zone=internal --change-interface=mesh+
	firewall-cmd --add-port=99/tcp
	firewalld_open "$MOVED"
	has_ports $USUAL,5000,5001,5003,5004
	firewall-cmd --query-port=99/tcp
	firewall-cmd --permanent --zone=internal --query-interface=mesh+
	firewall-cmd --reload
	has_ports $USUAL,5000,5001,5003,5004
	firewalld_close
	has_ports ""
	[ ! -e /etc/firewalld/services/mesh-tunnels.xml ]

	firewalld_open "$MOVED"
	nft list table inet firewalld | grep 'udp dport 5004 .*accept'
}

for p in "$packages"/*.deb; do [ ! -e "$p" ] || dpkg -x "$p" /run/firewalls; done
for d in /run/firewalls/*; do [ ! -e "$d" ] || cp -a "$d/." "/${d##*/}/"; done
command -v "$firewall" || exit 77
"walk_$firewall"
