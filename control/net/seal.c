/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/seal.h"

#include <assert.h>
#include <errno.h>
#include <sys/random.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/net/crypto.h"

#include <wolfssl/wolfcrypt/chacha20_poly1305.h>
#include <wolfssl/wolfcrypt/pwdbased.h>

#define KEY_BYTES CHACHA20_POLY1305_AEAD_KEYSIZE
#define TAG_BYTES CHACHA20_POLY1305_AEAD_AUTHTAG_SIZE
#define FILE_MAX_BYTES (256u << 10)

static_assert(SEAL_BYTES == SEAL_NONCE_BYTES + TAG_BYTES, "a box is nonce, bytes, tag");

static const char magic[] = { 'M', 'S', 'H', 'D', 'K', 'E', 'Y', '\n' };

enum wrap : uint32_t { WRAP_NONE, WRAP_UNLOCK, WRAP_MAX };

struct seal_key {
	struct bytes id, key;
	enum wrap wrap; /* how key is stored in the file; in memory it is always in clear */
	bool settled;
	struct bytes kept;   /* encrypted in the file */
	struct bytes unlock; /* encrypts key in the file; empty: nothing does */
};
#define T seal_key
static SCHEMA(SF(1, BYTES, "id", id, 0),
              SF(2, BYTES, "key", key, SCH_SECRET),
              SF(3, U32, "wrap", wrap, 0),
              SF(4, BOOL, "settled", settled, 0),
              SF(5, BYTES, "kept", kept, SCH_SECRET));
#undef T

static void random_bytes(void *p, size_t n)
{
	ssize_t got;
	do
		got = getrandom(p, n,
		                0); /* returns all bytes, unless a signal interrupts it while it waits after boot */
	while (got < 0 && errno == EINTR);
	if (got == (ssize_t)n)
		return;
	log_error("the kernel gives no random numbers");
	abort();
}

/* ---- the key's file ---- */

/* Additional data of the kept box, after the key's id. */
static const char beside[] = "kept";

static void close_box(const struct seal_key *with, const struct seal_key *k, const char *what, const struct bytes *p,
                      struct bytes *box)
{
	struct seal_nonce nonce;
	CLEAN_BUF struct buf ad = { 0 };
	buf_put(&ad, k->id.p, k->id.n);
	buf_puts(&ad, what);
	seal_nonce_init(&nonce);
	*box = (struct bytes){ xcalloc(1, p->n + SEAL_BYTES), p->n + SEAL_BYTES };
	seal_close(with, &nonce, ad.data, ad.len, p->p, p->n, box->p);
}

static bool open_box(const struct seal_key *with, const struct seal_key *k, const char *what, struct bytes *in_place)
{
	if (in_place->n <= SEAL_BYTES)
		return false;
	struct bytes p = { xcalloc(1, in_place->n), in_place->n - SEAL_BYTES };
	CLEAN_BUF struct buf ad = { 0 };
	buf_put(&ad, k->id.p, k->id.n);
	buf_puts(&ad, what);
	bool ok = seal_open(with, ad.data, ad.len, in_place->p, in_place->n, p.p);
	if (ok)
		bytes_set(in_place, p.p, p.n);
	crypto_secret_clear(&p);
	return ok;
}

static int save(const struct seal_key *k, const char *dir, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/data.key", dir);
	struct buf b = { 0 };
	const struct seal_key with = { .key = k->unlock };
	struct seal_key file = *k;
	if (k->unlock.n)
		close_box(&with, k, "", &k->key, &file.key);
	if (k->kept.n)
		close_box(k, k, beside, &k->kept, &file.kept);
	file.wrap = k->unlock.n ? WRAP_UNLOCK : WRAP_NONE;
	(void)buf_reserve(&b, 256 + file.kept.n); /* no copy of the key is left behind by a growing buffer */
	buf_put(&b, magic, sizeof(magic));
	sch_encode(&seal_key_schema, &file, &b);
	int rc = fs_write(path, b.data, b.len, 0600, FS_SYNC, err);
	buf_fini_secret(&b);
	if (k->unlock.n)
		free(file.key.p);
	if (k->kept.n)
		free(file.kept.p);
	return rc;
}

