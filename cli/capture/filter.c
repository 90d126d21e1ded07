/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/capture/filter.h"

#include <dlfcn.h>
#include <errno.h>
#include <linux/filter.h>
#include <pcap/pcap.h>
#include <pcap_soname.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "base/net/capture.h"

/* The library is loaded only for a filter. Debian's needs eight others, which would slow each start of meshctl. */
#define FUNCTIONS(X) X(pcap_open_dead) X(pcap_compile) X(pcap_geterr) X(pcap_freecode) X(pcap_close)
static struct {
#define X(name) typeof(&name) name;
	FUNCTIONS(X)
#undef X
} lib;

static int load_library(struct mesh_err *err)
{
	static const struct {
		const char *name;
		void **to;
	} all[] = {
#define X(name) { #name, (void **)&lib.name },
		FUNCTIONS(X)
#undef X
	};
	void *handle = dlopen(PCAP_SONAME, RTLD_NOW | RTLD_LOCAL);

	for (size_t i = 0; handle && i < ARRAY_SIZE(all); i++) {
		*all[i].to = dlsym(handle, all[i].name);
		if (!*all[i].to)
			handle = NULL;
	}
	if (!handle)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "a filter needs libpcap (apt install libpcap0.8): %s",
		                 dlerror());
	return 0;
}

/* libpcap also makes programs that no kernel runs, such as the loop of "ip6 protochain". */
static int check_program(const struct bpf_program *program, struct mesh_err *err)
{
	const struct sock_fprog filter = { (unsigned short)program->bf_len, (struct sock_filter *)program->bf_insns };

	if (program->bf_len > CAPTURE_INSTRUCTIONS_MAX)
		return mesh_fail(err, MESH_E_USAGE,
		                 "the filter is too long: it has %u instructions, and the limit is %zu",
		                 program->bf_len, CAPTURE_INSTRUCTIONS_MAX);
	CLEAN_CLOSE int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return mesh_fail(err, -errno, "socket");
	if (setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) && errno == EINVAL)
		return mesh_fail(err, MESH_E_USAGE, "the kernel cannot run this filter: write it without protochain");
	return 0;
}

static void put_program(const struct bpf_program *program, struct buf *out)
{
	for (const struct bpf_insn *i = program->bf_insns; i < program->bf_insns + program->bf_len; i++) {
		buf_put_u16(out, i->code);
		buf_put_u8(out, i->jt);
		buf_put_u8(out, i->jf);
		buf_put_u32(out, i->k);
	}
}

static int compile(pcap_t *pcap, const char *text, struct buf *out, struct mesh_err *err)
{
	struct bpf_program program = { 0 };

	if (lib.pcap_compile(pcap, &program, text, 1, PCAP_NETMASK_UNKNOWN))
		return mesh_fail(err, MESH_E_USAGE, "filter '%.200s': %s\nSee 'man pcap-filter'.", text,
		                 lib.pcap_geterr(pcap));
	int rc = check_program(&program, err);
	if (!rc)
		put_program(&program, out);
	lib.pcap_freecode(&program);
	return rc;
}

int capture_filter_compile(const char *text, struct buf *out, struct mesh_err *err)
{
	int rc = load_library(err);
	if (rc)
		return rc;
	pcap_t *pcap = lib.pcap_open_dead(DLT_EN10MB, (int)CAPTURE_SNAP_BYTES);
	if (!pcap)
		return mesh_fail(err, -ENOMEM, "libpcap");

	rc = compile(pcap, text, out, err);
	lib.pcap_close(pcap);
	return rc;
}
