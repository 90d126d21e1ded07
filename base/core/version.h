/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the version of this build. Only version.c is compiled with it, so a commit recompiles one file. */
#pragma once

/* "0.2.0+20260301120000.g1a2b3c4": release, time of the source, commit. strverscmp() puts later builds last. */
extern const char mesh_version[];
/* "1a2b3c4"; empty in a build from a tree without git. */
extern const char mesh_commit[];
