/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: sends a request about a volume to the node that has it, and holds its answer until the managers know the result. */
#pragma once

#include "control/api/engine/handlers.h"

/* The node is that of ?node=, or that of the copy in use. False: the request was answered, or passed on. */
bool volume_is_for_this_node(struct req *r);
/*
 * Answers when the managers know this node's volumes, so that the next command finds them. Without a manager it answers
 * after some seconds, with the header X-Mesh-Warning. Takes w; NULL: the answer has no body.
 */
void volume_reply_when_known(struct req *r, int status, struct jw *w);
