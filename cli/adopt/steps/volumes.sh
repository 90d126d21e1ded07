#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Copies volumes between the two engines of one machine. FROM and TO are their clients, docker or meshctl.
# $state/TO/NAME exists for each volume that this adoption may overwrite.
# shellcheck disable=SC2154 # common.sh has the variables

# The directory of an engine. meshd may not run yet, or not be installed.
home_of() {
	root_of "$1" 2>/dev/null && return
	dir=$(sed -n "s/[ 	]#.*//; s/^[ 	]*state[ 	]*=[ 	]*[\"']\\?\([^\"']*[^\"' 	\r]\).*/\1/p" "$conf" 2>/dev/null | tail -n 1)
	echo "${dir:-/var/lib/mesh}"
}
# The directory for its volumes, or the nearest above it that exists.
place_of() {
	dir=$(home_of "$1")/volumes
	while [ ! -d "$dir" ]; do dir=$(dirname "$dir"); done
	echo "$dir"
}
# The bytes that copies may take. meshd gives a node no tasks if less than 5 % or 5 GB are free.
room() { df -Pk "$(place_of "$1")" | awk 'NR == 2 { keep = $2 / 20; if (keep > 5e6) keep = 5e6; printf "%.0f\n", ($4 - keep) * 1024 }'; }
# Device also tells the subvolumes of btrfs apart, which have their own snapshots.
disk_of() {
	name=$(df --output=source,target "$1/" 2>/dev/null | sed -n '2s/  */ at /p' | json_list)
	printf '"Device":"%s","Name":%s' "$(stat -c %d "$1/" 2>/dev/null)" "${name:-null}"
}

# measure TO [NAME PATH]... Changed counts the files that were written in the last ten minutes.
measure() {
	copied=$(cat "$state/$1"/*/path 2>/dev/null | xargs -r -d '\n' du -sk 2>/dev/null | awk '{ n += $1 } END { printf "%.0f", n * 1024 }')
	printf '{"Directory":%s,%s,' "$(home_of "$1" | json_list)" "$(disk_of "$(place_of "$1")")"
	printf '"Room":%s,"Volumes":{"":{}' $(($(room "$1") + copied))
	shift
	while [ $# -gt 0 ]; do
		printf ',"%s":{%s,' "$1" "$(disk_of "$2")"
		find "$2/" -printf '%k %C@ %n %y\n' 2>/dev/null | awk -v since=$(($(date +%s) - 600)) '
			{ size = $1 * 1024 / ($4 == "d" || !$3 ? 1 : $3); all += size; if ($2 > since) changed += size }
			END { printf "\"Bytes\":%.0f,\"Files\":%d,\"Changed\":%.0f}", all, NR, changed }'
		shift 2
	done
	echo '}}'
}

check_room() { [ "$(room "$1")" -gt 0 ] || fail "the disk is nearly full with the copies: free some space"; }

# check_target TO: the engine with the current data is never written to.
check_target() {
	if [ "$1" = meshctl ]; then
		if [ -e "$state/moved" ] || ! has_left meshctl; then fail "meshd has taken over here, so its volumes are not overwritten"; fi
	elif [ -e "$state/returned" ] || ! tasks_have_ended docker; then
		fail "Docker has taken over here, so its volumes are not overwritten"
	fi
}
check_unused() {
	users=$("$1" ps --filter "volume=$2" --format '{{.Names}}')
	[ -z "$users" ] || fail "volume $2 is in use by $(echo "$users" | xargs): stop that with $1"
}
path_of() { "$1" volume inspect --format '{{.Mountpoint}}' "$2"; }

is_unclaimed() { [ ! -d "$state/$to/$1" ] && echo "$existing" | grep -qxF "$1"; }
# check_claim TO NAME... fails if one of these volumes exists, and cannot be replaced.
check_claim() {
	to=$1
	shift
	existing=$("$to" volume ls -q)
	for name; do
		is_unclaimed "$name" || continue
		check_unused "$to" "$name"
		case $("$to" volume inspect --format '{{json .Options}}' "$name") in
		*'"device"'*) fail "volume $name exists with driver options: $to volume rm $name" ;;
		esac
		[ "$to" = docker ] || [ -z "$(meshctl ps -aq --filter "volume=$name")" ] || fail "a container of meshd has a volume $name already"
	done
}

# claim TO NAME... What a volume of such a name has already is moved to replaced-volumes.
claim() {
	check_target "$1"
	check_claim "$@"
	shift
	aside=$(root_of "$to")/replaced-volumes/$(date -u +%Y%m%dT%H%M%SZ)
	for name; do
		if is_unclaimed "$name"; then
			path=$(path_of "$to" "$name")
			install -d -m 700 "$aside" "$aside/$name"
			find "${path:?}/" -mindepth 1 -maxdepth 1 -exec mv -t "$aside/$name" {} +
			[ "$to" = docker ] || meshctl volume rm "$name" >/dev/null
		fi
		mkdir -p "$state/$to/$name"
	done
}

# discard [NAME]... removes the unfinished copies in meshd, but for these.
discard() {
	for copy in "$state"/meshctl/*/path; do
		[ -e "$copy" ] || continue
		name=$(basename "${copy%/path}")
		case " $* " in *" $name "*) continue ;; esac
		check_target meshctl
		meshctl volume rm -f "$name" >/dev/null
		rm -f "$copy" "${copy%/path}/files"
	done
}

