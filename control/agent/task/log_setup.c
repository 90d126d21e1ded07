/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/log_setup.h"

#include <jansson.h>
#include <sys/utsname.h>

#include "base/os/log.h"
#include "control/agent/logs/folders.h"
#include "control/agent/logs/sender.h"
#include "control/agent/task/events.h"
#include "control/helpers/shim/shim.h"

/* A source with what it borrows. */
struct source {
	struct md_log_source s;
	struct str_map labels;
	struct str_list env;
	struct buf command;
	struct utsname machine;
};

/* config.json has the command and the variables as the process gets them. */
static void read_process(const struct atask *t, struct source *out)
{
	CLEAN_FREE char *path = xasprintf("%s/config.json", t->dir);
	json_t *config = json_load_file(path, 0, NULL), *process = json_object_get(config, "process"), *v;
	const struct md_container_spec *c = t->rec.task.spec.container;
	size_t i, own = c->init.set && c->init.v ? 2 : 0; /* docker-init and its "--" */
	json_array_foreach(json_object_get(process, "args"), i, v)
		if (i >= own && json_is_string(v))
			buf_printf(&out->command, "%s%s", i > own ? " " : "", json_string_value(v));
	json_array_foreach(json_object_get(process, "env"), i, v)
		if (json_is_string(v))
			strs_add(&out->env, json_string_value(v));
	json_decref(config);
}

static void source_init(struct source *out, const struct atask *t)
{
	const struct md_driver *d = t->rec.task.spec.log_driver;
	const char *image = t->rec.task.spec.container->image;
	*out = (struct source){ 0 };
	uname(&out->machine);
	atask_labels(t, &out->labels);
	if (d && (d->options.n || md_log_sends(md_log_kind_of(d))))
		read_process(t, out);
	out->s = (struct md_log_source){
		.id = t->rec.container_id,
		.name = t->name,
		.image = image ? image : "",
		.image_id = t->rec.image_id ? t->rec.image_id : "",
		.command = buf_str(&out->command),
		.hostname =
			t->rec.node_hostname && *t->rec.node_hostname ? t->rec.node_hostname : out->machine.nodename,
		.created_ns = t->rec.created_at,
		.labels = &out->labels,
		.env = &out->env,
	};
}

static void source_fini(struct source *s)
{
	smap_clear(&s->labels);
	strs_clear(&s->env);
	buf_fini(&s->command);
}

/* A pair of the shim's configuration. */
static void put_text(struct buf *conf, const char *key, const char *value)
{
	buf_put(conf, key, strlen(key) + 1);
	buf_put(conf, value, strlen(value) + 1);
}

static void put_number(struct buf *conf, const char *key, uint64_t value)
{
	CLEAN_FREE char *text = xasprintf("%llu", (unsigned long long)value);
	put_text(conf, key, text);
}

/* Earlier releases stored these options without a check, so a fault does not stop the task. */
static void put_attrs(struct buf *conf, const struct md_driver *d, const struct md_log_source *s)
{
	const char *template = d ? smap_get(&d->options, "tag") : NULL;
	struct mesh_err err = { 0 };
	CLEAN_SMAP struct str_map attrs = { 0 };
	CLEAN_BUF struct buf json = { 0 };
	CLEAN_FREE char *tag = NULL;
	int rc = md_log_attributes(d, s, &attrs, &err);
	if (!rc && template && *template)
		rc = md_log_tag(d, s, &tag, &err);
	if (tag && *tag)
		smap_set(&attrs, "tag", tag);
	message_put_object(&json, &attrs);
	if (json.len >= LOGW_ATTRS)
		rc = mesh_fail(&err, MESH_E_INVALID, "they have more than %d bytes", LOGW_ATTRS);
	else if (attrs.n)
		put_text(conf, "log_attrs", buf_str(&json));
	if (rc)
		log_warn("a log lacks attributes that its options ask for container=%s reason=\"%s\"", s->name,
		         err.msg);
}

int task_log_begin(struct atask *t, struct buf *conf, struct mesh_err *err)
{
	const struct md_driver *d = t->rec.task.spec.log_driver;
	enum md_log_kind kind = md_log_kind_of(d);
	CLEAN_FREE char *dir = log_folder_path(t->a, t->rec.container_id);
	CLEAN_FREE char *file = log_folder_file(t->a, t->rec.container_id, d);
	struct source source;
	int files;
	put_number(conf, "log", kind != MD_LOG_NONE);
	put_number(conf, "log_max", (uint64_t)md_log_limits(d, &files));
	put_number(conf, "log_files", (uint64_t)files);
	int rc = file ? fs_make_dirs(dir, 0710, err) : 0;
	if (rc || !file)
		return rc;
	put_text(conf, "log_json", file);
	source_init(&source, t);
	if (kind == MD_LOG_JSON_FILE) {
		put_attrs(conf, d, &source.s);
		rc = log_folder_describe(t->a, &source.s, file, err);
	} else {
		put_number(conf, "log_next", sender_next_number(file));
		rc = log_folder_send(t->a, d, &source.s, err);
	}
	source_fini(&source);
	return rc;
}

static void resume(struct atask *t)
{
	const struct md_driver *d = t->rec.task.spec.log_driver;
	struct mesh_err err = { 0 };
	struct source source;
	if (!md_log_sends(md_log_kind_of(d)) || !t->rec.spawned)
		return;
	CLEAN_FREE char *file = log_folder_file(t->a, t->rec.container_id, d);
	if (t->exit_seen && !sender_unsent(file))
		return;
	source_init(&source, t);
	if (log_folder_send(t->a, d, &source.s, &err))
		log_error("a log is not sent container=%s reason=\"%s\"", t->name, err.msg);
	if (t->exit_seen)
		log_folder_ended(t->a, t->rec.container_id);
	source_fini(&source);
}

/* Ended runs come first, so that they do not end the sender of their container's next run. */
void task_logs_resume(struct agent *a)
{
	for (int ended = 1; ended >= 0; ended--)
		MAP_FOREACH(&a->tasks, e)
			if (((struct atask *)e->value)->exit_seen == ended)
				resume(e->value);
}
