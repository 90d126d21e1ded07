/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/layer/oci_index.h"

#include <nettle/sha2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TYPE "application/vnd.oci.image."

static struct blob {
	struct blob *next;
	int64_t size;
	char name[];
} *blobs_seen;
static struct {
	FILE *to;
	char *text;
	size_t len, entries;
} all;

void oci_index_member(const char *name, int64_t size)
{
	struct blob *b = strncmp(name, OCI_BLOBS, strlen(OCI_BLOBS)) ? NULL : malloc(sizeof(*b) + strlen(name) + 1);
	if (!b)
		return;
	b->next = blobs_seen;
	b->size = size;
	strcpy(b->name, name);
	blobs_seen = b;
}

/* Leaves the object open. */
static void describe(FILE *to, const char *type, const char *name, int64_t size)
{
	fprintf(to, "{\"mediaType\":\"" TYPE "%s\",\"digest\":\"sha256:%s\",\"size\":%lld", type,
	        name + strlen(OCI_BLOBS), (long long)size);
}

static char *manifest_of(char *blobs)
{
	char *text = NULL, *name;
	size_t len;
	FILE *to = open_memstream(&text, &len);
	if (!to)
		return NULL;
	fputs("{\"schemaVersion\":2,\"mediaType\":\"" TYPE "manifest.v1+json\",\"config\":", to);
	for (int i = 0; (name = strsep(&blobs, " ")); i++) {
		const struct blob *b = blobs_seen;
		while (b && strcmp(b->name, name))
			b = b->next;
		if (!b)
			break;
		fputs(i > 1 ? "," : "", to);
		describe(to, i ? "layer.v1.tar" : "config.v1+json", name, b->size);
		fputs(i ? "}" : "},\"layers\":[", to);
	}
	fputs("]}", to);
	if (!fclose(to) && !name)
		return text;
	free(text);
	return NULL;
}

char *oci_index_add(char *blobs, char *refs, char name[sizeof(OCI_BLOBS) + 64])
{
	struct sha256_ctx sha;
	uint8_t sum[SHA256_DIGEST_SIZE];
	all.to = all.to ? all.to : open_memstream(&all.text, &all.len);
	char *text = all.to ? manifest_of(blobs) : NULL;
	if (!text)
		return NULL;
	sha256_init(&sha);
	sha256_update(&sha, strlen(text), (const uint8_t *)text);
	sha256_digest(&sha, sizeof(sum), sum);
	char *at = stpcpy(name, OCI_BLOBS);
	for (size_t i = 0; i < sizeof(sum); i++)
		at += sprintf(at, "%02x", sum[i]);
	for (const char *ref; (ref = strsep(&refs, " "));) {
		const char *tag = strrchr(ref, ':');
		fputs(all.entries++ ? ","
		                    : "{\"schemaVersion\":2,\"mediaType\":\"" TYPE "index.v1+json\",\"manifests\":[",
		      all.to);
		describe(all.to, "manifest.v1+json", name, (int64_t)strlen(text));
		if (tag) /* names of images have no characters that JSON escapes */
			fprintf(all.to,
			        ",\"annotations\":{\"io.containerd.image.name\":\"%s\",\"org.opencontainers.image.ref."
			        "name\":\"%s\"}",
			        ref, tag + 1);
		fputs("}", all.to);
	}
	return text;
}

char *oci_index_text(void)
{
	if (!all.entries)
		return NULL;
	fputs("]}", all.to);
	return fclose(all.to) ? NULL : all.text;
}
