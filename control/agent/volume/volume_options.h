/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the options type, device and o of the volume driver "local", as docker defines them. device alone or o=bind: a
 *       directory of this node. Otherwise a file system that is mounted at the volume's directory.
 * Pure: no file system access.
 */
#pragma once

#include "base/core/schema.h"

enum volume_kind {
	VOLUME_PLAIN,   /* data in its own directory */
	VOLUME_BIND,    /* data in the directory that device names */
	VOLUME_MOUNTED, /* data on the file system that device names */
};
/* MESH_E_INVALID: an unknown option, or no device. */
[[nodiscard]] int volume_options_check(const struct str_map *options, struct mesh_err *err);
enum volume_kind volume_kind_of(const struct str_map *options);
/* Does the option o have this word, "ro"? */
bool volume_has_flag(const struct str_map *options, const char *flag);
/* Is its data lost when it is unmounted? */
bool volume_is_tmpfs(const struct str_map *options);
bool volume_options_same(const struct str_map *a, const struct str_map *b);
/* The server's host name, if it must be resolved before the mount. False: there is none. */
bool volume_server(const struct str_map *options, char name[256]);
/* The volume's line of an fstab(5), with address in place of the server's name ("": no server). Caller frees. */
char *volume_fstab(const struct str_map *options, const char *target, const char *address);
