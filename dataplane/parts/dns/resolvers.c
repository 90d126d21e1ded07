/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which upstream resolvers a task's questions go to. */
#include <fcntl.h>
#include <sys/stat.h>

#include "base/core/mem.h"
#include "dataplane/parts/dns/server_int.h"

#define CONF_CHECK_NS (1 * NS_PER_SEC)

static void read_conf(struct dns_server *s, int64_t now)
{
	if (s->conf_checked && now - s->conf_checked < CONF_CHECK_NS)
		return;
	s->conf_checked = now;
	struct stat st;
	if (stat(s->resolv_conf, &st) < 0) {
		s->host.n = 0;
		s->conf_mtime = (struct timespec){ 0 };
		return;
	}
	if (st.st_mtim.tv_sec == s->conf_mtime.tv_sec && st.st_mtim.tv_nsec == s->conf_mtime.tv_nsec)
		return;
	char text[8192];
	CLEAN_CLOSE int fd = open(s->resolv_conf, O_RDONLY | O_CLOEXEC);
	ssize_t n = fd < 0 ? -1 : read(fd, text, sizeof(text) - 1);
	if (n < 0)
		return;
	text[n] = '\0';
	dns_resolv_conf_parse(text, &s->host);
	s->conf_mtime = st.st_mtim;
}

const struct dns_upstreams *dns_upstreams_of(struct dns_server *s, const struct task *t, int64_t now)
{
	if (t->own.n)
		return &t->own;
	read_conf(s, now);
	return &s->host;
}

uint64_t dns_cache_scope(const struct dns_upstreams *u)
{
	uint64_t h = 0;
	for (size_t i = 0; i < u->n; i++)
		h = h * 31 + hash64(u->v[i].ip.b, 16) + u->v[i].port;
	return h;
}
