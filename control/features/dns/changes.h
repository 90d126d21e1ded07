/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   decides the changes of the cluster's records and forwarded domains (docs/reference/names.md). Pure.
 * Errors: after one, the caller drops the transaction.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/network/dns.h"

struct dns_change {
	char *name;             /* of a record or a domain, or a range for its reverse lookups */
	struct str_list values; /* addresses, one name, or servers */
	char *network;          /* of a record; may be NULL */
	bool replace;           /* The record loses the values that it has. */
};
extern const struct schema dns_change_schema;

[[nodiscard]] int dns_add_record(struct store_tx *tx, const struct dns_change *c, struct mesh_err *err);
/* The domain loses the servers that it has. */
[[nodiscard]] int dns_set_forward(struct store_tx *tx, const struct dns_change *c, struct mesh_err *err);
/* Removes a forwarded domain or a record. With values, the record loses only these addresses. */
[[nodiscard]] int dns_remove(struct store_tx *tx, const struct dns_change *c, struct mesh_err *err);
