/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/nodes/reboot.h"

const char *md_node_shutdown(const struct md_node *n)
{
	if (!n->description.leaving)
		return NULL;
	return n->status.state == MD_NODE_READY ? "is shutting down" : "has shut down";
}
