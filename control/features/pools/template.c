/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/pools/template.h"

#include "control/manager/store/store.h"
#include "control/model/objects/node.h"

struct md_node_description *template_learn(const struct md_node_description *d)
{
	const struct md_node_description common = { .platform = d->platform,
		                                    .resources = d->resources,
		                                    .engine = d->engine,
		                                    .data_plane = d->data_plane,
		                                    .wireguard = d->wireguard,
		                                    .links = d->links };
	return sch_dup(&md_node_description_schema, &common);
}

struct md_node_description *template_guess(const struct md_node_description *size)
{
	struct md_node_description *d = template_learn(size);
	str_set(&d->platform.os, "linux");
	str_set(&d->data_plane, "ebpf");
	bytes_set(&d->wireguard, "", 1);
	return d;
}

void template_label(const struct md_pool *p, struct str_map *labels)
{
	smap_set_all(labels, &p->spec.labels);
	smap_set(labels, MD_LABEL_POOL, p->spec.name);
	smap_set(labels, MD_LABEL_MACHINE "driver", p->spec.driver);
	smap_set(labels, MD_LABEL_MACHINE "tag", p->tag);
}

struct md_node *template_node(const struct md_pool *p, const char *id)
{
	struct md_node *n = sch_new(&md_node_schema);
	mesh_id_set(n->meta.id, id);
	n->status.state = MD_NODE_READY;
	sch_copy(&md_node_description_schema, &n->description, p->template);
	n->description.level = store_level_known;
	template_label(p, &n->spec.labels);
	return n;
}
