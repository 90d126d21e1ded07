/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what users ask of the VPN, and the checks of that. Pure. */
#pragma once

#include "control/features/vpn/vpn.h"

struct vpn_settings {
	uint32_t port;  /* 0: as it is */
	char *endpoint; /* NULL: as it is */
	/* The VPN gets these when it is enabled for the first time. */
	struct bytes private_key, public_key;
};

struct peer_request {
	char *name;
	struct bytes public_key;
	struct str_list networks; /* names or ids */
	bool server;
	int64_t duration_ns; /* until it expires; 0: never */
};

/* Returns the port that the VPN will have. */
uint32_t vpn_port_after(const struct store *s, const struct vpn_settings *asked);
[[nodiscard]] int vpn_enable(struct store_tx *tx, const struct vpn_settings *asked, struct str_list *warnings,
                             struct mesh_err *err);
void vpn_disable(struct store_tx *tx);
[[nodiscard]] int peer_add(struct store_tx *tx, const char *id, const struct peer_request *asked, struct mesh_err *err);
/* ref: its name or its whole id. id gets the latter. */
[[nodiscard]] int peer_remove(struct store_tx *tx, const char *ref, char id[MESH_ID_LEN + 1], struct mesh_err *err);

struct admission;
struct md_service;
struct md_service_spec;
/* Refuses a service that would publish the VPN's port. */
[[nodiscard]] int vpn_admit_service(const struct admission *a, const struct md_service_spec *spec,
                                    const struct md_service *old, struct mesh_err *err);
