/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/trial.h"

#include "cli/adopt/objects.h"

/* The secrets have not been read yet, so each has one byte. */
static void try_objects(struct adoption *a, struct host *h)
{
	struct mesh_err why;

	a->secrets = json_object();
	EACH(s, jo(a->plan, "Secrets"))
		json_object_set_new(a->secrets, js(s, "ID"), json_string("eA=="));
	if (objects_create_local(h, host_api(h, TRIAL), &why) || objects_create(a, host_api(h, TRIAL), &why))
		plan_error(a->plan, "meshd would refuse: %s", why.msg);
	json_decref(TAKE(a->secrets));
}

/* Only a manager can say whether it takes a spec. This one is drained, so it runs nothing. */
int trial_run(struct adoption *a, struct mesh_err *err)
{
	struct host *h = a->hosts.data[0];
	JSON_CLEAN init = host_node_request(h);
	struct mesh_err second;
	int rc = host_lock(h, err);

	if (rc)
		return mesh_wrap(err, rc, "%s", host_name(h));
	machine_say(host_machine(h), "trying the specs");
	jdel(init, "DataPathAddr"); /* the trial has only the advertised address */
	jset(init, "ListenAddr", json_string("0.0.0.0:2377"));
	jset(init, "Availability", json_string("drain"));
	rc = host_do(h, "start_trial", js(init, "AdvertiseAddr"), err);
	rc = rc ?: api_post(host_api(h, TRIAL), init, NULL, err, "/swarm/init");
	if (!rc)
		try_objects(a, h);
	a->tried = true;

	host_disconnect(h, TRIAL);
	int stopped = host_do(h, "stop_trial", NULL, rc ? &second : err);
	return rc ?: stopped;
}
