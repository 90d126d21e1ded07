/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/child_link.h"

#include <errno.h>
#include <glob.h>
#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <pthread.h>
#include <sys/utsname.h>

#include "base/core/mem.h"

struct request {
	alignas(struct nlmsghdr) char buf[512];
	struct nlmsghdr *h;
	struct nlattr *info, *data;
};

/* parent 0: none. */
static void begin(struct request *q, int parent)
{
	*q = (struct request){ 0 };
	q->h = mnl_nlmsg_put_header(q->buf);
	q->h->nlmsg_type = RTM_NEWLINK;
	q->h->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL;
	(void)mnl_nlmsg_put_extra_header(q->h, sizeof(struct ifinfomsg)); /* all zero */
	if (parent)
		mnl_attr_put_u32(q->h, IFLA_LINK, (uint32_t)parent);
}

/* The attributes after this are the driver's. */
static void put_kind(struct request *q, const char *kind)
{
	q->info = mnl_attr_nest_start(q->h, IFLA_LINKINFO);
	mnl_attr_put_strz(q->h, IFLA_INFO_KIND, kind);
	q->data = mnl_attr_nest_start(q->h, IFLA_INFO_DATA);
}

static int talk(struct request *q)
{
	mnl_attr_nest_end(q->h, q->data);
	mnl_attr_nest_end(q->h, q->info);
	CLEAN_CLOSE int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
	if (fd < 0 || send(fd, q->h, q->h->nlmsg_len, 0) < 0)
		return -errno;
	ssize_t n = recv(fd, q->buf, sizeof(q->buf), MSG_DONTWAIT); /* the kernel answers within send() */
	return n < 0 || mnl_cb_run(q->buf, (size_t)n, 0, 0, NULL, NULL) < 0 ? -errno : 0;
}

static void put_macvlan(struct request *q, const char *mode)
{
	put_kind(q, "macvlan");
	mnl_attr_put_u32(q->h, IFLA_MACVLAN_MODE,
	                 streq(mode, "private")    ? MACVLAN_MODE_PRIVATE
	                 : streq(mode, "vepa")     ? MACVLAN_MODE_VEPA
	                 : streq(mode, "passthru") ? MACVLAN_MODE_PASSTHRU
	                                           : MACVLAN_MODE_BRIDGE);
}

static void put_ipvlan(struct request *q, const char *mode, const char *flag)
{
	put_kind(q, "ipvlan");
	mnl_attr_put_u16(q->h, IFLA_IPVLAN_MODE,
	                 streq(mode, "l3")    ? IPVLAN_MODE_L3
	                 : streq(mode, "l3s") ? IPVLAN_MODE_L3S
	                                      : IPVLAN_MODE_L2);
	mnl_attr_put_u16(q->h, IFLA_IPVLAN_FLAGS,
	                 streq(flag, "private") ? IPVLAN_F_PRIVATE
	                 : streq(flag, "vepa")  ? IPVLAN_F_VEPA
	                                        : 0);
}

int child_link_add(const struct dp_lan *l, int parent, int ns, const char *name, const uint8_t *mac)
{
	struct request q;
	begin(&q, parent);
	mnl_attr_put(q.h, IFLA_IFNAME, strnlen(name, IFNAMSIZ), name);
	mnl_attr_put_u32(q.h, IFLA_NET_NS_FD, (uint32_t)ns);
	if (mac)
		mnl_attr_put(q.h, IFLA_ADDRESS, 6, mac);
	if (streq(l->driver, "ipvlan"))
		put_ipvlan(&q, l->mode, l->flag);
	else
		put_macvlan(&q, l->mode);
	return talk(&q);
}

int child_link_add_vlan(int parent, const char *name, unsigned id)
{
	struct request q;
	begin(&q, parent);
	mnl_attr_put(q.h, IFLA_IFNAME, strnlen(name, IFNAMSIZ), name);
	put_kind(&q, "vlan");
	mnl_attr_put_u16(q.h, IFLA_VLAN_ID, (uint16_t)id);
	return talk(&q);
}

/* ---- what the kernel has ---- */

static struct {
	const char *name, *module;
	bool present;
} kinds[] = { { "ipvlan", "drivers/net/ipvlan/ipvlan" },
	      { "macvlan", "drivers/net/macvlan" },
	      { "vlan", "net/8021q/8021q" } };

static bool has_module(const char *module)
{
	struct utsname un;
	glob_t found = { 0 };
	if (uname(&un))
		return false;
	CLEAN_FREE char *pattern = xasprintf("/lib/modules/%s/kernel/%s.ko*", un.release, module);
	bool has = glob(pattern, 0, NULL, &found) == 0;
	globfree(&found);
	return has;
}

/* Only a driver calls a link without a parent invalid. The question would load its module, so the file counts first. */
static void find_kinds(void)
{
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		struct request q;
		begin(&q, 0);
		put_kind(&q, kinds[i].name);
		kinds[i].present = has_module(kinds[i].module) || talk(&q) == -EINVAL;
	}
}

void child_link_kinds(struct str_list *out)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	(void)pthread_once(&once, find_kinds); /* cannot fail */
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
		if (kinds[i].present)
			strs_add(out, kinds[i].name);
}
