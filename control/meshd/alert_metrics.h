/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the metrics that the rules in docs/alerts.yml need about services, managers and certificates. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/net/net.h"

void alert_metrics_services(struct buf *out, const struct store *s);
void alert_metrics_managers(struct buf *out, const struct store *s);
/* self: this node's certificate. cluster: NULL on a worker. */
void alert_metrics_certificates(struct buf *out, const struct net_peer *self, const struct md_cluster *cluster);
