/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: chooses the ports on which the next task of a member must listen before it is up (store/availability.h). */
#pragma once

#include "control/manager/orchestrator/step/state.h"

/* Fills t->awaited of a new task. A member without an earlier task awaits the ports of the service's newest one. */
void member_ports_await(const struct store *s, const struct md_service *svc, struct md_task *t,
                        const struct dp_listeners *newest);