/* Decrypts the key in place. */
static int unwrap(const char *path, const struct bytes *unlock, struct seal_key *k, struct mesh_err *err)
{
	const struct seal_key with = { .key = *unlock };
	if (k->key.n != KEY_BYTES + SEAL_BYTES)
		return mesh_fail(err, MESH_E_CORRUPT, "%s: not a data key", path);
	if (!unlock->n)
		return mesh_fail(err, MESH_E_LOCKED, "%s: the data key is locked with the swarm's unlock key", path);
	if (unlock->n != SEAL_UNLOCK_BYTES || !open_box(&with, k, "", &k->key))
		return mesh_fail(err, MESH_E_UNAUTHORIZED, "%s: another unlock key opens the data key", path);
	bytes_set(&k->unlock, unlock->p, unlock->n);
	return 0;
}

static int decode(const char *path, const struct buf *b, const struct bytes *unlock, struct seal_key *k,
                  struct mesh_err *err)
{
	if (b->len < sizeof(magic) || memcmp(b->data, magic, sizeof(magic)) != 0 ||
	    sch_decode(&seal_key_schema, k, b->data + sizeof(magic), b->len - sizeof(magic)) ||
	    k->id.n != SEAL_ID_BYTES)
		return mesh_fail(err, MESH_E_CORRUPT, "%s: not a data key", path);
	if (k->wrap >= WRAP_MAX)
		return mesh_fail(err, MESH_E_VERSION,
		                 "%s: the key is locked in a way (%u) that this version cannot open: use the meshd "
		                 "that wrote it",
		                 path, k->wrap);
	int rc = k->wrap == WRAP_UNLOCK ? unwrap(path, unlock, k, err) : 0;
	if (!rc && (k->key.n != KEY_BYTES || (k->kept.n && !open_box(k, k, beside, &k->kept))))
		rc = mesh_fail(err, MESH_E_CORRUPT, "%s: not a data key", path);
	return rc;
}

int seal_key_load(const char *dir, const struct bytes *unlock, struct seal_key **out, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/data.key", dir);
	struct buf b = { 0 };
	struct seal_key *k = XNEW(struct seal_key);
	int rc = fs_read(path, FILE_MAX_BYTES, &b, err);
	if (!rc)
		rc = decode(path, &b, unlock, k, err);
	buf_fini_secret(&b);
	if (rc) {
		seal_key_free(k);
		return rc;
	}
	*out = k;
	return 0;
}

static struct seal_key *key_of(const uint8_t id[SEAL_ID_BYTES], const uint8_t key[KEY_BYTES])
{
	struct seal_key *k = XNEW(struct seal_key);
	bytes_set(&k->id, id, SEAL_ID_BYTES);
	bytes_set(&k->key, key, KEY_BYTES);
	return k;
}

static int make(const char *dir, bool settled, struct seal_key **out, struct mesh_err *err)
{
	uint8_t raw[SEAL_ID_BYTES + KEY_BYTES];
	random_bytes(raw, sizeof(raw));
	struct seal_key *k = key_of(raw, raw + SEAL_ID_BYTES);
	mesh_wipe(raw, sizeof(raw));
	k->settled = settled;
	int rc = save(k, dir, err);
	if (rc) {
		seal_key_free(k);
		return rc;
	}
	*out = k;
	return 0;
}

int seal_key_make(const char *dir, struct seal_key **out, struct mesh_err *err)
{
	return make(dir, true, out, err);
}

int seal_key_make_unsettled(const char *dir, struct seal_key **out, struct mesh_err *err)
{
	return make(dir, false, out, err);
}

int seal_key_derive(const char *passphrase, const uint8_t salt[16], struct seal_cost cost, struct seal_key **out,
                    struct mesh_err *err)
{
	uint8_t raw[KEY_BYTES];
	int rc = wc_scrypt(raw, (const uint8_t *)passphrase, (int)strlen(passphrase), salt, 16, cost.log2_n, cost.r,
	                   cost.p, sizeof(raw));
	if (rc)
		return crypto_fail(err, rc, "the key of a passphrase");
	*out = key_of(salt, raw);
	mesh_wipe(raw, sizeof(raw));
	return 0;
}

