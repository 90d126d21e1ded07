/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/advice.h"

#include "base/core/mem.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"

const char *md_key_in_stack(const char *stack, const char *name)
{
	return stack && starts_with(name, stack) && name[strlen(stack)] == '_' ? name + strlen(stack) + 1 : NULL;
}

char *md_label_advice(const struct md_service *svc, const char *name, const char *key, const char *value)
{
	const char *stack = svc ? smap_get(&svc->spec.labels, MD_LABEL_STACK) : NULL;
	if (!stack)
		return xasprintf("meshctl service update --label-add %s=%s %s", key, value, name);
	return xasprintf("add `%s: %s` to deploy.labels of %s in the file of stack %s", key, value,
	                 md_key_in_stack(stack, name) ?: name, stack);
}
