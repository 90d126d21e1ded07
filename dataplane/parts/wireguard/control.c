/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/wireguard/control.h"

#include <errno.h>

#include "dataplane/probe/probe.h"

#define PEEK_MS 1000

static const uint8_t no_key[WG_KEY];

/* ---- opening -------------------------------------------------------------------------------------- */

static int need_program(struct mesh_err *err)
{
	CLEAN_FREE char *program = wg_process_program();
	if (program)
		return 0;
	return mesh_fail(err, MESH_E_NOT_FOUND, "this kernel has no WireGuard: apt install wireguard-go");
}

static int add_device(struct wg_control *c, struct kern *k, const char *name, const struct wg_control *like,
                      struct mesh_err *err)
{
	int rc = like && like->process ? MESH_E_UNSUPPORTED : wg_open(&c->kernel, NULL);
	if (!rc)
		rc = kern_wireguard_add(k, name);
	if (rc != MESH_E_UNSUPPORTED)
		return rc ? mesh_fail(err, rc, "WireGuard device %s", name) : 0;

	rc = need_program(err);
	if (rc)
		return rc;
	rc = wg_process_add_device(name);
	return rc ? mesh_fail(err, rc, "this kernel has no WireGuard, and wireguard-go needs /dev/net/tun") : 0;
}

static int open_kernel(struct wg_control *c, const char *name)
{
	struct wg_device now = { 0 };
	int rc = c->kernel ? 0 : wg_open(&c->kernel, NULL);
	if (!rc)
		rc = wg_merge_nothing(name);
	if (!rc)
		rc = wg_control_read(c, &now);
	vec_fini(&now.peers);
	if (rc)
		return rc;
	return memcmp(now.key, no_key, WG_KEY) == 0 || now.port != c->port ? wg_control_renew_key(c) : 0;
}

/* is_new: the device was just made, so a process that still runs has served an earlier one. */
static int open_process(struct wg_control *c, const struct node *node, struct kern *k, const char *name, bool is_new,
                        struct mesh_err *err)
{
	c->process = wg_process_new(node, name, c->port);
	if (c->process->pid && !is_new)
		return 0;

	wg_process_stop(c->process);
	int rc = need_program(err);
	if (rc)
		return rc;
	rc = wg_process_add_device(name);
	if (!rc)
		rc = kern_note_set(k, c->ifindex, ""); /* The note was about the key that is gone. */
	if (!rc)
		rc = wg_control_renew_key(c);
	return rc ? mesh_fail(err, rc, "configuring the tun device %s", name) : 0;
}

int wg_control_open(struct wg_control *c, const struct node *node, struct kern *k, const char *name, uint16_t port,
                    const struct wg_control *like, struct mesh_err *err)
{
	struct kern_link link;
	int rc = kern_link_get(k, name, &link);
	bool is_new = rc == -ENODEV;
	if (is_new) {
		rc = add_device(c, k, name, like, err);
		if (rc)
			return rc;
		rc = kern_link_get(k, name, &link);
	}
	if (rc)
		return mesh_fail(err, rc, "WireGuard device %s", name);

	bool is_tun = streq(link.kind, "tun");
	if (!is_tun && !streq(link.kind, "wireguard"))
		return mesh_fail(err, MESH_E_CONFLICT, "link %s exists and is no WireGuard device", name);
	c->ifindex = link.ifindex;
	c->port = port;
	if (is_tun)
		return open_process(c, node, k, name, is_new, err);
	rc = open_kernel(c, name);
	return rc ? mesh_fail(err, rc, "configuring the WireGuard device %s", name) : 0;
}

int wg_control_peek(struct wg_control *c, const char *run_dir, const char *name)
{
	CLEAN_FREE char *socket = wg_process_socket(run_dir, name);

	c->ifindex = (int)if_nametoindex(name);
	if (!c->ifindex)
		return -ENODEV;
	if (access(socket, F_OK))
		return wg_open(&c->kernel, NULL);
	c->peeked = (struct uapi){ TAKE(socket), PEEK_MS };
	return 0;
}

void wg_control_close(struct wg_control *c)
{
	nfnl_close(c->kernel);
	wg_process_free(c->process);
	free(c->peeked.path);
	*c = (struct wg_control){ 0 };
}

