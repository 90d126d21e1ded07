/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/driver/key.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "cli/core/program.h"

int key_file_open(const struct buf *text, char path[64], struct mesh_err *err)
{
	int fd = program_input(text, err);

	if (fd >= 0)
		(void)fchmod(fd, 0600); /* ssh refuses the key otherwise */
	snprintf(path, 64, "/proc/%d/fd/%d", (int)getpid(), fd);
	return fd;
}

int key_make(struct buf *private, struct mesh_err *err)
{
	char dir[] = "/tmp/mesh-key-XXXXXX";

	if (!mkdtemp(dir))
		return mesh_fail(err, -errno, "cannot create a directory in /tmp");
	CLEAN_FREE char *file = xasprintf("%s/key", dir);
	const char *argv[] = { "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "mesh", "-f", file, NULL };
	int rc = program_run(argv, &(struct buf){ 0 }, false, private, err);
	if (!rc)
		rc = fs_read(file, KEY_MAX_BYTES, private, err);
	fs_remove_tree(dir);
	return rc > 0 ? mesh_fail(err, MESH_E_RUNTIME, "ssh-keygen cannot write %s", file) : rc;
}

int key_public(const struct buf *private, struct buf *out, struct mesh_err *err)
{
	char path[64];
	CLEAN_CLOSE int fd = key_file_open(private, path, err);
	const char *argv[] = { "ssh-keygen", "-y", "-P", "", "-f", path, NULL };
	int rc = fd < 0 ? fd : program_run(argv, &(struct buf){ 0 }, true, out, err);

	out->len = strcspn(buf_str(out), "\n");
	return rc > 0 ? mesh_fail(err, MESH_E_INVALID, "it is no private key of ssh, or has a passphrase") : rc;
}
