/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a crypto device of wolfSSL that hands AES-GCM to GnuTLS, which uses the processor's instructions for it.
 *       Debian's wolfSSL is built without them. Internal to control/net.
 */
#pragma once

#define AES_GCM_DEVICE_ID 2

/* Registers the device at the first call. Returns false if the processor lacks the instructions. Any thread. */
bool aes_gcm_is_fast(void);
