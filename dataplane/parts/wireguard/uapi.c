/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/wireguard/uapi.h"

#include <errno.h>
#include <nettle/base16.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "base/core/buf.h"
#include "base/core/mem.h"
#include "base/net/underlay.h"
#include "base/os/io.h"

#define ANSWER_MAX (8 << 20) /* a peer takes 400 bytes */
#define READ_BYTES 16384
#define LINE_BYTES 128
#define KEY_TEXT (2 * WG_KEY + 1)
#define ERRNO_MAX 4095
#define SECONDS_MAX (INT64_MAX / NS_PER_SEC - 1)

/* ---- answers -------------------------------------------------------------------------------------- */

static bool parse_key(const char *text, uint8_t out[WG_KEY])
{
	struct base16_decode_ctx hex;
	size_t n = WG_KEY;

	base16_decode_init(&hex);
	return strlen(text) == 2 * WG_KEY && base16_decode_update(&hex, &n, out, 2 * WG_KEY, text) && n == WG_KEY;
}

/* Returns -1 unless the text is a number from 0 to max. */
static int64_t parse_number(const char *text, int64_t max)
{
	char *end;
	long long n = strtoll(text, &end, 10);
	return end == text || *end || n < 0 || n > max ? -1 : n;
}

static bool parse_port(const char *text, uint16_t *out)
{
	int64_t port = parse_number(text, UINT16_MAX);
	*out = (uint16_t)port;
	return port >= 0;
}

/* "192.0.2.1:4790" or "[2001:db8::1]:4790". */
static bool decode_endpoint(char *text, struct wg_peer *p, struct wg_device *out)
{
	char *colon = strrchr(text, ':');
	if (!colon || !parse_port(colon + 1, &p->port))
		return false;
	*colon = '\0';
	if (*text != '[')
		return !ip_addr_parse(text, &p->heard_at, NULL);

	text[strcspn(text, "%]")] = '\0';
	if (ip_addr_parse(text + 1, &out->endpoint6, NULL))
		return false;
	p->heard_at = out->endpoint6;
	return true;
}

static bool decode_bytes(const char *text, uint64_t *out)
{
	int64_t n = parse_number(text, INT64_MAX);
	*out = n < 0 ? 0 : (uint64_t)n;
	return n >= 0;
}

static bool decode_allowed(const char *text, struct wg_device *out)
{
	struct ip_addr ip;
	unsigned prefix;
	if (ip_addr_parse(text, &ip, &prefix))
		return false;
	if (ip_addr_is_v4(&ip))
		wg_device_allow(out, ip.b + 12);
	return true;
}

static bool decode_peer_line(const char *name, char *value, struct wg_device *out)
{
	struct wg_peer *p = &out->peers.data[out->peers.len - 1];

	if (streq(name, "endpoint"))
		return decode_endpoint(value, p, out);
	if (streq(name, "allowed_ip"))
		return decode_allowed(value, out);
	if (streq(name, "rx_bytes"))
		return decode_bytes(value, &p->received);
	if (streq(name, "tx_bytes"))
		return decode_bytes(value, &p->sent);
	if (streq(name, "last_handshake_time_sec")) {
		int64_t seconds = parse_number(value, SECONDS_MAX);
		p->agreed = seconds < 0 ? 0 : seconds * NS_PER_SEC;
		return seconds >= 0;
	}
	if (streq(name, "last_handshake_time_nsec")) {
		int64_t ns = parse_number(value, NS_PER_SEC - 1);
		if (ns >= 0)
			p->agreed = p->agreed / NS_PER_SEC * NS_PER_SEC + ns;
		return ns >= 0;
	}
	return true;
}

/* Lines with other names are passed over. */
static bool decode_line(const char *name, char *value, struct wg_device *out, uint8_t private_key[WG_KEY])
{
	uint8_t key[WG_KEY];

	if (streq(name, "public_key"))
		return parse_key(value, key) && wg_device_add_peer(out, key);
	if (out->peers.len)
		return decode_peer_line(name, value, out);
	if (streq(name, "listen_port"))
		return parse_port(value, &out->port);
	if (streq(name, "private_key"))
		return parse_key(value, private_key);
	return true;
}

/* wireguard-go writes the number with a minus sign, and the protocol's description without one. */
static int decode_errno(const char *value)
{
	int64_t number = parse_number(value + (*value == '-'), ERRNO_MAX);
	return number < 0 ? -EPROTO : -(int)number;
}

static int decode_lines(const char *text, size_t n, char line[LINE_BYTES], struct wg_device *out,
                        uint8_t private_key[WG_KEY])
{
	for (const char *end; n && (end = memchr(text, '\n', n)); text = end + 1) {
		size_t length = (size_t)(end - text);
		if (length >= LINE_BYTES)
			return -EPROTO;
		memcpy(line, text, length);
		line[length] = '\0';
		n -= length + 1;

		char *value = strchr(line, '=');
		if (!value)
			return -EPROTO;
		*value++ = '\0';
		if (streq(line, "errno"))
			return decode_errno(value);
		if (!decode_line(line, value, out, private_key))
			return -EPROTO;
	}
	return -EPROTO;
}

