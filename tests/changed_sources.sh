#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Prints the C sources that differ from a commit, and for each such header one that includes it. Without that commit it prints all.
#   tests/changed_sources.sh COMMIT FOLDER...
set -eu
since=$1
shift
if ! git cat-file -e "$since^{commit}" 2>/dev/null; then
	find "$@" -name '*.c'
	exit
fi
{ git diff --name-only --diff-filter=d "$since" -- "$@" && git ls-files --others --exclude-standard -- "$@"; } | while read -r file; do
	while [ "${file%.h}" != "$file" ]; do
		file=$({ git grep --untracked -lF "#include \"$file\"" -- '*.c' || git grep --untracked -lF "#include \"$file\"" -- '*.h'; } | head -n 1)
	done
	case $file in *.c) echo "$file" ;; esac
done | sort -u
