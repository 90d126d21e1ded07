/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Names the copies of a service's volumes that have writes which it does not see. */
#include "control/model/volumes.h"
#include "control/why/inquiry.h"

static void tell_diverged(struct inquiry *q, const struct md_volume *v, const struct md_volume_copy *c)
{
	const char *host = why_quote(q, c->hostname);
	struct why_finding *f =
		why_add(q, DOCTOR_WARNING, "volume",
	                "the copy of volume %s on %s is diverged: it may have writes that the service does not see",
	                v->name, c->hostname);
	why_mend(f, "save what you need of it, and remove it");
	why_command(f, "meshctl volume backup --node %s %s FILE", host, v->name);
	why_command(f, "meshctl volume rm --node %s %s", host, v->name);
}

static void tell_ahead(struct inquiry *q, const struct md_volume *v, const struct md_volume_copy *c)
{
	struct why_finding *f = why_add(q, DOCTOR_ERROR, "volume",
	                                "the standby of volume %s on %s has later files than the copy in use, whose "
	                                "disk was set back or emptied",
	                                v->name, c->hostname);
	why_mend(f, "save the standby. Then scale the service to 0, and choose a copy");
	why_command(f, "meshctl volume backup --node %s %s FILE", why_quote(q, c->hostname), v->name);
	why_command(f, "meshctl volume use %s NODE", v->name);
}

void why_assess_volumes(struct inquiry *q)
{
	STORE_EACH(q->s, STORE_VOLUME, struct md_volume, v) {
		if (!md_volume_copy_of(v, q->service->spec.name))
			continue;
		LIST_EACH(&v->copies, const struct md_volume_copy, c)
			if (md_volume_copy_diverged(c))
				tell_diverged(q, v, c);

		const struct md_volume_copy *ahead = md_volume_refusing(v);
		if (ahead)
			tell_ahead(q, v, ahead);
	}
}