void wg_control_stop(struct wg_control *c)
{
	if (c->process)
		wg_process_stop(c->process);
}

/* ---- keys and peers ------------------------------------------------------------------------------- */

static const struct uapi *uapi_of(const struct wg_control *c)
{
	return c->process ? &c->process->uapi : &c->peeked;
}

/* Returns rc. A process that hangs or breaks the protocol is replaced. */
static int judge(struct wg_control *c, int rc)
{
	if (!c->process || !c->process->pid)
		return rc;
	if (rc == -ETIMEDOUT)
		wg_process_lose(c->process, "it did not answer for 5 seconds");
	else if (rc == -EPROTO)
		wg_process_lose(c->process, "it sent a malformed message");
	return rc;
}

int wg_control_up(struct wg_control *c, struct kern *k)
{
	/* Of all packets only probes are held to the device's MTU. */
	int rc = kern_link_up(k, c->ifindex, PROBE_SIZE_MAX);
	struct wg_process *p = c->process;
	if (rc || !p || p->pid)
		return rc;
	/* wg_control_repair starts the successor of a lost process, which needs the peers too. */
	if (p->start_at)
		return p->failure ?: -EAGAIN;
	return wg_process_start(p);
}

int wg_control_read(struct wg_control *c, struct wg_device *out)
{
	if (c->kernel)
		return wg_read(c->kernel, c->ifindex, out);
	if (!c->process || c->process->pid)
		return judge(c, uapi_read(uapi_of(c), out, NULL));

	wg_key_public(c->process->private_key, out->key);
	out->port = c->port;
	return 0;
}

/* wireguard-go can deadlock if its key changes during a handshake. So wg_control_repair starts another process. */
int wg_control_set_key(struct wg_control *c, const uint8_t private_key[WG_KEY])
{
	if (c->kernel)
		return wg_set_key(c->kernel, c->ifindex, private_key, c->port);
	if (!c->process)
		return -EBADF; /* The device is only peeked at. */

	memcpy(c->process->private_key, private_key, WG_KEY);
	if (c->process->pid) {
		wg_process_stop(c->process);
		c->process->start_at = clock_mono_ns();
	}
	return 0;
}

int wg_control_renew_key(struct wg_control *c)
{
	uint8_t key[WG_KEY];
	int rc = wg_key_new(key);

	if (!rc)
		rc = wg_control_set_key(c, key);
	mesh_wipe(key, sizeof(key));
	return rc;
}

int wg_control_set_peer(struct wg_control *c, const struct wg_peer *p)
{
	return c->kernel ? wg_set_peer(c->kernel, c->ifindex, p) : judge(c, uapi_set_peer(uapi_of(c), p));
}

int wg_control_del_peer(struct wg_control *c, const struct wg_peer *p)
{
	return c->kernel ? wg_del_peer(c->kernel, c->ifindex, p) : judge(c, uapi_del_peer(uapi_of(c), p));
}

int wg_control_call_peer(struct wg_control *c, const struct wg_peer *p)
{
	return c->kernel ? wg_call_peer(c->kernel, c->ifindex, p) : judge(c, uapi_call_peer(uapi_of(c), p));
}

/* ---- repair --------------------------------------------------------------------------------------- */

int64_t wg_control_due(const struct wg_control *c)
{
	return c->process ? c->process->start_at : 0;
}

/* The peers still have sessions with the last process. Without a call they would use them for 15 more seconds. */
static int restore_peers(const struct uapi *u, const struct wg_peers *peers)
{
	int rc = 0;
	for (size_t i = 0; i < peers->len && !rc; i++) {
		rc = uapi_set_peer(u, &peers->data[i]);
		if (!rc)
			rc = uapi_call_peer(u, &peers->data[i]);
	}
	return rc;
}

void wg_control_repair(struct wg_control *c, const struct wg_peers *peers)
{
	struct wg_process *p = c->process;
	if (p && wg_process_has_ended(p))
		wg_process_lose(p, NULL);
	if (!p || !p->start_at || clock_mono_ns() < p->start_at || wg_process_start(p))
		return;

	int rc = restore_peers(&p->uapi, peers);
	if (rc)
		wg_process_lose(p, mesh_code_text(rc));
}
