# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=sh disable=SC2016,SC2034 # jq has variables too; the drivers use what is set here
# What the drivers of clouds share: the request, options, exit status, repeated calls and firewall rules.
set -euf
export TZ=UTC # jq 1.6 misreads dates in summer time

# Every failure exits with $outcome, which is UNKNOWN from the moment that a machine may exist or may have been removed.
REFUSED=3 UNKNOWN=1
outcome=$REFUSED
trap '[ $? = 0 ] || exit "$outcome"' EXIT

say() { printf '%s\n' "$*" >&2; }
fail() {
	say "$@"
	exit 1
}
refuse() {
	outcome=$REFUSED
	fail "$@"
}
need() { command -v "$1" >/dev/null || fail "the program $1 is missing: install it (Debian: apt install $2)"; }

# query JSON [JQ-OPTION...] FILTER prints strings bare, and other values as JSON.
query() { printf '%s\n' "$1" | { shift && jq -cr "$@"; }; }

# read_request VERB OPTIONS checks the request on standard input. OPTIONS is {NAME: [DEFAULT, PATTERN, EXAMPLE]}.
# It sets the variables in its first line, and opt_NAME for each option.
read_request() {
	verb=$1 cluster='' name='' pool='' token='' key='' id='' describe='' options='' problem=''
	case $verb in
	create | list | remove) ;;
	*) fail "usage: ${0##*/} create|list|remove <REQUEST; 'meshctl machine' runs this program" ;;
	esac
	need jq jq
	assignments=$(jq -nr --arg verb "$verb" --argjson known "$2" '
		def check($pattern; $problem): if type == "string" and test("\\A(\($pattern))\\z") then . else error($problem) end;
		def field($name; $pattern): .[$name] // "" | check($pattern; "invalid \($name) in the request");
		def dns_label($inner): "[a-zA-Z0-9]([a-zA-Z0-9\($inner)]{0,61}[a-zA-Z0-9])?";
		($known + {ports: ["", "none|(\\d{1,5}(-\\d{1,5})?(/tcp|/udp)?(,(?=.)|$))+", "80,443,8000-8099,53/udp"],
		           "ssh-from": ["", "(\\d{1,3}(\\.\\d{1,3}){3}/\\d\\d?(,(?=.)|$))+", "203.0.113.7/32"]}) as $known |
		try (input | (.Options // {}) as $given |
			(($given | keys) - ($known | keys) | .[] | error("unknown option \(tojson); the options are \($known | keys | join(", "))")),
			($known | to_entries[] | . as {key: $option, value: [$default, $pattern, $example]} | $given[$option] |
				if . then check($pattern; "invalid option \($option): give it as in \($option)=\($example // $default)") else $default end |
				"opt_\($option | gsub("-"; "_"))=\(@sh)"),
			@sh "cluster=\(field("Cluster"; "[a-z0-9]{1,63}")) describe=\(.Describe == true) options=\($given | tojson)",
			(select(has("ID")) | @sh "id=\(field("ID"; "(i-)?[0-9a-f]{1,19}"))"),
			(select($verb == "create") |
				@sh "name=\(field("Name"; dns_label("-"))) pool=\(field("Pool"; "|" + dns_label("_.-")))",
				@sh "token=\(field("Token"; "[0-9a-f]{32}"))",
				@sh "key=\(field("PublicKey"; "\\w[\\w@.-]+ [\\w+/=]+( .*)?\n?") | [splits("\\s")][:2] | join(" "))")
		) catch @sh "problem=\(.)"')
	eval "$assignments"
	[ -z "$problem" ] || fail "$problem"
	# The file for a command's errors has no name, so a killed driver leaves nothing.
	errors=$(mktemp)
	exec 3<>"$errors"
	rm "$errors"
}

# A package is built for one release, so machines get the Debian of this computer.
default_image() (
	# shellcheck disable=SC1091 # the file of this machine
	[ ! -r /etc/os-release ] || . /etc/os-release
	[ "${ID:-}" = debian ] || VERSION_ID=
	echo "debian-${VERSION_ID:-13}"
)

error_is() { printf '%s\n' "$error" | grep -Eq "$1"; }

# attempt COMMAND... sets $answer, or fails and sets $error. For half a minute it repeats a command that the provider has
# put off ($BUSY), or whose effect is not known ($LOST). After the latter $in_doubt is true. The command can read $input.
attempt() {
	in_doubt=false
	for delay in 1 2 4 8 16 ''; do
		answer=$(printf %s "${input:-}" | timeout --foreground --verbose 300 "$@" 2>/dev/fd/3) && return
		# An error about a malformed credential may quote it.
		error=$(jq -Rrs 'reduce (env | to_entries[] | select(.key | test("^(AWS|HCLOUD)_.*(KEY|KEY_ID|TOKEN)$")) | .value | scan("\\S{8,}"))
			as $secret (.; split($secret) | join("***")) | [.[-2000:] | scan("\\S+")] | join(" ")' /dev/fd/3)
		if error_is "$LOST"; then in_doubt=true; elif ! error_is "$BUSY"; then break; fi
		[ "$delay" ] || break
		say "trying again in $delay s: $error"
		sleep "$delay.$(($$ % 10))" # concurrent drivers spread out
	done
	return 1
}

# await WHAT FUNCTION calls the function until it sets $ready, for five minutes. A status would turn off "set -e" in it.
await() {
	for pause in 1 2 3 4 5 5 10 10 10 10 15 15 30 30 30 30 30 30 30 0; do
		ready=
		"$2"
		[ -z "$ready" ] || return 0
		[ "$pause" != 1 ] || say "waiting for $1"
		sleep "$pause"
	done
	fail "waited five minutes for $1"
}

# Prints the tags of a new machine.
machine_tags() { printf '{"mesh.cluster": "%s", "mesh.name": "%s", "mesh.pool": "%s", "mesh.token": "%s"}\n' "$cluster" "$name" "$pool" "$token"; }
# This filter turns those tags into fields of the answer.
FROM_TAGS='{Cluster: .["mesh.cluster"], Name: (.["mesh.name"] // ""), Pool: (.["mesh.pool"] // ""), Token: (.["mesh.token"] // "")}'

# find_machine sets $machine and $state to those of the request's token, else of its name, among $machines. Both may be empty.
find_machine() {
	machine=$(query "${machines:?}" --arg token "$token" --arg name "$name" '
		map(select(.Token == $token)) + map(select(.Name == $name and .State != "removing" and .State != "gone")) | .[0] // empty')
	state=$(query "$machine" .State)
	[ -z "$machine" ] || outcome=$UNKNOWN
}
check_not_stopped() { [ "$state" != stopped ] || fail "the machine $name exists and is stopped: start it at the provider, or remove it"; }

# public_rules NEW prints what is open to the Internet, as [{protocol, low, high, source}].
# The defaults apply only if the firewall is new, so a later machine never opens what the first one kept closed.
public_rules() {
	query "$options" --argjson new "$1" 'if $new then {ports: "80,443", "ssh-from": "0.0.0.0/0"} + . else . end |
		def network: [scan("\\d+") | tonumber] | # without host bits, as providers store it
			"\([range(4) as $i | .[$i] - .[$i] % pow(2; [8 * $i + 8 - .[4], 0] | max) | tostring] | join("."))/\(.[4])";
		[(.["ssh-from"] // "" | split(",")[] | {protocol: "tcp", low: 22, high: 22, source: network}),
		 (.ports // "" | split(",")[] | select(. != "none") | split("/") | (.[0] | split("-") | map(tonumber)) as $range |
			{protocol: (.[1] // "tcp"), low: $range[0], high: $range[-1], source: "0.0.0.0/0"})] | unique'
}

check_ports() {
	problem=$(public_rules false | jq -r 'first(.[] | . as $rule |
		(select(.low < 1 or .low > .high or .high > 65535) | "\(.low)-\(.high) is no range of ports"),
		({tcp: [2377, 4789, 7946], udp: [4789, 4790, 4792, 4793]}[.protocol][] | select($rule.low <= . and . <= $rule.high) |
			"\(.)/\($rule.protocol) is a port of the cluster, which stays closed to the Internet"))')
	[ -z "$problem" ] || fail "invalid option ports: $problem"
}

# describe_offer SIZE SYSTEM RANGES OPTION VALUE prints the answer to "Describe". SYSTEM is a name such as debian-12, and RANGES
# may be null. The option says where the machines are.
describe_offer() {
	query "$options" --argjson size "$1" --arg system "$2" --argjson ranges "$3" --arg option "$4" --arg value "$5" '
		{Size: $size, Options: (. + {($option): $value}), PrivateRanges: $ranges,
		 Distribution: ([$system | capture("(?<id>debian|ubuntu|fedora|centos|rocky|alma|opensuse)(-[a-z]+)?-(?<release>[0-9]{1,2}(\\.[0-9]+)?)\\b") |
			"\(.id | sub("alma"; "almalinux")) \(.release)"][0])} | with_entries(select(.value))'
}

remove() {
	if [ "$id" ]; then remove_machine; else remove_shared; fi
	echo '{}'
}
