/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Prefaces, and messages of mesh-tls. The root is new in each run, so no input may prove a node. */
#include <stdlib.h>

#include "base/core/mem.h"
#include "control/net/identity.h"
#include "control/net/monitor.h"
#include "control/net/preface.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct net_identity *id;
static struct bytes root, key;

static void as_preface(const uint8_t *data, size_t size, bool server)
{
	CLEAN_BUF struct buf b = { 0 };
	struct mesh_err err;
	buf_put(&b, data, size);
	if (preface_unwrap(&(struct preface){ .server = server }, id, &b, &err) > 0)
		abort();
}

static void as_message(const uint8_t *data, size_t size, bool server, bool users)
{
	struct monitor m;
	struct monitor_event ev;
	struct mesh_err err;
	monitor_init(&m, server, users, &key);
	if (!monitor_step(&m, users ? NULL : id, data, size, &ev, &err)) {
		if (ev.cert.len || (ev.kind == MONITOR_DONE && ev.has_key) || strpbrk(ev.name, "\n\" ") ||
		    strchr(ev.err.msg, '\n') || !monitor_step(&m, users ? NULL : id, data, size, &ev, &err))
			abort();
	}
	monitor_fini(&m);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (!id && (ca_root_make(clock_wall_ns(), &root, &key, NULL) || net_identity_pinned(&root, &id, NULL)))
		abort();
	if (!size)
		return 0;
	as_preface(data + 1, size - 1, *data & 1);
	as_message(data + 1, size - 1, *data & 3, *data & 2);
	return 0;
}
