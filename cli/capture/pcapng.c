/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The format is that of draft-ietf-opsawg-pcapng, in little endian. */
#include "cli/capture/pcapng.h"

#include <endian.h>

enum block_type : uint32_t {
	BLOCK_INTERFACE = 1,
	BLOCK_STATISTICS = 5,
	BLOCK_PACKET = 6,
	BLOCK_SECTION = 0x0a0d0d0a,
};
enum option_code : uint16_t {
	OPT_ENDOFOPT = 0,
	SHB_USERAPPL = 4,
	IF_NAME = 2,
	IF_TSRESOL = 9,
	EPB_FLAGS = 2,
	ISB_IFRECV = 4,
	ISB_IFDROP = 5,
	ISB_USRDELIV = 8,
};
constexpr uint32_t BYTE_ORDER_MAGIC = 0x1a2b3c4d;
constexpr uint16_t LINKTYPE_ETHERNET = 1;
constexpr uint32_t FLAG_INBOUND = 1;
constexpr uint32_t FLAG_OUTBOUND = 2;
constexpr uint8_t NANOSECONDS = 9;
/* More packets are dropped. This matters only after a stop, when meshctl reads on although the output may be full. */
constexpr size_t WAITING_BYTES_MAX = 16 << 20;
constexpr size_t COMPACT_BYTES = 1 << 20;

static void put_padded(struct buf *b, const void *p, size_t n)
{
	buf_put(b, p, n);
	buf_put(b, "\0\0\0", -n % 4);
}

static void put_option(struct buf *b, enum option_code code, const void *p, size_t n)
{
	buf_put_u16(b, code);
	buf_put_u16(b, (uint16_t)n);
	put_padded(b, p, n);
}

static void put_counter(struct buf *b, enum option_code code, uint64_t value)
{
	put_option(b, code, &(uint64_t){ htole64(value) }, sizeof(value));
}

static void put_time(struct buf *b, uint64_t ns)
{
	buf_put_u32(b, (uint32_t)(ns >> 32));
	buf_put_u32(b, (uint32_t)ns);
}

static size_t begin_block(struct buf *b, enum block_type type)
{
	size_t start = b->len;

	buf_put_u32(b, type);
	buf_put_u32(b, 0);
	return start;
}

static void end_block(struct buf *b, size_t start)
{
	put_option(b, OPT_ENDOFOPT, "", 0);

	uint32_t length = htole32((uint32_t)(b->len - start + sizeof(length)));
	memcpy(b->data + start + sizeof(enum block_type), &length, sizeof(length));
	buf_put(b, &length, sizeof(length));
}

void pcapng_init(struct pcapng *p)
{
	*p = (struct pcapng){ 0 };
	struct buf *b = &p->blocks;
	size_t start = begin_block(b, BLOCK_SECTION);

	buf_put_u32(b, BYTE_ORDER_MAGIC);
	buf_put_u16(b, 1); /* The version is 1.0. */
	buf_put_u16(b, 0);
	buf_put_u64(b, UINT64_MAX); /* The section's length is not known. */
	put_option(b, SHB_USERAPPL, "meshctl", strlen("meshctl"));
	end_block(b, start);
}

void pcapng_fini(struct pcapng *p)
{
	VEC_EACH(&p->interfaces, typeof(struct pcapng_interface *), i) {
		free((*i)->name);
		free(*i);
	}
	vec_fini(&p->interfaces);
	map_fini(&p->by_task);
	buf_fini(&p->blocks);
}

struct pcapng_interface *pcapng_interface(struct pcapng *p, const char *task, const char *name)
{
	struct pcapng_interface *i = MAP_ENSURE(&p->by_task, task, struct pcapng_interface);
	if (i->name)
		return i;

	i->name = xstrdup(name);
	i->number = (uint32_t)p->interfaces.len;
	vec_push(&p->interfaces, i);

