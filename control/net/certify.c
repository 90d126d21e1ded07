/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/certify.h"

#include "base/core/buf.h"
#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/net/ca.h"

#define YEAR_NS (31557600 * NS_PER_SEC)
#define ROOT_YEARS 20
#define SURELY_PAST_NS (1735689600 * NS_PER_SEC) /* 2025-01-01 */
#define SERIAL_BYTES 16
#define KEY_ID_BYTES 20
#define SIGNATURE_ROOM 256

enum { INTEGER = 0x02, OCTETS = 0x04, UTF8 = 0x0c, SEQUENCE = 0x30, SET = 0x31 };
enum { KEY_ID = 0x80, DNS_NAME = 0x82, ATTRIBUTES = 0xa0, EXTENSIONS = 0xa3 };

/* Whole DER elements that never vary. */
#define VERSION_3 "\xa0\x03\x02\x01\x02"
#define REQUEST_VERSION "\x02\x01\x00"
#define ECDSA_WITH_SHA256 "\x30\x0a\x06\x08\x2a\x86\x48\xce\x3d\x04\x03\x02"
#define OID_COMMON_NAME "\x06\x03\x55\x04\x03"
#define OID_SUBJECT_KEY_ID "\x06\x03\x55\x1d\x0e"
#define OID_ALT_NAMES "\x06\x03\x55\x1d\x11"
#define OID_ISSUER_KEY_ID "\x06\x03\x55\x1d\x23"
#define OID_EXTENSION_REQUEST "\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x09\x0e"
/* Whole extensions. Basic constraints and key usages are critical. */
#define IS_LAST_CA "\x30\x12\x06\x03\x55\x1d\x13\x01\x01\xff\x04\x08\x30\x06\x01\x01\xff\x02\x01\x00"
#define IS_NO_CA "\x30\x0c\x06\x03\x55\x1d\x13\x01\x01\xff\x04\x02\x30\x00"
#define SIGNS_CERTIFICATES "\x30\x0e\x06\x03\x55\x1d\x0f\x01\x01\xff\x04\x04\x03\x02\x01\x06"
#define SIGNS_HANDSHAKES "\x30\x0e\x06\x03\x55\x1d\x0f\x01\x01\xff\x04\x04\x03\x02\x07\x80"
#define FOR_SERVERS "\x30\x13\x06\x03\x55\x1d\x25\x04\x0c\x30\x0a\x06\x08\x2b\x06\x01\x05\x05\x07\x03\x01"
#define PUT(b, literal) buf_put(b, literal, sizeof(literal) - 1)

/* ---- DER ---- */

/* Makes the bytes from offset "from" on the content of one element. They are fewer than 65536. */
static void wrap(struct buf *b, size_t from, uint8_t tag)
{
	size_t n = b->len - from, head = n < 0x80 ? 2 : n < 0x100 ? 3 : 4;
	buf_reserve(b, head);
	uint8_t *p = b->data + from;
	memmove(p + head, p, n);
	b->len += head;
	p[0] = tag;
	p[1] = (uint8_t)(0x80 + head - 2);
	if (head == 4)
		p[2] = (uint8_t)(n >> 8);
	p[head - 1] = (uint8_t)n;
}

static void put_element(struct buf *b, uint8_t tag, const void *p, size_t n)
{
	buf_put(b, p, n);
	wrap(b, b->len - n, tag);
}

static void put_name(struct buf *b, const char *common_name)
{
	size_t from = b->len;
	if (common_name) {
		PUT(b, OID_COMMON_NAME);
		put_element(b, UTF8, common_name, strlen(common_name));
		wrap(b, from, SEQUENCE);
		wrap(b, from, SET);
	}
	wrap(b, from, SEQUENCE);
}

static void put_dates(struct buf *b, int64_t not_before, int64_t not_after)
{
	CLEAN_FREE Cert *c = XNEW(Cert);
	size_t from = b->len;
	crypto_set_dates(c, not_before, not_after);
	buf_put(b, c->beforeDate, (size_t)c->beforeDateSz);
	buf_put(b, c->afterDate, (size_t)c->afterDateSz);
	wrap(b, from, SEQUENCE);
}

/* An extension whose value is one element, alone or in a sequence. oid has no zero byte. */
static void put_extension(struct buf *b, const char *oid, bool in_sequence, uint8_t tag, struct x509_span content)
{
	size_t from = b->len;
	buf_puts(b, oid);
	size_t value = b->len;
	put_element(b, tag, content.p, content.n);
	if (in_sequence)
		wrap(b, value, SEQUENCE);
	wrap(b, value, OCTETS);
	wrap(b, from, SEQUENCE);
}

static void put_host(struct buf *b, const char *host)
{
	put_extension(b, OID_ALT_NAMES, true, DNS_NAME, (struct x509_span){ (const uint8_t *)host, strlen(host) });
}

