#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Installs the programs that `make check-clients` runs from conda-forge into PREFIX, unless they are there.
#   tests/clients/install.sh PREFIX
set -eu
prefix=${1:?usage: tests/clients/install.sh PREFIX}
missing=
for package in docker-buildx docker-compose moto opentofu rclone restic terraform-provider-docker traefik; do
	set -- "$prefix/conda-meta/$package"-[0-9]*.json
	[ -e "$1" ] || missing="$missing $package"
done
[ -n "$missing" ] || exit 0
if ! command -v micromamba >/dev/null; then
	cat >&2 <<END
make check-clients needs micromamba, which is not in PATH, to install these from conda-forge:$missing
Install it (https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html),
or name a conda environment that has them: make check-clients CLIENTS=DIRECTORY
'make check' needs none of these programs.
END
	exit 1
fi
verb=create
[ ! -d "$prefix/conda-meta" ] || verb=install
echo "  CONDA$missing"
# shellcheck disable=SC2086 # one argument for each package
micromamba "$verb" --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge $missing