int uapi_decode(const char *text, size_t n, struct wg_device *out, uint8_t private_key[WG_KEY])
{
	static const uint8_t no_key[WG_KEY];
	uint8_t key[WG_KEY] = { 0 };
	char line[LINE_BYTES];

	int rc = decode_lines(text, n, line, out, key);
	if (!rc && memcmp(key, no_key, WG_KEY) != 0) {
		memcpy(private_key, key, WG_KEY);
		wg_key_public(key, out->key);
	}
	mesh_wipe(key, sizeof(key));
	mesh_wipe(line, sizeof(line));
	return rc;
}

/* ---- the connection ------------------------------------------------------------------------------- */

/* Returns the connection, or -errno. A request fits into the buffer of a new socket. */
static int send_request(const char *path, const char *request)
{
	struct sockaddr_un to = { .sun_family = AF_UNIX };
	if (snprintf(to.sun_path, sizeof(to.sun_path), "%s", path) >= (int)sizeof(to.sun_path))
		return -ENAMETOOLONG;

	CLEAN_CLOSE int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof(to)) ||
	    send(fd, request, strlen(request), MSG_NOSIGNAL) < 0)
		return -errno;
	return TAKE_FD(fd);
}

/* An answer ends with an empty line. */
static int receive_answer(int fd, int timeout_ms, struct buf *out)
{
	int64_t deadline = clock_mono_ns() + timeout_ms * NS_PER_MS;

	while (out->len < 2 || memcmp(out->data + out->len - 2, "\n\n", 2) != 0) {
		int left_ms = (int)((deadline - clock_mono_ns()) / NS_PER_MS);
		if (out->len > ANSWER_MAX)
			return -EPROTO;
		if (left_ms <= 0 || !TEMP_FAILURE_RETRY(poll(&(struct pollfd){ fd, POLLIN }, 1, left_ms)))
			return -ETIMEDOUT;

		ssize_t n = read(fd, buf_reserve(out, READ_BYTES), READ_BYTES);
		if (n <= 0)
			return n ? -errno : -ECONNRESET;
		out->len += (size_t)n;
	}
	return 0;
}

static int ask(const struct uapi *u, const char *request, struct wg_device *out, uint8_t *private_key)
{
	struct buf answer = { 0 };
	uint8_t unwanted[WG_KEY];
	CLEAN_CLOSE int fd = send_request(u->path, request);
	if (fd < 0)
		return fd;

	int rc = receive_answer(fd, u->timeout_ms, &answer);
	if (!rc)
		rc = uapi_decode((const char *)answer.data, answer.len, out, private_key ?: unwanted);
	mesh_wipe(unwanted, sizeof(unwanted));
	buf_fini_secret(&answer);
	return rc;
}

/* ---- requests ------------------------------------------------------------------------------------- */

int uapi_read(const struct uapi *u, struct wg_device *out, uint8_t *private_key)
{
	return ask(u, "get=1\n\n", out, private_key);
}

MESH_PRINTF(2, 3) static int set(const struct uapi *u, const char *fmt, ...)
{
	struct wg_device unwanted = { 0 };
	char *lines = FORMATTED(fmt), *request = xasprintf("set=1\n%s\n", lines);

	int rc = ask(u, request, &unwanted, NULL);
	vec_fini(&unwanted.peers);
	free_secret(lines);
	free_secret(request);
	return rc;
}

int uapi_set_key(const struct uapi *u, const uint8_t private_key[WG_KEY])
{
	char key[KEY_TEXT];
	int rc = set(u, "private_key=%s\n", hex_format(private_key, WG_KEY, key));
	mesh_wipe(key, sizeof(key));
	return rc;
}

int uapi_set_port(const struct uapi *u, uint16_t port)
{
	return set(u, "listen_port=%u\n", port);
}

static void put_allowed(struct buf *lines, const struct ip_addr *ip)
{
	char text[IP_ADDR_TEXT_MAX];
	buf_printf(lines, "allowed_ip=%s/%d\n", ip_addr_format(ip, text), ip_addr_is_v4(ip) ? 32 : 128);
}

int uapi_set_peer(const struct uapi *u, const struct wg_peer *p)
{
	char key[KEY_TEXT], addr[IP_ADDR_TEXT_MAX];
	struct ip_addr name = underlay_name(&p->addr);
	CLEAN_BUF struct buf lines = { 0 };

	buf_printf(&lines, "public_key=%s\n", hex_format(p->key, WG_KEY, key));
	if (p->port)
		buf_printf(&lines, ip_addr_is_v4(&p->addr) ? "endpoint=%s:%u\n" : "endpoint=[%s]:%u\n",
		           ip_addr_format(&p->addr, addr), p->port);
	buf_puts(&lines, "replace_allowed_ips=true\n");
	if (!p->allowed)
		put_allowed(&lines, &name);
	for (size_t i = 0; p->allowed && i < p->allowed->len; i++)
		put_allowed(&lines, &p->allowed->data[i]);
	return set(u, "%s", buf_str(&lines));
}

int uapi_del_peer(const struct uapi *u, const struct wg_peer *p)
{
	char key[KEY_TEXT];
	return set(u, "public_key=%s\nremove=true\n", hex_format(p->key, WG_KEY, key));
}

/* The process sends an empty packet at the end of the lines that give a peer an interval for them. */
int uapi_call_peer(const struct uapi *u, const struct wg_peer *p)
{
	char key[KEY_TEXT];
	hex_format(p->key, WG_KEY, key);
	return set(u,
	           "public_key=%s\nupdate_only=true\npersistent_keepalive_interval=1\n"
	           "public_key=%s\nupdate_only=true\npersistent_keepalive_interval=0\n",
	           key, key);
}
