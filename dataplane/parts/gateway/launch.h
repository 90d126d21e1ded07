/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the name of the mode of mesh-shim that keeps the gateway's namespace. It stays only if it gets one byte. */
#pragma once

#define KEEPER_PROGRAM "mesh-vpn"
