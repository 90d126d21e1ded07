/* SPDX-License-Identifier: GPL-2.0-or-later */
/* These routes list and thaw what this node's fence has frozen. Neither needs a manager. */
#include "control/agent/volume/fenced.h"
#include "control/features/volumes/api/handlers.h"
#include "control/helpers/shared/fence.h"

void api_mesh_node_frozen(struct req *r)
{
	CLEAN_STRS struct str_list volumes = { 0 };
	struct jw w = jw_begin('{');
	if (api_agent(r->api))
		fenced_volumes(api_agent(r->api), &volumes);

	jw_kstrs(&w, "Volumes", &volumes);
	jw_kstr(&w, "Check", FENCE_THAW_CHECK);
	req_reply_close(r, 200, &w);
}

void api_mesh_node_thaw(struct req *r)
{
	struct mesh_err err = { 0 };
	if (!api_agent(r->api))
		req_error(r, 501, "this node has no volumes");
	else if (fenced_thaw(api_agent(r->api), &err))
		req_fail(r, err.code, &err);
	else
		req_reply_no_content(r);
}
