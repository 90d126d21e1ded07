#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck disable=SC2016,SC2154 # jq has variables too; read_request sets opt_*
# The machine driver for Amazon EC2, around the program aws: docs/operations/clouds.md.
. cli/machine/providers/shared/driver.sh

OPTIONS='{
	"region": ["", "[a-z][a-z0-9-]+", "eu-central-1"],
	"type": ["t3.small", "[a-z][a-z0-9.-]+"],
	"image": ["'$(default_image)'", "debian-[0-9]+|ami-[0-9a-f]+"],
	"user": ["admin", "[a-z_][a-z0-9_-]*"],
	"disk": ["20", "[1-9][0-9]{0,4}"],
	"subnet": ["", "subnet-[0-9a-f]+", "subnet-0123abcd"],
	"security-group": ["", "sg-[0-9a-f]+", "sg-0123abcd"],
	"instance-profile": ["", "[\\w+=,.@-]+", "NAME"]
}'
DEBIAN_ACCOUNT=136693071363
# Parts of EC2 learn late of a new group or instance.
BUSY='\((RequestLimitExceeded|InvalidGroup.NotFound|InvalidInstanceID.NotFound)\)'
LOST='\((InternalError|InternalFailure|ServiceUnavailable|Unavailable|5[0-9][0-9])\)|Connection was closed|Could not connect|timeout on endpoint'
REFUSALS='\(([A-Za-z]*LimitExceeded|(Insufficient|Invalid|Unsupported)[A-Za-z.]*|UnauthorizedOperation|AuthFailure|Blocked|OptInRequired|PendingVerification)\)'
# If aws repeated a request itself, a refusal could hide an earlier try that has launched the instance.
export AWS_MAX_ATTEMPTS=1 AWS_PAGER='' AWS_CLI_AUTO_PROMPT=off
# The patterns above need "(CODE)", which the user's cli_error_format may take away. An older aws would refuse the flag.
export AWS_CLI_ERROR_FORMAT=legacy

# The aws of Debian 12 does not read AWS_ENDPOINT_URL.
try_ec2() { attempt aws --output json --region "$region" ${AWS_ENDPOINT_URL:+--endpoint-url "$AWS_ENDPOINT_URL"} ec2 "$@"; }
ec2() { try_ec2 "$@" || fail "$error"; }

