/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/confined/device.h"

#include "base/core/mem.h"
#include "base/os/channel.h"
#include "control/net/crypto.h"
#include "control/net/monitor.h"

#include <wolfssl/wolfcrypt/cryptocb.h>
#include <wolfssl/wolfcrypt/error-crypt.h>

void device_send(uint8_t kind, const struct buf *body)
{
	CLEAN_BUF struct buf message = { 0 };
	buf_put_u8(&message, kind);
	buf_put(&message, body->data, body->len);

	if (channel_send(CHANNEL_FD, message.data, message.len, NULL, 0))
		_exit(1);
}

size_t device_call(uint8_t kind, const struct buf *body, void *answer, size_t cap)
{
	device_send(kind, body);

	ssize_t n = channel_receive(CHANNEL_FD, answer, cap, NULL);
	if (n <= 0)
		_exit(1);
	return (size_t)n;
}

/* wolfSSL marks only the transcript's hash as one that it will copy, and begins it anew after a HelloRetryRequest. */
static int on_hash(struct device *d, const wc_CryptoInfo *info)
{
	const wc_Sha256 *sha = info->hash.sha256;
	if (info->hash.type != WC_HASH_TYPE_SHA256 || !info->hash.in || !(sha->flags & WC_HASH_FLAG_WILLCOPY))
		return CRYPTOCB_UNAVAILABLE;

	/* loLen counts the bytes that wolfSSL has hashed so far, so 0 means that a new transcript begins. */
	if (!sha->loLen)
		buf_clear(&d->transcript);
	if (d->transcript.len + info->hash.inSz > MONITOR_TRANSCRIPT_MAX)
		return BUFFER_E;
	buf_put(&d->transcript, info->hash.in, info->hash.inSz);
	return CRYPTOCB_UNAVAILABLE;
}

/* The last signature of a handshake is that of CertificateVerify. wolfSSL would allocate 1.7 MB of tables to check it. */
static int on_verify(struct device *d, const wc_CryptoInfo *info)
{
	uint8_t point[ECDSA_BYTES];
	d->signed_bytes = d->transcript.len;
	ecdsa_from_der(info->pk.eccverify.sig, info->pk.eccverify.siglen, d->signature);
	if (info->pk.eccverify.hashlen != ECDSA_DIGEST_BYTES || !crypto_public_point(info->pk.eccverify.key, point))
		return CRYPTOCB_UNAVAILABLE;

	*info->pk.eccverify.res = ecdsa_verifies_digest(point, info->pk.eccverify.hash, d->signature);
	return 0;
}

/* CRYPTOCB_UNAVAILABLE leaves the operation to the library. */
static int on_operation(int, wc_CryptoInfo *info, void *arg)
{
	struct device *d = arg;

	if (info->algo_type == WC_ALGO_TYPE_HASH)
		return on_hash(d, info);
	if (info->algo_type != WC_ALGO_TYPE_PK)
		return CRYPTOCB_UNAVAILABLE;

	if (info->pk.type == WC_PK_TYPE_ECDSA_SIGN) {
		word32 *n = info->pk.eccsign.outlen;
		*n = (word32)device_call(MONITOR_SIGN, &d->transcript, info->pk.eccsign.out, *n);
		return 0;
	}
	if (info->pk.type == WC_PK_TYPE_ECDSA_VERIFY)
		return on_verify(d, info);
	return CRYPTOCB_UNAVAILABLE;
}

bool device_register(struct device *d)
{
	crypto_init();
	return !wc_CryptoCb_RegisterDevice(DEVICE_ID, on_operation, d);
}
