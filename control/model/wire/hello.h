/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the first message of a session, in which a node describes itself. */
#pragma once

#include "control/model/objects/node.h"
#include "control/model/wire/wire.h"

struct wire_hello {
	struct md_node_description description;
	char *meshd_version;
	enum md_availability availability; /* requested at join; ignored later */
	bool echo;                         /* always true; a leader of 0.5.0 answers heartbeats only then */
	bool clone;                        /* this daemon was refused as a clone */
};
