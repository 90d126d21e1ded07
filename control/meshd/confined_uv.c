/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <pthread.h>

#include "base/core/map.h"
#include "base/os/confined.h"
#include "control/api/common/events.h"
#include "control/meshd/confined.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct str_map waiting; /* the newest reason for each name */
static uv_async_t wake;
static bool open_;

static void on_lost(void *, const char *name, const char *reason)
{
	pthread_mutex_lock(&lock);
	if (open_) {
		smap_set(&waiting, name, reason);
		(void)uv_async_send(&wake); /* it fails only for a closed handle */
	}
	pthread_mutex_unlock(&lock);
}

static void on_wake(uv_async_t *h)
{
	const struct meshd *m = h->data;
	pthread_mutex_lock(&lock);
	for (size_t i = 0; i < waiting.n && m->api; i++) {
		struct str_map attrs = { 0 };
		smap_set(&attrs, "name", m->opt->hostname);
		smap_set(&attrs, "process", waiting.v[i].key);
		smap_set(&attrs, "reason", waiting.v[i].value);
		api_event(m->api, "local", "daemon", "process-lost", m->opt->hostname, &attrs);
		smap_clear(&attrs);
	}
	smap_clear(&waiting);
	pthread_mutex_unlock(&lock);
}

int confined_open(struct meshd *m, struct mesh_err *err)
{
	int rc = confined_use(CONFINED_SHIM, m->opt->shim, err);
	if (!rc)
		rc = uv_async_init(m->loop, &wake, on_wake);
	if (rc)
		return rc;
	wake.data = m;
	open_ = true;
	confined_on_lost(on_lost, NULL);
	return 0;
}

void confined_close(void)
{
	pthread_mutex_lock(&lock);
	open_ = false;
	smap_clear(&waiting);
	pthread_mutex_unlock(&lock);
	uv_close((uv_handle_t *)&wake, NULL);
}
