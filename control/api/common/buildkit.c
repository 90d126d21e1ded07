/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/common/buildkit.h"

#include <string.h>

#include "control/image/images.h"

static bool is_buildkit(const char *image)
{
	static const char repository[] = "/moby/buildkit";
	char full[512];
	const char *at = image && !image_ref_normalize(image, full, NULL) ? strstr(full, repository) : NULL;
	return at && strchr(":@", at[strlen(repository)]);
}

void buildkit_advise(const char *image, struct mesh_err *err)
{
	static const char advice[] = "; buildx builds in a container of this image, but " BUILDKIT_INSTEAD;
	if (!is_buildkit(image))
		return;
	size_t n = strnlen(err->msg, sizeof(err->msg) - sizeof(advice));
	while (n && (err->msg[n] & 0xc0) == 0x80) /* a character is not cut in two */
		n--;
	memcpy(err->msg + n, advice, sizeof(advice));
}
