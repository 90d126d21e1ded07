#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck disable=SC2016,SC2154 # jq has variables too; read_request sets opt_*
# The machine driver for Hetzner Cloud, around the program hcloud from 1.30 on: docs/operations/clouds.md.
. cli/machine/providers/shared/driver.sh

OPTIONS='{
	"location": ["nbg1", "[a-z][a-z0-9-]*"],
	"type": ["cx23", "[a-z][a-z0-9-]*"],
	"image": ["'$(default_image)'", "[a-z0-9][a-z0-9.-]*"],
	"network": ["", "\\w[\\w .-]*", "NAME"]
}'
# meshd takes its subnets from 10.0.0.0/8, 192.168.0.0/16 and 172.17.0.0 upwards.
PRIVATE_RANGE=172.16.0.0/16
PAGE_SIZE=50
# An error ends with "(CODE)", or with "(CODE, ID)" in later versions.
BUSY='\((rate_limit_exceeded|locked|conflict)[,)]'
LOST='\((service_error|server_error|bad_gateway|timeout|unavailable)[,)]|status code 5|EOF|dial tcp|connection reset|handshake timeout'
REFUSALS='\((resource_limit_exceeded|resource_unavailable|placement_error|no_subnet_available|invalid_input|invalid_server_type|forbidden|token_readonly|maintenance)[,)]'
unset HCLOUD_DEBUG HCLOUD_QUIET # both change the output

hetzner() {
	attempt hcloud "$@" && return
	error_is 'no active context|unauthorized' && fail "$error: set HCLOUD_TOKEN to an API token of the project"
	fail "$error"
}
# Names are unique in a project, so of concurrent drivers one creates a resource and the others find it.
create_shared() { attempt hcloud "$@" --label "$tagged" || error_is uniqueness_error || fail "$error"; }
is_missing() { error_is ' not found: |\(not_found[,)]'; }
delete() { attempt hcloud "$1" delete "$2" || is_missing || fail "$error"; }

# look_up KIND NAME sets $found, which is empty if there is none. Unlike "list", "describe" prints fields that are newer than hcloud.
look_up() {
	found=
	if attempt hcloud "$1" describe "$2" -o json; then found=$answer; else is_missing || fail "$error"; fi
}
is_own() { [ "$(query "$found" '.labels["mesh.cluster"] // ""')" = "$cluster" ]; }
look_up_own() {
	look_up "$@"
	[ -z "$found" ] || is_own || refuse "the project has a $1 $2 without the label $tagged, which is left alone"
}

# A deletion between two pages hides another server, so a long list counts only when it is the same twice.
read_servers() {
	ids=
	for _ in 1 2 3 4 5; do
		hetzner server list --selector "$tagged" -o json
		before=$ids
		ids=$(query "$answer" "select(length >= $PAGE_SIZE) | map(.id) | sort")
		[ "$ids" ] && [ "$ids" != "$before" ] || return 0
	done
	fail "the list of servers keeps changing"
}

