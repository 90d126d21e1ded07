/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/admission/stack_images.h"

#include <strings.h>

#include "base/spec/build_names.h"
#include "control/distribution/ref.h"
#include "control/manager/admission/stack_owner.h"
#include "control/model/stacks/history.h"
#include "control/model/stacks/release.h"

static const char *image_of(const struct md_service_spec *spec)
{
	return spec && spec->task.container && spec->task.container->image ? spec->task.container->image : "";
}

static bool pins(const struct md_service_spec *spec, const char *digest)
{
	const char *at = strchr(image_of(spec), '@');
	return streq(at ? at + 1 : image_of(spec), digest);
}

/* A build is below localhost/STACK/, or has the name STACK-SERVICE. No registry has either, so its digest is an id. */
static bool is_build(const char *stack, const char *service, const char *image)
{
	char full[512];
	if (image_ref_normalize(image, full, NULL))
		return false;
	if (build_name_is_in(full, stack))
		return true;
	if (!service || strlen(service) <= strlen(stack))
		return false;

	CLEAN_FREE char *name = xasprintf("docker.io/library/%s-%s", stack, service + strlen(stack) + 1);
	return strcspn(full, ":@") == strlen(name) && !strncasecmp(full, name, strlen(name));
}

/* This says which specs count: those of the stack, or the builds of all others. */
struct search {
	const char *stack, *digest;
	bool builds_of_others;
};

static bool looks_in(const struct search *x, const char *stack)
{
	return stack && streq(stack, x->stack) != x->builds_of_others;
}

static bool matches(const struct search *x, const char *stack, const struct md_service_spec *spec)
{
	return pins(spec, x->digest) && (!x->builds_of_others || is_build(stack, spec->name, image_of(spec)));
}

static bool service_matches(const struct search *x, const char *stack, const struct md_service *svc)
{
	struct md_history history;
	bool found = matches(x, stack, svc->previous_spec);

	md_history_read(svc, &history);
	for (size_t i = 0; i < history.n && !found; i++)
		found = matches(x, stack, &history.v[i].spec);
	md_history_fini(&history);
	return found;
}

static bool find(const struct store *s, const struct search *x)
{
	STORE_EACH(s, STORE_RELEASE, struct md_release, r) {
		const struct md_release_plan *plan = store_get(s, STORE_PLAN, r->meta.id);
		for (size_t i = 0; plan && looks_in(x, r->stack) && i < plan->services.n; i++)
			if (matches(x, r->stack, &plan->services.v[i].spec))
				return true;
	}

	STORE_EACH(s, STORE_SERVICE, struct md_service, svc) {
		const char *stack = stack_of_object(STORE_SERVICE, svc);
		if (looks_in(x, stack) && service_matches(x, stack, svc))
			return true;
	}
	return false;
}

bool stack_has_digest(const struct store *s, const char *stack, const char *digest)
{
	return find(s, &(struct search){ stack, digest });
}

bool stack_may_pin(const struct store *s, const char *stack, const char *service, const char *image, enum stack_pin pin)
{
	const char *at = strchr(image, '@');
	if (!at || pin == STACK_PIN_NAMED || stack_has_digest(s, stack, at + 1))
		return true;
	if (pin != STACK_PIN_CONFIRMED || is_build(stack, service, image))
		return false;
	return !find(s, &(struct search){ stack, at + 1, .builds_of_others = true });
}
