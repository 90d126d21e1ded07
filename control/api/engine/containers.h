/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: this node's containers as JSON; shared by the container calls, exec and disk use. */
#pragma once

#include "control/agent/procfs.h"
#include "control/agent/task/view.h"
#include "control/agent/volume/volume_disk.h"
#include "control/api/engine/handlers.h"
#include "control/api/engine/standalone_networks.h"
#include "control/model/objects/task.h"

/*
 * Finds this node's container by the request's first argument. False: the request is answered, with 404 or by the
 * container's node (forward.c).
 */
bool req_container(struct req *r, struct agent_container *out);
/* "created", "running" or "exited". */
const char *container_state(const struct agent_container *c);
/* The image's name as the user gave it; "" when there is none. */
const char *container_image(const struct agent_container *c);
/* "Up 5 seconds (healthy)", "Exited (0) 9 minutes ago", "Created". Pure. */
void container_status(const struct agent_container *c, int64_t now_ns, char out[96]);
/* The short form of /containers/json. size_rw: bytes of the writable layer, -1 when not asked for. */
void view_container_summary(struct jw *w, struct api *a, const struct agent_container *c, int64_t now_ns,
                            int64_t size_rw, int minor);
/*
 * host_config.c: HostConfig as the user gave it. False: the container is a service's task, or was made by a release
 * that did not keep it.
 */
bool view_asked_host_config(struct jw *w, const struct agent_container *c, const char *runtime);
/* HostConfig of any other container. members: a JSON object with those that follow from its spec. */
void view_host_config(struct jw *w, const struct agent_container *c, const char *members);
/* As in the engine, the mounts of docker inspect have a tmpfs of --mount, and not those of --tmpfs and --shm-size. */
bool container_lists_tmpfs(const struct agent_container *c, const char *target);
/* "Mode" of a mount: the words behind its second colon in docker run -v. The caller frees. */
char *container_mount_mode(const struct agent_container *c, const struct agent_mount *m);
/* The command line: from the spec, else from the image. */
void container_argv(struct api *a, const struct agent_container *c, struct str_list *out);
/*
 * These write members into the open object: "Labels" (image may be NULL), "Networks", "Mounts", sizes, "IPAddress" and
 * the like.
 */
void view_container_labels(struct jw *w, const struct agent_container *c, const struct str_map *image);
/* "Config": its own and, where that says nothing, its image's (may be NULL). */
void view_container_config(struct jw *w, struct api *a, const struct agent_container *c, const struct image_config *im);
/* minor: the client's API version (struct req). */
void view_container_networks(struct jw *w, struct api *a, const struct agent_container *c, int minor);
/* "Ports" of a list: those that are published, and others that the image names. One that does not run has none. */
void view_container_ports(struct jw *w, const struct agent_container *c, const struct image *im);
/*
 * {"80/tcp":[{"HostIp":"0.0.0.0","HostPort":"8080"}]} for the ports published on this node. exposed ports that are not
 * published get null.
 */
void view_port_bindings(struct jw *w, const char *key, const struct md_endpoint_spec *e,
                        const struct str_list *exposed);
void view_container_mounts(struct jw *w, struct api *a, const struct agent_container *c);
void view_container_sizes(struct jw *w, struct api *a, const struct agent_container *c, int64_t rw);
/*
 * The container's place on its first network; NULL: it does not run or has none. Like the engine's, a task without networks
 * is on "bridge". The result may point into e.
 */
struct first_endpoint {
	struct network_name network;
	struct md_attachment local;
	char address[24], gateway[16], *addresses[1];
};
const struct md_attachment *first_endpoint(struct api *a, const struct agent_container *c, struct first_endpoint *e);
/* at: NULL when it has no addresses; c: what the user asked for, may be NULL. */
void view_addresses(struct jw *w, const struct network_name *network, const struct md_attachment *at,
                    const struct md_network_config *c);
/* The container's own labels and those named com.docker.swarm.*. */
void container_labels(const struct agent_container *c, struct str_map *out);

/* The parameters h and w of a request to resize. */
[[nodiscard]] int req_terminal_size(struct req *r, uint16_t *rows, uint16_t *cols, struct mesh_err *err);

/* exec.c: "ExecIDs", the commands that run in the container or are about to. */
void view_exec_ids(struct jw *w, struct api *a, const struct agent_container *c);

/* links.c: as list elements, "/CONTAINER/ALIAS" */
void view_link_names(struct jw *w, struct api *a, const struct agent_container *c);

/* volumes.c */
/* The same with UsageData. size: -1 when the volume's data is not on this disk. */
void view_volume_usage(struct jw *w, const struct agent_volume *v, int64_t size, int64_t users);

/* stats.c */
void view_stats(struct jw *w, const struct agent_container *c, const struct proc_stats *now,
                const struct proc_stats *before);
/* Is ref the id of a service's task? docker inspect asks for a container first, and needs a 404 to go on to tasks. */
bool api_means_task(const char *ref, const struct md_task *t, const char *container_id);
