/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/driver.h"

#include <sys/utsname.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "dataplane/drivers/pins.h"
#include "dataplane/node/node.h"

static int mount_bpffs(struct node *node, struct mesh_err *err)
{
	char *at = NULL;
	int rc = fs_make_dirs(node->pin_dir, 0700, err);
	if (!rc)
		rc = pins_mount(node->pin_dir, &at, err);
	if (!rc) {
		free(node->pin_dir);
		node->pin_dir = at;
	}
	return rc;
}

int driver_choose(struct node *node, struct mesh_err *err)
{
	const char *want = node->config.driver;
	struct utsname u;
	struct mesh_err why = { 0 };
	struct driver_probed probed = { 0 };
	struct driver_choice choice = { 0 };

	uname(&u);
	probed.kernel = u.release;
	if (!want || strcmp(want, "nft") != 0)
		probed.code = ebpf_probe(&why);
	if (!probed.code && (!want || strcmp(want, "nft") != 0))
		probed.code = mount_bpffs(node, &why);
	probed.why = mesh_err_text(&why, probed.code);
	probed.cause = why.cause;
	int rc = driver_decide(want, &probed, &choice, err);
	if (rc)
		return rc;

	node->driver = choice.drv;
	node->driver_cause = choice.cause;
	memcpy(node->driver_text, choice.text, sizeof(node->driver_text));
	return 0;
}

/* The ebpf driver did not start: takes the other one, if the configuration allows that. */
static int choose_again(struct node *node, int code, struct mesh_err *err)
{
	struct mesh_err why = *err;
	struct utsname u;
	struct driver_probed probed = {
		.code = code, .tried = true, .why = mesh_err_text(&why, code), .kernel = u.release, .cause = why.cause
	};
	struct driver_choice choice = { 0 };

	uname(&u);
	int rc = driver_decide(node->config.driver, &probed, &choice, err);
	if (rc)
		return rc;

	log_warn("the ebpf driver does not start, the nft driver takes its place reason=\"%s\"", probed.why);
	node->driver->close(node);
	node->driver = choice.drv;
	node->driver_cause = choice.cause;
	memcpy(node->driver_text, choice.text, sizeof(node->driver_text));
	snprintf(node->driver_failure, sizeof(node->driver_failure), "%.160s", probed.why);
	*err = (struct mesh_err){ 0 };
	return 0;
}

int driver_open(struct node *node, struct mesh_err *err)
{
	struct mesh_err story = { 0 };
	int rc = node->config.cgroup ? fs_make_dirs(node->config.cgroup, 0700, err) : 0;
	if (rc)
		return rc;

	rc = node->driver->open(node, &story);
	if (rc && node->driver == &driver_ebpf) {
		rc = choose_again(node, rc, &story);
		rc = rc ? rc : node->driver->open(node, &story);
	}
	if (rc && err)
		*err = story;
	if (!rc)
		(node->driver == &driver_ebpf ? &driver_nft : &driver_ebpf)->purge(node);
	return rc;
}

void driver_destroy(struct node *node)
{
	CLEAN_FREE char *path = xasprintf("%s/bpf", node->config.run_dir);

	node->driver->destroy(node);
	int rc = pins_unmount(path);
	if (rc)
		log_warn("cannot unmount path=%s error=%s", path, mesh_code_text(rc));
	(void)rmdir(path); /* fails if somebody put something there */
}
