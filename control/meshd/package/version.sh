#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Prints the version of the source tree in the current directory: RELEASE+TIME.SOURCE (docs/internals/packaging.md).
#   0.2.0+20260301120000.g1a2b3c4            a commit
#   0.2.0+20260301121500.g1a2b3c4.d5e6f7a8   a commit with changes, and their checksum
#   0.2.0+20260301120000.s9b8c7d6            a tree without git, and the checksum of its files
# TIME is that of the last change, in UTC, so later builds sort after earlier ones.
set -eu
export LC_ALL=C
sources="VERSION Makefile base bpf cli control dataplane tests/demo tests/demo.sh tests/images"

# These two read names of files, one a line. A file that was removed has the time of its directory.
checksum() { xargs -d '\n' sha256sum 2>/dev/null | sha256sum | cut -c 1-7; }
newest() {
	while IFS= read -r f; do
		until [ -e "$f" ]; do f=$(dirname "$f"); done
		echo "$f"
	done | xargs -d '\n' stat -c %Y | sort -n | tail -n 1
}

# shellcheck disable=SC2086 # $sources is a list
if [ -e .git ] && commit=$(git rev-parse -q --verify HEAD 2>/dev/null); then
	source=g$(echo "$commit" | cut -c 1-7)
	# A commit counts as at least a second later than its parent: a rebase makes many in one second.
	time=$(git rev-list --first-parent --timestamp HEAD | awk '$1 + NR - 1 > t { t = $1 + NR - 1 } END { printf "%.0f\n", t }')
	changed=$(git --no-optional-locks status --porcelain -z --no-renames --untracked-files=all -- $sources | tr '\0' '\n' | cut -c 4- | sort)
	if [ -n "$changed" ]; then
		source=$source.d$({ echo "$changed"; echo "$changed" | checksum; } | sha256sum | cut -c 1-7)
		edited=$(echo "$changed" | newest)
		time=$((edited > time ? edited : time + 1))
	fi
else
	files=$(find $sources -type f 2>/dev/null | sort)
	source=s$(echo "$files" | checksum)
	time=$(echo "$files" | newest)
fi
echo "$(cat VERSION)+$(date -u -d "@$time" +%Y%m%d%H%M%S).$source"
