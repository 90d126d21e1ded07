/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/lock.h"

#include <pthread.h>

#include "base/core/map.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t released = PTHREAD_COND_INITIALIZER;
static struct map taken;

static bool any_taken(char *const *keys, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (map_has(&taken, keys[i]))
			return true;
	return false;
}

void volume_lock(char *const *keys, size_t n)
{
	pthread_mutex_lock(&mutex);
	while (any_taken(keys, n))
		pthread_cond_wait(&released, &mutex);
	for (size_t i = 0; i < n; i++)
		map_put(&taken, keys[i], &taken);
	pthread_mutex_unlock(&mutex);
}

bool volume_try_lock(const char *key)
{
	pthread_mutex_lock(&mutex);
	bool was_free = !map_put(&taken, key, &taken);
	pthread_mutex_unlock(&mutex);
	return was_free;
}

void volume_unlock(char *const *keys, size_t n)
{
	pthread_mutex_lock(&mutex);
	for (size_t i = 0; i < n; i++)
		map_del(&taken, keys[i]);
	pthread_cond_broadcast(&released);
	pthread_mutex_unlock(&mutex);
}