# read_machines [FILTER] sets $machines, with those that are gone. aws fetches all pages or fails.
read_machines() {
	ec2 describe-instances --page-size 1000 --filters "${1:-$tagged}"
	machines=$(query "$answer" '[.Reservations[].Instances[] | (.Tags // [] | from_entries) as $tags | ($tags | '"$FROM_TAGS"') + {
		ID: .InstanceId, User: ($tags["mesh.user"] // "admin"), Reason: .StateReason.Message,
		State: ({pending: "pending", running: "running", "shutting-down": "removing", terminated: "gone"}[.State.Name] // "stopped"),
		Address: (.PublicIpAddress // .PrivateIpAddress // ""), PrivateAddress: (.PrivateIpAddress // "")}]')
}

read_size() {
	ec2 describe-instance-types --instance-types "$opt_type"
	size=$(query "$answer" '.InstanceTypes[0] | {CPUs: .VCpuInfo.DefaultVCpus, MemoryBytes: (.MemoryInfo.SizeInMiB * 1048576),
		Architecture: (if .ProcessorInfo.SupportedArchitectures | index("arm64") then "aarch64" else "x86_64" end)}')
}

read_image() {
	arch=$(query "$size" '{aarch64: "arm64", x86_64: "amd64"}[.Architecture]')
	case $opt_image in
	ami-*) ec2 describe-images --image-ids "$opt_image" ;;
	*) ec2 describe-images --owners $DEBIAN_ACCOUNT --filters "Name=name,Values=$opt_image-$arch-2*" Name=state,Values=available ;;
	esac
	image=$(query "$answer" '.Images | max_by(.Name) // empty')
	[ "$image" ] || fail "$region has no image $opt_image for $arch: name one with the option image=ami-..."
}

# Sets $vpc, $subnets to their ranges, and $public to whether machines get a public address.
read_network() {
	if [ "$opt_subnet" ]; then
		ec2 describe-subnets --subnet-ids "$opt_subnet"
	else
		ec2 describe-subnets --filters Name=default-for-az,Values=true
	fi
	vpc=$(query "$answer" '.Subnets[0].VpcId // empty')
	subnets=$(query "$answer" '[.Subnets[].CidrBlock]')
	public=$(query "$answer" '.Subnets | all(.MapPublicIpOnLaunch)')
	[ "$vpc" ] || fail "$region has no default VPC: name a subnet with the option subnet=subnet-..."
}

# Sets $group. Another driver may take each step at the same time, or may have been interrupted between them.
ensure_group() {
	ec2 describe-security-groups --filters "Name=group-name,Values=mesh-$cluster" "Name=vpc-id,Values=$vpc"
	found=$(query "$answer" '.SecurityGroups[0] // empty')
	if [ -z "$found" ]; then
		say "creating the security group mesh-$cluster"
		try_ec2 create-security-group --group-name "mesh-$cluster" --description "Machines of a mesh cluster" --vpc-id "$vpc" \
			--tag-specifications "ResourceType=security-group,Tags=[{Key=mesh.cluster,Value=$cluster}]" ||
			{ error_is InvalidGroup.Duplicate && return; } || fail "$error"
		found=$answer
	elif [ "$(query "$found" '.Tags // [] | from_entries["mesh.cluster"]')" != "$cluster" ]; then
		fail "the security group mesh-$cluster exists without the tag mesh.cluster=$cluster: tag or delete it"
	fi
	group=$(query "$found" .GroupId)
	rules=$(public_rules "$(query "$found" '.IpPermissions | length == 0')")
	# ICMP type 3, code 4 is "fragmentation needed".
	missing=$(query "$found" --argjson rules "$rules" '
		[{IpProtocol: "-1", UserIdGroupPairs: [{GroupId}]},
		 ($rules[], {protocol: "icmp", low: 3, high: 4, source: "0.0.0.0/0"} |
			{IpProtocol: .protocol, FromPort: .low, ToPort: .high, IpRanges: [{CidrIp: .source}]})] -
		[.IpPermissions[]? | {IpProtocol, UserIdGroupPairs: (.UserIdGroupPairs[]? | [{GroupId}])},
			{IpProtocol, FromPort, ToPort, IpRanges: (.IpRanges[]? | [{CidrIp}])}]')
	if [ "$missing" = '[]' ] || try_ec2 authorize-security-group-ingress --group-id "$group" --ip-permissions "$missing"; then
		ready=yes
	else
		error_is InvalidPermission.Duplicate || fail "$error"
	fi
}

# The driver never chooses a subnet: EC2 knows which zones have the type, and with a subnet a token counts only in its zone.
# cloud-init installs the key, so there is no key pair. An answer with a hop limit of 1 ends at the node, before any task.
launch_request() {
	query "$image" --argjson tags "$(machine_tags)" --argjson options "$options" --arg type "$opt_type" --argjson disk "$opt_disk" \
		--arg user "$opt_user" --arg group "$group" --arg key "$key" '{
		ImageId, InstanceType: $type, MinCount: 1, MaxCount: 1, ClientToken: $tags["mesh.token"],
		SubnetId: $options.subnet, SecurityGroupIds: [$group, $options["security-group"] // empty],
		IamInstanceProfile: ($options["instance-profile"] | if . then {Name: .} else null end),
		UserData: "#cloud-config\n\({hostname: $tags["mesh.name"], prefer_fqdn_over_hostname: false, ssh_authorized_keys: [$key]})\n",
		MetadataOptions: {HttpEndpoint: "enabled", HttpTokens: "required", HttpPutResponseHopLimit: 1},
		BlockDeviceMappings: [{DeviceName: .RootDeviceName, Ebs: {VolumeSize: $disk, VolumeType: "gp3", Encrypted: true, DeleteOnTermination: true}}],
		TagSpecifications: [{ResourceType: ("instance", "volume"),
			Tags: ($tags + {Name: $tags["mesh.name"], "mesh.user": $user} | to_entries | map({Key: .key, Value: .value}))}]
		} | with_entries(select(.value))'
}

launch() {
	read_size
	read_image
	await "the security group mesh-$cluster" ensure_group
	request=$(launch_request)
	say "launching a $opt_type in $region from $(query "$image" .Name)"
	[ "$public" = true ] || say "the subnet gives no public address, so only the private one reaches this machine"
	outcome=$UNKNOWN
	try_ec2 run-instances --cli-input-json "$request" && return
	# An earlier call has used the token, perhaps with an older image. Its instance will be listed.
	error_is IdempotentParameterMismatch && return
	error_is IdempotentInstanceTerminated && refuse "the instance of $name was terminated"
	[ "$in_doubt" = false ] && error_is "$REFUSALS" && refuse "$error"
	fail "$error"
}

check_running() {
	read_machines
	find_machine
	check_not_stopped
	case $state in
	running) ready=$(query "$machine" --argjson public "$public" 'select(.Address != .PrivateAddress or ($public | not)) | .Address') ;;
	removing | gone) refuse "the instance of $name was terminated: $(query "$machine" '.Reason // "EC2 gives no reason"')" ;;
	esac
}

create() {
	check_ports
	read_network
	read_machines
	find_machine
	[ "$machine" ] || launch
	await "the instance to run" check_running
	query "$machine" 'del(.Reason)'
}

# Without a second group only the cluster's machines may send to a new one. A subnet of the user's may have any routes.
private_ranges() {
	if [ -z "$opt_security_group" ] && [ "$(query "$machines" 'all(.State == "gone")')" = true ]; then
		echo '[]'
	elif [ "$opt_subnet" ]; then
		echo null
	else
		echo "$subnets"
	fi
}

list() {
	description='{}'
	if [ "$describe" = true ]; then
		check_ports
		read_size
		read_image
		read_network
	fi
	read_machines
	[ "$describe" != true ] || description=$(describe_offer "$size" "$(query "$image" '.Name // ""')" "$(private_ranges)" region "$region")
	query "$machines" --argjson description "$description" '{Machines: map(select(.State != "gone") | del(.Reason))} + $description'
}

# Billing ends when an instance begins to shut down.
remove_machine() {
	for pause in 0 2 4 8; do # a new instance may not be listed yet
		sleep $pause
		read_machines "Name=instance-id,Values=$id"
		[ "$machines" = '[]' ] || break
	done
	machine=$(query "$machines" '.[] | select(.State != "gone")')
	[ "$machine" ] || return 0
	[ "$(query "$machine" '.Cluster // ""')" = "$cluster" ] || refuse "the instance $id does not have the tag mesh.cluster=$cluster, so it stays"
	say "terminating the instance $id"
	outcome=$UNKNOWN
	ec2 terminate-instances --instance-ids "$id"
}

delete_group() {
	BUSY=RequestLimitExceeded
	if try_ec2 delete-security-group --group-id "$group" || error_is InvalidGroup.NotFound; then
		ready=yes
	else
		error_is DependencyViolation || fail "$error"
	fi
}

remove_shared() {
	read_machines
	[ "$(query "$machines" 'all(.State == "gone" or .State == "removing")')" = true ] || return 0
	ec2 describe-security-groups --filters "$tagged"
	groups=$(query "$answer" '.SecurityGroups[].GroupId')
	outcome=$UNKNOWN
	for group in $groups; do
		say "deleting the security group $group"
		await "the security group $group to be unused" delete_group
	done
}

read_request "${1:-}" "$OPTIONS"
need aws awscli
tagged="Name=tag:mesh.cluster,Values=$cluster"
region=${opt_region:-${AWS_REGION:-${AWS_DEFAULT_REGION:-$(aws configure get region || true)}}}
[ "$region" ] || fail "no region is set: give the option region, as in region=eu-central-1"
"$verb"
