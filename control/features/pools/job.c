/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/pools/job.h"

#include "control/manager/store/secret_text.h"
#include "control/model/json.h"
#include "control/model/objects/node.h"

const char *const pool_verb_names[POOL_VERB_MAX] = { "list", "create", "join", "remove", "clean", "survey" };

#define T pool_result
SCHEMA(SF(1, STR, "Error", error, 0),
       SF(2, BOOL, "Refused", refused, 0),
       SF_LIST(3, "Machines", machines, md_instance, 0),
       SF_PTR(4, "Template", template, md_node_description, 0),
       SF(5, MAP, "Options", options, 0),
       SF(6, ID, "NodeID", node, 0),
       SF_OBJ(7, "disk", disk, wire_volumes, SCH_INTERNAL));
#undef T

int pool_job_input(const struct store *s, const struct pool_job *job, struct buf *out, struct mesh_err *err)
{
	const struct md_pool *p = store_get(s, STORE_POOL, job->pool);
	char *credentials;
	int rc = secret_text(s, p->spec.credentials, &credentials, err);
	struct jw w = jw_begin('{');
	md_json_members(&w, &md_pool_spec_schema, &p->spec, 0, md_pool_spec_schema.n);
	jw_kstr(&w, "Verb", pool_verb_names[job->verb]);
	jw_kstr(&w, "Tag", p->tag);
	jw_kbool(&w, "Describe", !p->template);
	jw_key(&w, "Machine");
	md_json_write(&w, &md_instance_schema, &job->machine);
	jw_kstr(&w, "PrivateKey", job->verb == POOL_JOIN ? p->spec.private_key : NULL);
	jw_kstr(&w, "Credentials", job->verb == POOL_JOIN ? NULL : credentials);
	jw_close(&w, '}');
	free_secret(credentials);
	*out = w.b;
	return rc;
}

static bool is_whole(enum pool_verb verb, const struct pool_result *r)
{
	LIST_EACH(&r->machines, const struct md_instance, m)
		if (streq(m->id, "") || streq(m->name, ""))
			return false;
	return verb == POOL_CREATE ? r->machines.n == 1 : verb != POOL_JOIN || !ID_EMPTY(r->node);
}

void pool_job_output(enum pool_verb verb, const void *p, size_t n, struct pool_result *out)
{
	if (!md_json_decode(&pool_result_schema, out, p, n, NULL, NULL) && (out->error || is_whole(verb, out)))
		return;
	sch_clear(&pool_result_schema, out);
	out->error = xasprintf("the answer to '%s' is incomplete", pool_verb_names[verb]);
}