# Sets $machines. A new server is "off" before its first start. hcloud 1.30 prints null for no servers, and "<nil>" for no address.
read_machines() {
	read_servers
	machines=$(query "$answer" '[.[]? | (.labels | '"$FROM_TAGS"') + {
		ID: (.id | tostring), User: "root",
		State: (if .status == "off" and now - (.created[:19] + "Z" | fromdate) < 300 then "pending"
			else {running: "running", migrating: "running", off: "stopped", stopping: "stopped", deleting: "removing"}[.status] // "pending" end),
		Address: (.public_net.ipv4.ip // "" | ltrimstr("<nil>")), PrivateAddress: (.private_net[0].ip // "")}]')
}

# Sets $zone, $size and $arch.
read_offer() {
	look_up location "$opt_location"
	[ "$found" ] || fail "there is no location $opt_location: see 'hcloud location list'"
	zone=$(query "$found" .network_zone)
	look_up server-type "$opt_type"
	size=$(query "$found" --arg location "$opt_location" 'select(any(.prices[]; .location == $location)) |
		{CPUs: .cores, MemoryBytes: (.memory * 1073741824), Architecture: (if .architecture == "arm" then "aarch64" else "x86_64" end)}')
	[ "$size" ] || fail "$opt_location has no server type $opt_type: give the option type, with one of 'hcloud server-type list'"
	arch=$(query "$found" .architecture)
}

# Sets $image to an ID, and $system. Images of both architectures have one name, and hcloud 1.30 would take the first.
read_image() {
	hetzner image list -o json
	for image in $(query "$answer" --arg image "$opt_image" '.[]? | select(.name == $image or (.id | tostring) == $image) | .id'); do
		look_up image "$image"
		system=$(query "$found" '"\(.os_flavor)-\(.os_version) \(.name)"')
		[ "$(query "$found" .architecture)" != "$arch" ] || return 0
	done
	fail "there is no image $opt_image for $arch: give the option image, with one of 'hcloud image list'"
}

check_options() {
	check_ports
	read_offer
	read_image
	[ -z "$opt_network" ] || hetzner network describe "$opt_network" -o json
}

# Sets $key_id. A project holds a key only once, under whatever name. A server without one would get a root password by mail.
ensure_key() {
	hetzner ssh-key list -o json
	key_id=$(query "$answer" --arg key "$key" 'first(.[]? | select([.public_key | splits("\\s+")][:2] | join(" ") == $key) | .id)')
	ready=$key_id
	[ "$ready" ] || create_shared ssh-key create --name "$shared-$(echo "$key" | sha256sum | cut -c 1-8)" --public-key "$key"
}

# Deletes the key $key_id if it is the cluster's and no server was created with it. Each machine may bring a key of its own.
release_key() {
	read_servers
	[ "$(query "$answer" --arg key "$key_id" 'any(.[]?; .labels["mesh.key"] == $key)')" = false ] || return 0
	look_up ssh-key "$key_id"
	! is_own || delete ssh-key "$key_id"
}

ensure_network() {
	look_up_own network "$shared"
	if [ -z "$found" ]; then
		create_shared network create --name "$shared" --ip-range $PRIVATE_RANGE
		return
	fi
	if [ "$(query "$found" '.subnets | length')" = 0 ]; then
		# The request fails if another driver was faster, so only the result counts.
		attempt hcloud network add-subnet "$shared" --type cloud --network-zone "$zone" --ip-range $PRIVATE_RANGE || problem=$error
		look_up network "$shared"
	fi
	ready=$(query "$found" '.subnets[0].network_zone // empty')
	[ "$ready" ] || [ -z "$problem" ] || fail "$problem"
	[ "${ready:-$zone}" = "$zone" ] || fail "the cluster's network is in $ready, and cannot reach $opt_location in $zone"
}

# firewall_rules NEW prints public_rules in Hetzner's form. A firewall does not filter the private network.
firewall_rules() {
	public_rules "$1" | jq -c 'map({protocol, port: ([.low, .high] | unique | map(tostring) | join("-")), source}) +
		[{protocol: "icmp", source: "0.0.0.0/0"}] |
		map({direction: "in", protocol, port, source_ips: [.source, (select(.source == "0.0.0.0/0") | "::/0")]})'
}

ensure_firewall() {
	look_up_own firewall "$shared"
	if [ -z "$found" ]; then
		input=$(firewall_rules true)
		create_shared firewall create --name "$shared" --rules-file -
		return
	fi
	input=$(query "$found" --argjson wanted "$(firewall_rules false)" '
		($wanted - [.rules[] | {direction, protocol, port, source_ips: (.source_ips // [] | sort)}]) as $missing |
		select($missing != []) | .rules + $missing')
	if [ "$input" ]; then hetzner firewall replace-rules "$shared" --rules-file -; else ready=yes; fi
}

check_name_free() {
	read_machines
	ready=$(query "$machines" --arg name "$name" 'select(all(.Name != $name or .State != "removing")) | "yes"')
}

# Hetzner has no token for repeated requests, but it refuses a second server of one name.
# It deletes the primary IPs with the server, because this request makes them.
launch() {
	check_options
	[ "$opt_network" ] || await "the network $shared" ensure_network
	await "the firewall $shared" ensure_firewall
	await "the ssh key" ensure_key
	labels=$(machine_tags | jq -r 'to_entries | map("\(.key)=\(.value)") | join(",")')
	say "creating a $opt_type in $opt_location from $opt_image"
	outcome=$UNKNOWN
	attempt hcloud server create --name "$name" --type "$opt_type" --location "$opt_location" --image "$image" --allow-deprecated-image \
		--ssh-key "$key_id" --network "${opt_network:-$shared}" --firewall "$shared" --label "$labels,mesh.key=$key_id" && finished=yes && return
	if error_is uniqueness_error; then
		look_up_own server "$name"
		return
	fi
	[ "$in_doubt" = false ] || fail "$error"
	error_is "$REFUSALS" || is_missing || fail "$error"
	# hcloud also waits for the start, so the error may be that of a server that exists.
	refusal=$error
	look_up_own server "$name"
	[ -z "$found" ] || fail "$refusal"
	outcome=$REFUSED
	(release_key) || true # the refusal matters more, and remove_shared deletes what is left
	fail "$refusal"
}

# Hetzner applies the firewall, attaches the network and starts a server in actions after its creation, and each may fail.
# Actions that are still under way lock the server, so these requests wait for them.
finish_server() {
	look_up_own server "$name"
	server=$found
	[ "$server" ] || return 0
	# What has changed since a request was answered with this ID is the user's doing, and stays.
	if [ "$(query "$server" '.labels["mesh.token"]')" != "$token" ] || [ "$(query "$server" .id)" = "$id" ]; then
		ready=yes
		return
	fi
	case $(query "$server" .status) in running | off) ;; *) return 0 ;; esac

	if [ "$(query "$server" '.public_net.firewalls | length')" = 0 ]; then
		say "applying the firewall $shared"
		attempt hcloud firewall apply-to-resource "$shared" --type server --server "$name" || error_is already_applied || fail "$error"
	fi
	if [ "$(query "$server" '.private_net | length')" = 0 ]; then
		say "attaching the network ${opt_network:-$shared}"
		attempt hcloud server attach-to-network --network "${opt_network:-$shared}" "$name" || error_is already_attached || fail "$error"
	fi
	if [ "$(query "$server" .status)" = off ]; then
		say "starting the server"
		hetzner server poweron "$name"
	fi
	ready=yes
}

check_running() {
	read_machines
	find_machine
	check_not_stopped
	ready=$(query "$machine" 'select(.State == "running" and .Address != "") | .PrivateAddress')
}

create() {
	finished=
	await "an earlier server $name to be deleted" check_name_free
	find_machine
	[ "$machine" ] || launch
	[ "$finished" ] || await "the server to be created" finish_server
	await "the server to run in the private network" check_running
	printf '%s\n' "$machine"
}

# Sets $ranges. A network that does not exist yet has no manager.
read_ranges() {
	look_up network "${opt_network:-$shared}"
	ranges=$(query "${found:-null}" '[.ip_range // empty, .routes[]?.destination]')
}

list() {
	description='{}'
	if [ "$describe" = true ]; then
		check_options
		read_ranges
		description=$(describe_offer "$size" "$system" "$ranges" location "$opt_location")
	fi
	read_machines
	query "$machines" --argjson description "$description" '{Machines: .} + $description'
}

check_deleted() {
	look_up server "$id"
	[ "$found" ] || ready=yes
}

remove_machine() {
	look_up_own server "$id"
	[ "$found" ] || return 0
	key_id=$(query "$found" '.labels["mesh.key"] // ""')
	say "deleting the server $id"
	outcome=$UNKNOWN
	[ "$(query "$found" .status)" = deleting ] || delete server "$id"
	await "the server $id to be deleted" check_deleted # hcloud 1.30 does not wait
	[ -z "$key_id" ] || release_key
}

# The firewall goes first: Hetzner keeps it while a server has it, but deletes a network from under its servers.
remove_shared() {
	read_machines
	[ "$(query "$machines" 'all(.State == "removing")')" = true ] || return 0
	outcome=$UNKNOWN BUSY="$BUSY|resource_in_use"
	for kind in firewall network ssh-key; do
		hetzner "$kind" list --selector "$tagged" -o json
		for resource in $(query "$answer" '.[]?.id'); do
			look_up_own "$kind" "$resource"
			if [ "$(query "$found" '.servers + .load_balancers | length > 0')" = true ]; then
				say "the $kind $shared stays, because other servers or load balancers use it"
			else
				say "deleting the $kind $resource"
				delete "$kind" "$resource"
			fi
		done
	done
}

read_request "${1:-}" "$OPTIONS"
need hcloud hcloud-cli
tagged=mesh.cluster=$cluster shared=mesh-$cluster
"$verb"
