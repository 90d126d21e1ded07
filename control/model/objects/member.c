/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/member.h"

#include "base/core/mem.h"
#include "base/core/sha256.h"

#define T md_member
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF(2, ID, "ServiceID", service, 0),
       SF(3, U64, "Slot", slot, 0),
       SF(4, ID, "NodeID", node, 0),
       SF_LIST(5, "Attachments", attachments, md_attachment, 0),
       SF(6, ID, "Holder", holder, 0));
#undef T

const char *md_member_id(const char *service, uint64_t slot, const char *node, char out[MESH_ID_LEN + 1])
{
	CLEAN_FREE char *key = xasprintf("%s/%llu/%s", service, (unsigned long long)slot, slot ? "" : node);
	char digest[72];

	sha256_text(key, strlen(key), digest);
	mesh_id_set(out, digest + strlen("sha256:"));
	return out;
}

const char *md_member_id_of(const struct md_task *t, char out[MESH_ID_LEN + 1])
{
	return md_member_id(t->service.s, t->slot, t->node.s, out);
}

const struct md_attachment *md_member_attachment(const struct md_member *m, const char *network)
{
	for (size_t i = 0; m && i < m->attachments.n; i++)
		if (streq(m->attachments.v[i].network.s, network) && m->attachments.v[i].addresses.n)
			return &m->attachments.v[i];
	return NULL;
}

bool md_member_has_address(const struct md_member *m, const struct md_attachment *at)
{
	const struct md_attachment *own = md_member_attachment(m, at->network.s);

	return own && at->addresses.n && streq(own->addresses.v[0], at->addresses.v[0]);
}
