/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the services that would hide a record, because a task's networks answer before the records. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/network/dns.h"

/* Returns a network on which the record applies and a service with this spec has its name, or NULL. */
const struct md_network *dns_clash(const struct store *s, const struct md_service_spec *spec,
                                   const struct md_record *r);
