/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/images/names.h"

#include "base/spec/build_names.h"
#include "cli/compose/compose.h"
#include "cli/core/api.h"
#include "cli/core/registry.h"

const char *images_digest(const char *image)
{
	const char *at = strchr(image, '@');

	return at ? at + 1 : "";
}

const char *images_named_in_file(const json_t *spec)
{
	return js(json_object_get(jo(spec, "Labels"), STACK_IMAGE_LABEL), "");
}

bool images_is_extra_tag(const json_t *service, const char *name)
{
	EACH(tag, jo(service, "build.tags"))
		if (image_names_equal(js(tag, ""), name))
			return true;
	return false;
}

const json_t *images_builder(const json_t *plan, const json_t *service)
{
	const char *image = js(service, "body." SPEC_IMAGE);

	if (jo(service, "build"))
		return service;
	EACH(other, jo(plan, "services"))
		if (jo(other, "build") && image_names_equal(js(other, "build.image"), image))
			return other;
	EACH(other, jo(plan, "services"))
		if (images_is_extra_tag(other, image))
			return other;
	return NULL;
}

char *images_own_name(const json_t *plan, const json_t *service)
{
	const json_t *builder = images_builder(plan, service);
	const char *image = js(service, "body." SPEC_IMAGE);

	/* The name of a build without the key image has the stack in it already. */
	if (jb(builder, "build.only") && image_names_equal(js(builder, "build.image"), image))
		return image_with_tag(image);
	return build_name(js(json_object_get(jo(service, "body.Labels"), STACK_LABEL), ""), image);
}

char *images_pin(const json_t *service, const char *name, const char *digest, const char *running)
{
	if (streq(images_digest(running), digest) && image_names_equal(running, js(service, "body." SPEC_IMAGE)))
		return xstrdup(running);
	return xasprintf("%s@%s", name, digest);
}
