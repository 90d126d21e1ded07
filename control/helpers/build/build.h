/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    "mesh-build PROGRAM CACHE WORK NETWORK ARGUMENT..." runs buildah in a sandbox, because a Dockerfile can make
 *          buildah and its steps open any path that they see (docs/internals/images.md). Needs root.
 * Inside:  the folder WORK is BUILD_WORK, and buildah's store is below the folder CACHE. What the sandbox leaves in them
 *          is not to be trusted. No process outlasts buildah.
 * NETWORK: BUILD_HOST_NETWORK, "" for a loopback alone, the path of a network namespace, or BUILD_OWN_NETWORK and the
 *          subnets that are closed to it, between commas (network.h).
 * Ends:    with buildah's status. All output goes to standard error. SIGTERM to the process group reaches buildah.
 */
#pragma once

#define BUILD_PROGRAM "mesh-build"
#define BUILD_WORK "/work"
#define BUILD_HOST_NETWORK "host"
#define BUILD_OWN_NETWORK "own:"

int build_main(int argc, char **argv);
