/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:     unpacks and writes the archives of image layers. It runs as a process of its own, "mesh-layer COMMAND
 *           ARGUMENT...". It confines itself before it reads an archive. If it has to touch a layer's files, the layer's
 *           directory becomes its root (control/helpers/shared/jail.h), so that no path in an archive leads outside.
 * Commands: unpack FILE OFFSET SIZE DIR RECIPE HASH [LOCK]
 *               Unpacks the layer at OFFSET in FILE, compressed or not, to the empty directory DIR, and writes RECIPE
 *               (recipe.h). SIZE -1: to the end of FILE. HASH: SHA-256 of the uncompressed archive, "-" if unknown.
 *               Prints "BYTES HASH\n"; BYTES is the size of all files. LOCK: a file that another process keeps
 *               locked as long as FILE may still grow. The paths of directories for which the archive has no entries
 *               are written to the file DIR LAYER_IMPLIED, each with a NUL.
 *           extract FILE DIR
 *               Unpacks an archive that is no layer, compressed or not, to the directory DIR.
 *           decompress FILE TO
 *               Writes FILE to the file TO, without its compression.
 *           tar DIR RECIPE HASH
 *               Writes the layer's archive to standard output.
 *           save TO PART...
 *               Writes a docker archive to the file TO. If TO is "-", writes it to standard output, after the same head
 *               as mesh-files (files.h); "-zstd": there, compressed after the head. Each PART is a member: "text NAME
 *               TEXT", "file NAME PATH", "layer NAME DIR RECIPE HASH" or "manifest BLOBS REFS" (oci_index.h).
 *           changes DIR FILE [TARGET...]
 *               Writes the upper directory DIR of an overlay to FILE, as the archive of a layer. TARGET: see
 *               get_changes.
 *           list FILE
 *               Prints "TYPE OFFSET SIZE\0NAME\0LINK\0" for each member of an uncompressed archive. A sparse
 *               member has the TYPE 'S'; it is written to the file FILE LAYER_SPARSE, and OFFSET is its place there.
 * Errors:   a line on standard error, and exit status 1. An archive that could not be completed lacks the closing
 *           zeros.
 */
#pragma once

#define LAYER_SPARSE ".sparse"
#define LAYER_IMPLIED ".implied"

int layer_main(int argc, char **argv);
