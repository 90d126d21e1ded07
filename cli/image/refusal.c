/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/image/refusal.h"

#include <string.h>

#include "base/core/cause.h"
#include "base/core/mem.h"

bool refusal_wants_login(const char *message, const char *image)
{
	CLEAN_FREE char *text = xstrdup(message);

	/* The image's name does not count. A name of one bare word cannot be told from the registry's words. */
	if (strpbrk(image, "/:"))
		for (char *at = text; (at = strstr(at, image)); at += strlen(image))
			memset(at, '_', strlen(image));

	return text_has_any(text, "unauthorized|denied|authentication required|no basic auth");
}