	struct buf *b = &p->blocks;
	size_t start = begin_block(b, BLOCK_INTERFACE);
	buf_put_u16(b, LINKTYPE_ETHERNET);
	buf_put_u16(b, 0);
	buf_put_u32(b, CAPTURE_SNAP_BYTES);
	put_option(b, IF_NAME, name, strlen(name));
	put_option(b, IF_TSRESOL, &NANOSECONDS, sizeof(NANOSECONDS));
	end_block(b, start);
	return i;
}

static void put_packet(struct buf *b, const struct pcapng_interface *i, const struct capture_record *r)
{
	uint32_t flags = htole32(r->kind == CAPTURE_SENT ? FLAG_OUTBOUND : FLAG_INBOUND);
	size_t start = begin_block(b, BLOCK_PACKET);

	buf_put_u32(b, i->number);
	put_time(b, r->time_ns);
	buf_put_u32(b, (uint32_t)r->size);
	buf_put_u32(b, (uint32_t)r->number);
	put_padded(b, r->data, r->size);
	put_option(b, EPB_FLAGS, &flags, sizeof(flags));
	end_block(b, start);
}

/* Wireshark shows isb_ifdrop as the dropped packets, and dumpcap too writes the drops of a socket there. */
static void put_statistics(struct buf *b, const struct pcapng_interface *i, uint64_t time_ns)
{
	size_t start = begin_block(b, BLOCK_STATISTICS);

	buf_put_u32(b, i->number);
	put_time(b, time_ns);
	put_counter(b, ISB_IFRECV, i->packets + i->dropped);
	put_counter(b, ISB_IFDROP, i->dropped);
	put_counter(b, ISB_USRDELIV, i->packets);
	end_block(b, start);
}

int pcapng_add(struct pcapng *p, const struct capture_record *r)
{
	struct pcapng_interface *i = map_get(&p->by_task, r->task.s);
	if (!i)
		return MESH_E_PROTOCOL;

	if (r->kind == CAPTURE_DROPPED) {
		i->dropped += r->number;
		put_statistics(&p->blocks, i, r->time_ns);
	} else if (pcapng_waiting(p) > WAITING_BYTES_MAX) {
		i->dropped++;
	} else {
		i->packets++;
		put_packet(&p->blocks, i, r);
	}
	return 0;
}

void pcapng_finish(struct pcapng *p, uint64_t now_ns)
{
	VEC_EACH(&p->interfaces, typeof(struct pcapng_interface *), i)
		put_statistics(&p->blocks, *i, now_ns);
}

struct block {
	enum block_type type;
	uint32_t length;
	uint32_t interface; /* Only a packet has one. */
};

static struct block block_at(const struct pcapng *p, size_t offset)
{
	struct rd in = rd_of(p->blocks.data + offset, p->blocks.len - offset);
	struct block b = { .type = rd_u32(&in) };

	b.length = rd_u32(&in);
	b.interface = rd_u32(&in);
	return b;
}

/* Forgets the blocks that the output has in full. */
static void compact(struct pcapng *p)
{
	size_t done = 0;

	while (done < p->written && done + block_at(p, done).length <= p->written)
		done += block_at(p, done).length;
	buf_consume(&p->blocks, done);
	p->written -= done;
}

void pcapng_advance(struct pcapng *p, size_t n)
{
	p->written += n;
	if (!pcapng_waiting(p) || p->written > COMPACT_BYTES)
		compact(p);
}

size_t pcapng_discard(struct pcapng *p)
{
	compact(p);
	for (size_t at = 0; at < p->blocks.len; at += block_at(p, at).length) {
		struct block b = block_at(p, at);
		if (b.type != BLOCK_PACKET)
			continue;
		p->interfaces.data[b.interface]->packets--;
		p->interfaces.data[b.interface]->dropped++;
	}

	size_t unfinished = p->written;
	buf_clear(&p->blocks);
	p->written = 0;
	return unfinished;
}
