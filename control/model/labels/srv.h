/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: mesh.srv, which names ports for the SRV records of a service: "etcd-server:2380,sip:5060/udp". Pure. */
#pragma once

#include "base/core/schema.h"

#define MD_LABEL_SRV "mesh.srv"

/* Adds the ports as dp_service.srv has them. value may be NULL. MESH_E_INVALID: err names the label. */
[[nodiscard]] int md_srv_parse(const char *value, struct str_map *out, struct mesh_err *err);
