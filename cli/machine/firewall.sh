# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=sh
# The cluster's ports in ufw and firewalld, for check.sh, install.sh and remove.sh.
# The package brings the profile "mesh". The ports of another data path port are in a second one, "mesh-tunnels".
UFW_TUNNELS=/etc/ufw/applications.d/mesh-tunnels

# ufw_rules PROFILE prints the rules that end in the profile, without its name: "allow from 10.0.0.0/24 to any app".
ufw_rules() { ufw show added | sed -n "s/ comment '.*//; s/^ufw \(.*\) $1\$/\1/p"; }

# ufw_open_ports and firewalld_open_ports print the UDP ports that are open to the cluster, as "4789,4790".
ufw_open_ports() {
	ufw status verbose | sed -nE 's/^(.* )?([0-9,]+)\/udp \(mesh(-tunnels)?[ )].* ALLOW IN .*/\2/p' | paste -sd ,
}
firewalld_open_ports() {
	firewall-cmd -q --query-service=mesh 2>/dev/null || return 0
	{
		firewall-cmd --info-service=mesh
		! firewall-cmd -q --query-service=mesh-tunnels 2>/dev/null || firewall-cmd --info-service=mesh-tunnels
		firewall-cmd --list-ports
	} | grep -oE '[0-9]+/udp' | cut -d / -f 1 | paste -sd ,
}

# ufw_open and firewalld_open take the ports of "mesh-tunnels", as "5000/tcp 5000/udp 5001/udp", or "" if it is not needed.
ufw_open() {
	ufw_rules mesh | grep -q '^allow' || ufw allow mesh || return
	if [ "$1" ]; then
		printf '[mesh-tunnels]\ntitle=mesh tunnels\ndescription=Between the nodes of a mesh cluster: tunnels\nports=%s\n' \
			"$(echo "$1" | tr ' ' '|')" >$UFW_TUNNELS || return
		chmod 644 $UFW_TUNNELS
		ufw app update mesh-tunnels || return
		# The same rules admit the same sources.
		ufw_rules mesh | sed 's/$/ mesh-tunnels/' | xargs -rL 1 ufw || return
	fi

	# A rule keeps the ports that its profile had when it was added. Under ssh, "app update" does not reload.
	ufw app update mesh || return
	udp=$(ufw app info mesh | sed -n 's/^ *\(.*\)\/udp$/\1/p')
	iptables -S ufw-user-input | grep -qF " $udp " || ufw reload
}
firewalld_has_tunnels() { firewall-cmd --permanent --get-services | grep -qw mesh-tunnels; }
firewalld_open() {
	if [ "$1" ]; then
		firewalld_has_tunnels || firewall-cmd -q --permanent --new-service=mesh-tunnels || return
		echo "$1" | xargs printf -- '--add-port=%s\n' | xargs firewall-cmd -q --permanent --service=mesh-tunnels || return
		firewall-cmd -q --permanent --add-service=mesh-tunnels || return
	fi

	# The machine may run tasks, and a reload can interrupt their traffic. So the ports are open by number until the next one.
	if firewall-cmd -q --query-service=mesh 2>/dev/null; then
		echo "$(firewall-cmd --permanent --service=mesh --get-ports) $1" | xargs printf -- '--add-port=%s\n' | xargs firewall-cmd -q
		return
	fi

	firewall-cmd -q --reload # it must know the new service
	firewall-cmd -q --permanent --add-service=mesh &&
		firewall-cmd -q --permanent --zone=trusted --change-interface=mesh+ &&
		firewall-cmd -q --permanent --zone=trusted --change-interface=natmesh &&
		firewall-cmd -q --reload
}

ufw_close() {
	! ufw_rules mesh | grep -qx allow || ufw delete allow mesh
	ufw_rules mesh-tunnels | sed 's/$/ mesh-tunnels/' | xargs -rL 1 ufw delete && rm -f $UFW_TUNNELS
}
firewalld_close() {
	firewall-cmd -q --permanent --remove-service=mesh
	if firewalld_has_tunnels; then
		firewall-cmd -q --permanent --remove-service=mesh-tunnels
		firewall-cmd -q --permanent --delete-service=mesh-tunnels
	fi
	firewall-cmd -q --reload
}
