/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/x509/pem.h"

#include "base/text/base64.h"
#include "base/core/mem.h"

#define BEGIN "-----BEGIN "
#define DASHES "-----"
#define BLOCKS_MAX 500
#define LABEL_MAX 40
#define LINE_BYTES 48 /* So many bytes make a line of 64 characters. */

static void remove_spaces(char *text)
{
	char *to = text;
	for (; *text; text++)
		if (!strchr(" \t\r\n", *text))
			*to++ = *text;
	*to = '\0';
}

/* Adds the block whose label begins at *at, and moves *at past it. Changes the text. Returns false if it is damaged. */
static bool read_block(char **at, struct pem_blocks *all)
{
	struct pem_block *out = LIST_ADD(&all->list);
	size_t n = strspn(*at, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 ");
	if (!n || n > LABEL_MAX || !starts_with(*at + n, DASHES))
		return false;
	out->label = xstrndup(*at, n);

	CLEAN_FREE char *last_line = xasprintf(DASHES "END %s" DASHES, out->label);
	char *body = *at + n + strlen(DASHES);
	char *end = strstr(body, last_line);
	if (!end)
		return false;
	*at = end + strlen(last_line);
	*end = '\0';

	if (strstr(out->label, "ENCRYPTED") || strstr(body, ",ENCRYPTED"))
		return true;
	remove_spaces(body);
	return !base64_decode(body, &out->der) && out->der.n;
}

static int read_blocks(char *text, struct pem_blocks *out, struct mesh_err *err)
{
	for (char *at = strstr(text, BEGIN); at; at = strstr(at, BEGIN)) {
		if (out->list.n == BLOCKS_MAX)
			return mesh_fail(err, MESH_E_INVALID, "it has more than %d PEM blocks", BLOCKS_MAX);

		at += strlen(BEGIN);
		if (!read_block(&at, out))
			return mesh_fail(err, MESH_E_INVALID, "its PEM block number %zu is damaged or cut off",
			                 out->list.n);
	}
	return 0;
}

int pem_read(const void *text, size_t n, struct pem_blocks *out, struct mesh_err *err)
{
	CLEAN_FREE char *copy = xcalloc(1, n + 1);
	if (n)
		memcpy(copy, text, n);

	*out = (struct pem_blocks){ 0 };
	int rc = read_blocks(copy, out, err);
	mesh_wipe(copy, n);
	return rc;
}

void pem_fini(struct pem_blocks *b)
{
	for (size_t i = 0; i < b->list.n; i++) {
		struct pem_block *one = &b->list.v[i];
		if (one->der.p)
			mesh_wipe(one->der.p, one->der.n);
		free(one->der.p);
		free(one->label);
	}

	free(b->list.v);
	*b = (struct pem_blocks){ 0 };
}

const struct pem_block *pem_find(const struct pem_blocks *b, const char *label)
{
	for (size_t i = 0; i < b->list.n; i++)
		if (streq(b->list.v[i].label, label))
			return &b->list.v[i];
	return NULL;
}

void pem_put(struct buf *out, const char *label, const struct bytes *der)
{
	/* A buffer that grows later would leave a part of a key in freed memory. */
	buf_reserve(out, 2 * (der->n + LABEL_MAX + LINE_BYTES));

	buf_printf(out, BEGIN "%s" DASHES "\n", label);
	for (size_t at = 0; at < der->n; at += LINE_BYTES) {
		base64_encode(out, der->p + at, der->n - at < LINE_BYTES ? der->n - at : LINE_BYTES);
		buf_puts(out, "\n");
	}
	buf_printf(out, DASHES "END %s" DASHES "\n", label);
}
