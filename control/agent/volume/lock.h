/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   lets one operation at a time change a volume. Its name stands for its description, and the path of its data for
 *         its files. A lock of the kernel would not do, because a container can hold that.
 * Thread: a thread takes the keys and may wait. Any thread gives them back, also the loop's.
 */
#pragma once

#include <stddef.h>

/* Takes all keys at once, so two operations cannot wait for each other. */
void volume_lock(char *const *keys, size_t n);
/* For the loop. False: another operation has the key. */
bool volume_try_lock(const char *key);
void volume_unlock(char *const *keys, size_t n);
