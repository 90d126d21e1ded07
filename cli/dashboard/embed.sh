#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Writes a C file that has the page's files and the table page_files (dashboard.h).
#   embed.sh PAGE LIBRARIES     serves the folder PAGE at /, and the folder LIBRARIES at /lib/
set -eu
page=$1 libraries=$2
files=$(find "$page" "$libraries" -type f \( -name '*.html' -o -name '*.js' -o -name '*.css' -o -name '*.svg' \) | LC_ALL=C sort)

echo '#include "cli/dashboard/dashboard.h"'
n=0 table=
for file in $files; do
	n=$((n + 1))
	case $file in
	"$libraries"/*) path=/lib${file#"$libraries"} ;;
	*) path=${file#"$page"} ;;
	esac
	printf 'static const char page_%s[] = {\n#embed "%s"\n};\n' "$n" "$file"
	table="$table { \"$path\", page_$n, page_$n + sizeof(page_$n) },"
done
echo "const struct page_file page_files[] = {$table { NULL } };"