# hold FROM [VOLUME]... An engine deletes an anonymous volume with its task, unless another container has it.
hold() {
	from=$1
	shift
	for name; do
		"$from" container inspect "$helper-$name" >/dev/null 2>&1 && continue
		helper_image "$from"
		"$from" create --name "$helper-$name" --label "$helper" --network none -v "$name:/held:ro" "$helper" /sleep 0 >/dev/null
	done
}

# Lists the files with inode and time of change, which no program can set. Further arguments are tests of find.
list_files() { (cd "$source" && find . -ignore_readdir_race -type f "$@" -printf '%i:%C@ %p\0' | sort -z); }
mirror() { rsync -aHAXS --numeric-ids --modify-window=-1 --force "$@" "${source:?}/" "${target:?}/" 2>>"$copy/errors"; }

# rsync trusts size and time of modification, so it is told which files have changed. A file that changed around the start
# of a pass counts as changed in the next. After the sync, a write to a mapped page sets the file's times again.
pass() {
	: >"$copy/errors"
	touch "$copy/files"
	settled=$(($(date +%s) - 2))
	[ "$when" = last ] || sync -f "$source" || return
	list_files ! -newerct "@$settled" >"$copy/next" || return
	list_files | comm -z -13 "$copy/files" - | cut -z -d ' ' -f 2- >"$copy/changed" || return
	[ ! -s "$copy/changed" ] || mirror --ignore-times --ignore-missing-args --from0 --files-from="$copy/changed" ||
		[ "$?$when" = 24live ] || return
	mirror --delete || [ "$?$when" = 24live ] || return
	sync -f "$target" && mv "$copy/next" "$copy/files"
}

# copy live|last FROM TO [NAME SOURCE-NAME SOURCE-PATH]...
copy() {
	when=$1 from=$2 to=$3
	shift 3
	check_target "$to"
	[ "$when" = live ] || tasks_have_ended "$from" || fail "tasks still run: see $from ps"
	while [ $# -gt 0 ]; do
		copy=$state/$to/$1 source=$3
		target=$(path_of "$to" "$1")
		echo "$target" >"$copy/path"
		[ -d "$source" ] || fail "volume $2: $source is missing"
		check_unused "$to" "$1"
		[ "$when" = live ] || check_unused "$from" "$2"
		# rsync fails if a file shrinks while it is read.
		pass || pass || pass || fail "volume $1 cannot be copied: $(head -n 1 "$copy/errors")"
		shift 3
	done
}