/* ---- keys ---- */

static int describe_key(struct certify_key *key, struct mesh_err *err)
{
	int n = wc_EccPublicKeyToDer(&key->k.ecc, key->spki, sizeof(key->spki), 1);
	int rc = n < 0 ? n : wc_Sha256Hash(key->spki, (word32)n, key->digest);
	key->spki_bytes = n > 0 ? (size_t)n : 0;
	return rc ? crypto_fail(err, rc, "public key") : 0;
}

int certify_key_make(struct certify_key *key, struct mesh_err *err)
{
	int rc = crypto_key_make(&key->k, err);
	return rc ? rc : describe_key(key, err);
}

int certify_key_load(struct certify_key *key, const struct bytes *der, struct mesh_err *err)
{
	int rc = crypto_key_load(&key->k, der, err);
	return rc ? rc : describe_key(key, err);
}

static struct x509_span id_of(const struct certify_key *key)
{
	return (struct x509_span){ key->digest, KEY_ID_BYTES };
}

/* body has the fields of a certificate or request, and is freed. */
static int sign_body(struct buf *body, struct certify_key *signer, struct bytes *out, struct mesh_err *err)
{
	wrap(body, 0, SEQUENCE);
	buf_reserve(body, SIGNATURE_ROOM);
	int n = wc_SignCert_ex((int)body->len, CTC_SHA256wECDSA, body->data, (word32)(body->len + SIGNATURE_ROOM),
	                       ECC_TYPE, &signer->k.ecc, &signer->k.rng);
	if (n > 0)
		bytes_set(out, body->data, (size_t)n);
	buf_fini(body);
	return n > 0 ? 0 : crypto_fail(err, n, "signing");
}

/* ---- certificates ---- */

static void put_extensions(struct buf *b, const struct certify_draft *d, const struct certify_key *key,
                           const struct certify_key *signer)
{
	size_t from = b->len;
	if (d->host) {
		PUT(b, IS_NO_CA SIGNS_HANDSHAKES FOR_SERVERS);
		put_host(b, d->host);
	} else {
		PUT(b, IS_LAST_CA SIGNS_CERTIFICATES);
	}
	put_extension(b, OID_SUBJECT_KEY_ID, false, OCTETS, id_of(key));
	put_extension(b, OID_ISSUER_KEY_ID, true, KEY_ID, id_of(signer));
	wrap(b, from, SEQUENCE);
	wrap(b, from, EXTENSIONS);
}

int certify(const struct certify_draft *d, struct certify_key *key, struct certify_key *signer, struct bytes *out,
            struct mesh_err *err)
{
	struct buf body = { 0 };
	uint8_t serial[SERIAL_BYTES];
	int rc = wc_RNG_GenerateBlock(&signer->k.rng, serial, sizeof(serial));
	if (rc)
		return crypto_fail(err, rc, "random numbers");
	serial[0] = (serial[0] & 0x7f) | 0x40; /* positive, and without a leading zero */
	PUT(&body, VERSION_3);
	put_element(&body, INTEGER, serial, sizeof(serial));
	PUT(&body, ECDSA_WITH_SHA256);
	if (d->host)
		buf_put(&body, d->issuer.p, d->issuer.n);
	else
		put_name(&body, d->common_name);
	put_dates(&body, d->not_before, d->not_after);
	put_name(&body, d->common_name);
	buf_put(&body, key->spki, key->spki_bytes);
	put_extensions(&body, d, key, signer);
	return sign_body(&body, signer, out, err);
}

int certify_root(const char *common_name, int64_t now, struct certify_key *key, struct bytes *out, struct mesh_err *err)
{
	struct certify_draft d = { .common_name = common_name,
		                   .not_before = (now < SURELY_PAST_NS ? now : SURELY_PAST_NS) - CA_EARLY_NS,
		                   .not_after = (now > SURELY_PAST_NS ? now : SURELY_PAST_NS) + ROOT_YEARS * YEAR_NS };
	return certify(&d, key, key, out, err);
}

int certify_request(const char *common_name, const char *host, struct certify_key *key, struct bytes *out,
                    struct mesh_err *err)
{
	struct buf body = { 0 };
	PUT(&body, REQUEST_VERSION);
	put_name(&body, common_name);
	buf_put(&body, key->spki, key->spki_bytes);
	size_t attribute = body.len;
	PUT(&body, OID_EXTENSION_REQUEST);
	size_t extensions = body.len;
	put_host(&body, host);
	wrap(&body, extensions, SEQUENCE);
	wrap(&body, extensions, SET);
	wrap(&body, attribute, SEQUENCE);
	wrap(&body, attribute, ATTRIBUTES);
	return sign_body(&body, key, out, err);
}
