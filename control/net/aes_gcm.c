/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/aes_gcm.h"

#include <gnutls/crypto.h>
#include <pthread.h>
#include <sys/auxv.h>

#include "base/core/mem.h"
#include "control/net/crypto.h"

#include <wolfssl/wolfcrypt/cryptocb.h>
#include <wolfssl/wolfcrypt/error-crypt.h>

#define KEY_BYTES 16
#define NONCE_BYTES 12
#define TAG_BYTES 16

static bool registered;

static bool has_instructions(void)
{
#if defined(__x86_64__)
	return __builtin_cpu_supports("aes") && __builtin_cpu_supports("pclmul");
#elif defined(__aarch64__)
	return (getauxval(AT_HWCAP) & HWCAP_AES) && (getauxval(AT_HWCAP) & HWCAP_PMULL);
#else
	return false;
#endif
}

/* Returns NULL for what wolfSSL has to do itself. A key is expanded for each record, in a thirtieth of a full one's time. */
static gnutls_cipher_hd_t begin(Aes *aes, const uint8_t *nonce, size_t nonce_bytes, size_t tag_bytes)
{
	const gnutls_datum_t key = { (uint8_t *)aes->devKey, KEY_BYTES };
	const gnutls_datum_t iv = { (uint8_t *)(uintptr_t)nonce, NONCE_BYTES };
	gnutls_cipher_hd_t cipher;

	if (aes->keylen != KEY_BYTES || nonce_bytes != NONCE_BYTES || tag_bytes != TAG_BYTES)
		return NULL;
	return gnutls_cipher_init(&cipher, GNUTLS_CIPHER_AES_128_GCM, &key, &iv) ? NULL : cipher;
}

static int encrypt_record(const wc_CryptoInfo *info)
{
	auto const r = &info->cipher.aesgcm_enc;
	gnutls_cipher_hd_t cipher = begin(r->aes, r->iv, r->ivSz, r->authTagSz);
	if (!cipher)
		return CRYPTOCB_UNAVAILABLE;

	bool failed = gnutls_cipher_add_auth(cipher, r->authIn, r->authInSz) ||
	              gnutls_cipher_encrypt2(cipher, r->in, r->sz, r->out, r->sz) ||
	              gnutls_cipher_tag(cipher, r->authTag, TAG_BYTES);
	gnutls_cipher_deinit(cipher);
	return failed ? WC_HW_E : 0;
}

static int decrypt_record(const wc_CryptoInfo *info)
{
	auto const r = &info->cipher.aesgcm_dec;
	gnutls_cipher_hd_t cipher = begin(r->aes, r->iv, r->ivSz, r->authTagSz);
	if (!cipher)
		return CRYPTOCB_UNAVAILABLE;

	uint8_t tag[TAG_BYTES];
	bool failed = gnutls_cipher_add_auth(cipher, r->authIn, r->authInSz) ||
	              gnutls_cipher_decrypt2(cipher, r->in, r->sz, r->out, r->sz) ||
	              gnutls_cipher_tag(cipher, tag, TAG_BYTES);
	gnutls_cipher_deinit(cipher);
	if (!failed && !gnutls_memcmp(tag, r->authTag, TAG_BYTES))
		return 0;

	mesh_wipe(r->out, r->sz);
	return AES_GCM_AUTH_E;
}

static int on_operation(int, wc_CryptoInfo *info, void *)
{
	if (info->algo_type != WC_ALGO_TYPE_CIPHER || info->cipher.type != WC_CIPHER_AES_GCM)
		return CRYPTOCB_UNAVAILABLE;
	return info->cipher.enc ? encrypt_record(info) : decrypt_record(info);
}

static void register_device(void)
{
	crypto_init();
	registered = has_instructions() && !wc_CryptoCb_RegisterDevice(AES_GCM_DEVICE_ID, on_operation, NULL);
}

bool aes_gcm_is_fast(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	(void)pthread_once(&once, register_device); /* It fails only for a bad control block. */
	return registered;
}
