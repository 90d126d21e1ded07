/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reports watched packets, with the names of tasks, services, nodes and networks. */
#pragma once

#include "dataplane/parts/part.h"

/* These do the work of dp_watch() and dp_unwatch(). trace_watch may take what f holds. */
void trace_watch(struct trace_part *self, unsigned watcher, struct dp_filter *f);
void trace_unwatch(struct trace_part *self, unsigned watcher);
/* Shows a packet that the daemon itself has dropped to those who watch it. Sets its time and its watchers. */
void trace_dropped(struct trace_part *self, struct dp_packet *s);
