/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    what the daemon asks of mesh-bench, and what two of those send each other. Pure.
 * Channel: each bench_request gets one bench_answer. The first request is one of the two that open.
 * Stream:  a client sends a bench_hello, and the server answers BENCH_WELCOME or closes. Then it echoes bytes, or it
 *          counts them and answers with eight bytes, little endian.
 */
#pragma once

#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define BENCH_PROGRAM "mesh-bench"
#define BENCH_LIFE_S 30 /* mesh-bench ends by itself after this time */
#define BENCH_TOKEN_BYTES 32
#define BENCH_WELCOME '+'
#define BENCH_WARM_MS 500   /* the start of a stream is not counted */
#define BENCH_COUNT_MS 1500 /* the time for which it is counted */
#define BENCH_WAIT_MS 2000  /* for a connection, and for each answer */

enum bench_measure { BENCH_ROUND_TRIP, BENCH_CONNECTIONS, BENCH_ONE_STREAM, BENCH_FOUR_STREAMS, BENCH_MEASURE_MAX };
enum bench_verb { BENCH_OPEN_ON_HOST, BENCH_OPEN_APART, BENCH_LISTEN, BENCH_MEASURE };

union bench_address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

struct bench_request {
	enum bench_verb verb;
	enum bench_measure measure;
	union bench_address own, peer; /* a client's own has port 0 */
	char token[BENCH_TOKEN_BYTES];
};

struct bench_answer {
	uint64_t error; /* an errno, or 0 */
	uint64_t value; /* ns, connections a second, or bits a second */
};

#define BENCH_ERRNO_MAX 4095
#define BENCH_VALUE_MAX (1ULL << 48)

/* False: the bytes are no answer. */
static inline bool bench_answer_decode(const void *p, size_t n, struct bench_answer *out)
{
	if (n != sizeof(*out))
		return false;
	memcpy(out, p, n);
	return out->error <= BENCH_ERRNO_MAX && out->value <= BENCH_VALUE_MAX;
}

enum bench_service : uint8_t { BENCH_ECHO = 'e', BENCH_COUNT = 'c' };
struct bench_hello {
	char token[BENCH_TOKEN_BYTES];
	enum bench_service service;
};
static_assert(sizeof(struct bench_hello) == BENCH_TOKEN_BYTES + 1, "a hello has no padding");

/* The time that this takes does not depend on the token. */
static inline bool bench_hello_is_valid(const struct bench_hello *hello, const char token[BENCH_TOKEN_BYTES])
{
	unsigned differs = 0;
	for (size_t i = 0; i < BENCH_TOKEN_BYTES; i++)
		differs |= (unsigned char)(hello->token[i] ^ token[i]);
	return !differs && (hello->service == BENCH_ECHO || hello->service == BENCH_COUNT);
}
