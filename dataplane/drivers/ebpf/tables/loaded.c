// SPDX-License-Identifier: GPL-2.0-or-later
/* The loaded maps and programs, by name. libbpf's objects are not kept, because they hold megabytes of instructions and BTF. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>

#include <bpf/libbpf.h>

#include "dataplane/drivers/ebpf/internal.h"

bool loaded_is_bss(const struct bpf_map *m)
{
	return bpf_map__is_internal(m) && strstr(bpf_map__name(m), ".bss");
}

/* An object may be loaded while somebody watches. */
static int add_trace_switch(struct ebpf *e, const struct bpf_map *bss)
{
	volatile uint32_t *on = mmap(NULL, sizeof(*on), PROT_READ | PROT_WRITE, MAP_SHARED, bpf_map__fd(bss), 0);

	if (on == MAP_FAILED)
		return -errno;
	*on = e->watchers != 0;
	vec_push(&e->trace_switches, on);
	return 0;
}

static int add_map(struct ebpf *e, const struct bpf_map *m)
{
	struct loaded_map l = { .fd = -1,
		                .type = bpf_map__type(m),
		                .map_flags = bpf_map__map_flags(m),
		                .key_size = bpf_map__key_size(m),
		                .value_size = bpf_map__value_size(m),
		                .max_entries = bpf_map__max_entries(m),
		                .btf_key_type_id = bpf_map__btf_key_type_id(m),
		                .btf_value_type_id = bpf_map__btf_value_type_id(m) };

	if (bpf_map__is_internal(m) || map_get(&e->maps, bpf_map__name(m)))
		return 0;
	if (bpf_map__autocreate(m) && (l.fd = fcntl(bpf_map__fd(m), F_DUPFD_CLOEXEC, 0)) < 0)
		return -errno;
	free(map_put(&e->maps, bpf_map__name(m), xmemdup(&l, sizeof(l))));
	return 0;
}

int loaded_add_maps(struct ebpf *e, const struct bpf_object *o)
{
	struct bpf_map *m;

	if (e->btf_fd < 0 && (e->btf_fd = fcntl(bpf_object__btf_fd(o), F_DUPFD_CLOEXEC, 0)) < 0)
		return -errno;
	bpf_object__for_each_map(m, o)
	{
		int rc = loaded_is_bss(m) ? add_trace_switch(e, m) : add_map(e, m);
		if (rc)
			return rc;
	}
	return 0;
}

int loaded_add_program(struct ebpf *e, const struct bpf_program *p, int fd)
{
	struct loaded_program l = { .fd = fcntl(fd, F_DUPFD_CLOEXEC, 0),
		                    .type = bpf_program__type(p),
		                    .attach_type = bpf_program__expected_attach_type(p) };

	if (l.fd < 0)
		return -errno;
	l.name = xstrdup(bpf_program__name(p));
	vec_push(&e->programs, l);
	return 0;
}

void loaded_drop_programs(struct ebpf *e, size_t first)
{
	for (size_t i = first; i < e->programs.len; i++) {
		close(e->programs.data[i].fd);
		free(e->programs.data[i].name);
	}
	e->programs.len = first;
}

const struct loaded_map *loaded_map(const struct ebpf *e, const char *name)
{
	const struct loaded_map *m = map_get(&e->maps, name);

	assert(m);
	return m;
}

int loaded_program_fd(const struct ebpf *e, const char *name)
{
	VEC_EACH(&e->programs, const struct loaded_program, p)
		if (streq(p->name, name))
			return p->fd;
	return -1;
}

void loaded_fini(struct ebpf *e)
{
	loaded_drop_programs(e, 0);
	vec_fini(&e->programs);
	for (size_t i = 0; i < e->trace_switches.len; i++)
		munmap((void *)e->trace_switches.data[i], sizeof(uint32_t));
	vec_fini(&e->trace_switches);
	MAP_FOREACH(&e->maps, entry) {
		struct loaded_map *m = entry->value;
		if (m->fd >= 0)
			close(m->fd);
		free(m);
	}
	map_fini(&e->maps);
	if (e->btf_fd >= 0)
		close(TAKE_FD(e->btf_fd));
}
