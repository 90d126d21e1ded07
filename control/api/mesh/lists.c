/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Short lists of the whole cluster, for clients that ask often: its tasks, and the images of its nodes. */
#include "control/api/mesh/handlers.h"
#include "control/model/objects/task.h"

static void write_addresses(struct jw *w, const struct md_task *t)
{
	jw_kopen(w, "Addresses", '[');
	for (size_t i = 0; i < t->attachments.n; i++)
		for (size_t k = 0; k < t->attachments.v[i].addresses.n; k++)
			jw_str(w, t->attachments.v[i].addresses.v[k]);
	jw_close(w, ']');
}

void api_mesh_task_list(struct req *r)
{
	struct jw w = jw_begin('[');
	STORE_EACH(r->store, STORE_TASK, struct md_task, t) {
		if (ID_EMPTY(t->service) || md_task_ended(t))
			continue;
		jw_open(&w, '{');
		jw_kstr(&w, "ID", t->meta.id);
		jw_kstr(&w, "ServiceID", t->service.s);
		jw_kstr(&w, "NodeID", t->node.s);
		jw_kint(&w, "Slot", (int64_t)t->slot);
		jw_kstr(&w, "State", md_task_state_names.names[t->status.state]);
		jw_kstr(&w, "DesiredState", md_task_state_names.names[t->desired_state]);
		jw_kstr(&w, "ContainerID", t->status.container ? t->status.container->container_id : NULL);
		write_addresses(&w, t);
		jw_close(&w, '}');
	}
	req_reply_close(r, 200, &w);
}

void api_images_tell(struct images *im, struct jw *w)
{
	const struct image *const *all = NULL;
	size_t n = im ? images_list(im, &all) : 0;
	jw_open(w, '[');
	for (size_t i = 0; i < n; i++) {
		jw_open(w, '{');
		jw_kstr(w, "ID", all[i]->id);
		jw_kstrs(w, "Names", &all[i]->tags);
		jw_kint(w, "Size", all[i]->size_bytes);
		jw_close(w, '}');
	}
	jw_close(w, ']');
}

static void write_images(struct jw *w, const struct store *s, const struct map *records, const struct map *errors)
{
	api_collect_write(w, s, records, errors, "Images");
}

void api_mesh_images_of_nodes(struct req *r)
{
	const struct str_list none = { 0 };
	api_collect(r, "images", &none, write_images);
}