int seal_key_lock(struct seal_key *k, const char *dir, const struct bytes *unlock, const struct bytes *kept,
                  struct mesh_err *err)
{
	struct bytes was = k->unlock, had = k->kept;
	if (bytes_equal(unlock, &was) && bytes_equal(kept, &had))
		return 0;
	k->unlock = k->kept = (struct bytes){ 0 };
	bytes_set(&k->unlock, unlock->p, unlock->n);
	bytes_set(&k->kept, kept->p, kept->n);
	int rc = save(k, dir, err);
	if (rc) {
		crypto_secret_clear(&k->unlock);
		crypto_secret_clear(&k->kept);
		k->unlock = was;
		k->kept = had;
	} else {
		crypto_secret_clear(&was);
		crypto_secret_clear(&had);
	}
	return rc;
}

bool seal_key_opens(const struct seal_key *k, const struct bytes *unlock)
{
	return bytes_equal(&k->unlock, unlock);
}

const struct bytes *seal_key_kept(const struct seal_key *k)
{
	return &k->kept;
}

void seal_unlock_make(struct bytes *out)
{
	uint8_t key[SEAL_UNLOCK_BYTES];
	random_bytes(key, sizeof(key));
	bytes_set(out, key, sizeof(key));
	mesh_wipe(key, sizeof(key));
}

struct seal_key *seal_key_of(uint64_t seed)
{
	uint8_t raw[KEY_BYTES] = { 0 };
	memcpy(raw, &seed, sizeof(seed));
	return key_of(raw, raw);
}

void seal_key_free(struct seal_key *k)
{
	if (!k)
		return;
	crypto_secret_clear(&k->unlock);
	sch_clear(&seal_key_schema, k); /* wipes the key */
	free(k);
}

const uint8_t *seal_key_id(const struct seal_key *k)
{
	return k->id.p;
}

bool seal_key_settled(const struct seal_key *k)
{
	return k->settled;
}

int seal_key_settle(struct seal_key *k, const char *dir, struct mesh_err *err)
{
	if (k->settled)
		return 0;
	k->settled = true;
	int rc = save(k, dir, err);
	k->settled = !rc;
	return rc;
}

/* ---- boxes ---- */

void seal_nonce_init(struct seal_nonce *n)
{
	random_bytes(n->random, sizeof(n->random));
	n->next = 0;
}

void seal_close(const struct seal_key *k, struct seal_nonce *nonce, const void *ad, size_t n_ad, const void *p,
                size_t n, uint8_t *box)
{
	memcpy(box, nonce->random, sizeof(nonce->random));
	for (size_t i = 0; i < 8; i++)
		box[16 + i] = (uint8_t)(nonce->next >> 8 * i);
	nonce->next++;
	int rc = wc_XChaCha20Poly1305_Encrypt(box + SEAL_NONCE_BYTES, n + TAG_BYTES, p ? p : ad, n, ad, n_ad, box,
	                                      SEAL_NONCE_BYTES, k->key.p, k->key.n);
	if (!rc)
		return;
	/* Out of memory, or an invalid argument. Do not return: the caller would write unencrypted data. */
	log_error("cannot encipher error=%s", wc_GetErrorString(rc));
	abort();
}

bool seal_open(const struct seal_key *k, const void *ad, size_t n_ad, const uint8_t *box, size_t n, uint8_t *p)
{
	uint8_t none;
	if (n < SEAL_BYTES)
		return false;
	return wc_XChaCha20Poly1305_Decrypt(n > SEAL_BYTES ? p : &none, n > SEAL_BYTES ? n - SEAL_BYTES : 1,
	                                    box + SEAL_NONCE_BYTES, n - SEAL_NONCE_BYTES, ad, n_ad, box,
	                                    SEAL_NONCE_BYTES, k->key.p, k->key.n) == 0;
}
