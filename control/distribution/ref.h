/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: image names as docker reads them, [domain/]path[:tag][@digest], and platforms. Pure. */
#pragma once

#include "base/core/err.h"

/* "nginx" -> "docker.io/library/nginx:latest"; MESH_E_INVALID names what is wrong ("invalid reference format"). */
[[nodiscard]] int image_ref_normalize(const char *ref, char out[512], struct mesh_err *err);
/*
 * Splits "linux/arm64/v8" into operating system, architecture and variant. Parts that text lacks are "", but "arm64"
 * means "linux/arm64". Other spellings become the usual ones: "Linux/x86_64" is "linux/amd64".
 */
[[nodiscard]] int image_platform_parse(const char *text, char parts[3][32], struct mesh_err *err);
/*
 * How well does an image suit the platform want? 0: exactly; higher numbers are worse; negative: not at all. As in
 * containerd, an earlier variant suits, and so does the 32-bit form of an architecture. Parts of want may be "" for any;
 * an image may name no os and no architecture (NULL).
 */
int image_platform_rank(const char want[3][32], const char *os, const char *architecture, const char *variant);
/* Is its registry "localhost" or an address of the loopback? Such a one needs no TLS. */
bool image_ref_on_loopback(const char *normalized);
/* "docker.io/library/nginx:latest" -> "nginx:latest". */
void image_ref_familiar(const char *normalized, char out[512]);
