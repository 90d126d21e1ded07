# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=sh disable=SC1090,SC2034,SC2059,SC2317
# Runs a DNS provider of acme.sh. Takes PROVIDER, add or rm, RECORD and VALUE.
# Every user of the machine can read the arguments of a process, so the functions here replace those of acme.sh that
# would put credentials there. printf is built into the shell.

mesh_fail() {
	echo "mesh-acme: $1" >&2
	exit "$2"
}

mesh_main=$(command -v acme.sh) || mesh_fail 'DNS providers need the package acme.sh on every manager' 127
command -v curl >/dev/null || mesh_fail 'DNS providers need the package curl on every manager' 1
mesh_scripts=$(dirname "$(readlink -f "$mesh_main")")/dnsapi
mesh_name=dns_${1#dns_} mesh_verb=$2 mesh_record=$3 mesh_value=$4
[ -f "$mesh_scripts/$mesh_name.sh" ] || mesh_fail "there is no DNS provider $1: see $mesh_scripts" 1

export HOME=. TMPDIR=. LE_WORKING_DIR=. DOMAIN_CONF=./domain.conf
touch account.conf domain.conf
# acme.sh runs its arguments as a command when it has defined its functions.
set -- _initpath
. "$mesh_main"
ACME_USE_WGET=0

# Prints a line of curl's config file with an option and its value.
mesh_option() {
	printf '%s "' "$1"
	printf '%s' "$2" | sed -z 's/[\\"]/\\&/g; s/\n/\\n/g; s/\r/\\r/g'
	printf '"\n'
}

# Takes curl's remaining arguments. acme.sh gives the URL last, and only a body may begin like an option.
mesh_has_value() {
	[ $# -gt 2 ] || return 1
	case $1 in --data*) return 0 ;; esac
	[ "${2#-}" = "$2" ]
}

# Prints curl's arguments as its config file.
mesh_config() {
	while [ $# -gt 1 ]; do
		if mesh_has_value "$@"; then
			mesh_option "$1" "$2"
			shift
		else
			printf '%s\n' "$1"
		fi
		shift
	done
	mesh_option --url "$1"
}

curl() (
	if [ "$1" = --help ]; then
		command curl "$@"
		exit
	fi

	for url; do :; done
	case $url in
	[Hh][Tt][Tt][Pp][Ss]://*) scheme=https ;;
	# A cloud gives a machine the credentials of its role at these addresses, which have no TLS.
	http://169.254.169.254/* | 169.254.170.2/*) scheme=http ;;
	*) mesh_fail "the provider's address must begin with https://, or its credentials would travel in clear" 1 ;;
	esac
	mesh_config "$@" | command curl --proto "=https,$scheme" --proto-redir =https --config -
)

# Takes FILE, NAME, SEPARATOR, VALUE and END. The shell reads the file, so the last line of a name counts.
_setopt() {
	printf '%s\n' "$2$3$4$5" >>"$1"
}

# Prints a block of 64 bytes: the hexadecimal key and zeros, each combined with the number by exclusive or.
mesh_padded_key() (
	rest=$1 count=0
	while [ $count -lt 64 ]; do
		byte=${rest%"${rest#??}"} rest=${rest#??} count=$((count + 1))
		printf "\\$(printf %03o $((0x${byte:-0} ^ $2)))"
	done
)

mesh_hex_digest() {
	openssl dgst "-$1" -r | cut -d ' ' -f 1
}

# Prints the HMAC (RFC 2104) of its input. Takes sha1 or sha256, the hexadecimal key, and a word for hexadecimal output.
_hmac() (
	key=$(printf '%s' "$2" | tr -cd '0-9a-fA-F')
	case $1 in
	sha1 | sha256) [ "$key" ] || exit 1 ;;
	*) exit 1 ;;
	esac
	[ ${#key} -le 128 ] || key=$(printf '%s' "$key" | _h2b | mesh_hex_digest "$1")

	{
		mesh_padded_key "$key" 0x5c
		{
			mesh_padded_key "$key" 0x36
			cat
		} | openssl dgst "-$1" -binary
	} | if [ "$3" ]; then mesh_hex_digest "$1"; else openssl dgst "-$1" -binary; fi
)

. "$mesh_scripts/$mesh_name.sh"
"${mesh_name}_$mesh_verb" "$mesh_record" "$mesh_value"
