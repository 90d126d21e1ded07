#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# The machine driver lab. Its code is in meshctl (cli/lab/driver).
here=$(dirname "$(readlink -f "$0")")
[ -x "$here/meshctl" ] || here=$here/../../bin
PATH=$PATH:/usr/sbin:/sbin exec "$here/meshctl" lab driver "$@"
