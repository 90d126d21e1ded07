/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The daemon reads the files that a stack's key has sent. */
#include "base/core/mem.h"
#include "base/spec/stack_text.h"
#include "base/text/text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	CLEAN_BUF struct buf text = { 0 };
	buf_put(&text, data, n);
	if (text_plain(&text, "stack.yml", nullptr))
		return 0;

	(void)stack_text_plain_indent(&text); /* Only meshctl warns of it. */
	free(stack_text_hide(buf_str(&text)));
	return 0;
}
