/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: tasks on a machine that shuts down. The machine waits for them, so none stays for a successor that will not come. */
#pragma once

#include "control/manager/orchestrator/slots.h"

/* The slot's stranded task, if its machine shuts down; else NULL. */
const struct md_task *leaving_task(const struct slot *s);
/* Does that task serve until its successor is up, whatever the order of the service's updates? */
bool leaving_serves_on(const struct reconcile *rec, const struct slot *s);
/* Has a successor of that task found no node, or failed? */
bool leaving_in_vain(const struct slot *s);
