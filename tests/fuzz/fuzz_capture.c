/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The stream of a capture as meshctl reads it, and a client's filter as a node reads it. */
#include <assert.h>

#include "cli/capture/pcapng.c"
#include "control/features/capture/order.h"

static void read_records(struct pcapng *file, const struct capture_frame *f)
{
	struct rd in = rd_of(f->body, f->size);
	struct capture_record r;

	while (rd_left(&in) && !capture_record_decode(&in, &r)) {
		if (r.kind == CAPTURE_BEGIN)
			(void)pcapng_interface(file, r.task.s, f->node);
		else if (r.kind != CAPTURE_MISSED && pcapng_add(file, &r))
			return;
	}
}

static uint64_t packets_of(const struct pcapng *file)
{
	uint64_t sum = 0;

	VEC_EACH(&file->interfaces, typeof(struct pcapng_interface *), i)
		sum += (*i)->packets + (*i)->dropped;
	return sum;
}

static void read_stream(const uint8_t *data, size_t size)
{
	struct rd in = rd_of(data, size);
	struct capture_frame f;
	struct pcapng file;

	pcapng_init(&file);
	while (capture_frame_decode(&in, &f) == 1)
		read_records(&file, &f);
	pcapng_finish(&file, 0);
	assert(file.blocks.len % 4 == 0);

	/* A packet is captured or dropped, wherever the output ends. */
	uint64_t before = packets_of(&file);
	size_t written = size % pcapng_waiting(&file);
	pcapng_advance(&file, written);
	size_t unfinished = pcapng_discard(&file);
	assert(unfinished <= written && (written - unfinished) % 4 == 0 && packets_of(&file) == before);
	pcapng_fini(&file);
}

static void read_filter(const uint8_t *data, size_t size)
{
	SCH_LOCAL(capture_order, order);

	bytes_set(&order.filter, data, size);
	if (capture_order_check(&order, NULL))
		return;
	struct sock_fprog program = capture_order_program(&order);
	assert(program.len <= BPF_MAXINSNS);
	free(program.filter);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	read_stream(data, size);
	read_filter(data, size);
	return 0;
}
