/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/autoscale/scale.h"

#include "base/core/mem.h"

void scale_set(struct md_scale *s, uint64_t target, int64_t now, const char *why)
{
	s->before = s->target;
	s->target = target;
	free(TAKE(s->withheld));
	s->since = now;
	str_set(&s->why, why);
}

static uint64_t within(const struct md_autoscale *a, uint64_t n)
{
	return n < a->min ? a->min : n > a->max ? a->max : n;
}

/* What the labels alone ask for. Replicas 0 with a minimum above 0 is a service that somebody has stopped. */
static uint64_t allowed(const struct md_service *s, const struct md_autoscale *a, uint64_t n)
{
	return a->min && !md_service_replicas(&s->spec) ? 0 : within(a, n);
}

bool scale_follows(const struct md_service *s)
{
	struct md_autoscale a;
	if (!md_autoscale_of(&s->spec, &a))
		return !s->scale;
	return s->scale && allowed(s, &a, s->scale->target) == s->scale->target;
}

void scale_follow(struct md_service *s, int64_t now)
{
	struct md_autoscale a;
	if (!md_autoscale_of(&s->spec, &a)) {
		sch_free(&md_scale_schema, TAKE(s->scale));
		return;
	}
	if (!s->scale) {
		s->scale = XNEW(struct md_scale);
		s->scale->target = md_service_replicas(&s->spec);
		scale_set(s->scale, allowed(s, &a, s->scale->target), now, "as many as its spec asks for");
		return;
	}
	uint64_t n = allowed(s, &a, s->scale->target);
	CLEAN_FREE char *why = n ? xasprintf(MD_LABEL_AUTOSCALE " is %u-%u", a.min, a.max) : xstrdup("stopped by hand");
	if (n != s->scale->target)
		scale_set(s->scale, n, now, why);
}

static_assert((int)MD_WAKE_SYN + 1 == DP_WAKE_SYN && (int)MD_WAKE_LOOKUP + 1 == DP_WAKE_LOOKUP, "same order");

enum dp_wake scale_wake(const struct md_service *svc)
{
	struct md_autoscale a;
	return svc->scale && md_autoscale_of(&svc->spec, &a) && !a.min ? (enum dp_wake)(a.wake + 1) : DP_WAKE_OFF;
}

void scale_try_update(struct md_service *s, int64_t now)
{
	scale_set(s->scale, 1, now, "woken to try its update");
	if (s->update_status)
		return; /* a rollback has one already */
	s->update_status = XNEW(struct md_update_status);
	*s->update_status = (struct md_update_status){ .state = MD_UPDATE_UPDATING,
		                                       .started_at = now,
		                                       .message = xstrdup("update in progress") };
}

/* ---- by hand ---- */

#define JUST_NOW (10 * NS_PER_SEC) /* a client may have read the number before this one */

static void say(struct str_list *warnings, char *text)
{
	strs_add_once(warnings, text);
	free(text);
}

static void hold(struct md_scale *s, const struct md_autoscale *a, uint64_t n, int64_t now, struct str_list *warnings)
{
	char until[CLOCK_TEXT_MAX];
	if (n <= a->min && s->target > n) {
		s->floor = 0;
		say(warnings, xasprintf("as many tasks as " MD_LABEL_AUTOSCALE "=%u-%u needs, now %llu: %s", a->min,
		                        a->max, (unsigned long long)s->target, s->why ? s->why : ""));
		return;
	}
	s->floor = within(a, n);
	s->floor_until = now + SCALE_HELD;
	clock_format(s->floor_until / NS_PER_SEC * NS_PER_SEC, until);
	if (n > a->max)
		say(warnings, xasprintf("label " MD_LABEL_AUTOSCALE ": at most %u tasks", a->max));
	say(warnings,
	    xasprintf("at least %llu tasks until %s; from then on as many as " MD_LABEL_AUTOSCALE "=%u-%u needs",
	              (unsigned long long)s->floor, until, a->min, a->max));
	if (s->target < s->floor || !n)
		scale_set(s, n ? s->floor : 0, now, "asked for by hand");
}

static void ask_for(struct md_scale *s, const struct md_autoscale *a, uint64_t n, int64_t now,
                    struct str_list *warnings)
{
	if (n) {
		hold(s, a, n, now, warnings);
		return;
	}
	s->floor = 0;
	scale_set(s, 0, now, "stopped by hand");
	if (a->min)
		say(warnings, xstrdup("stopped until it is scaled by hand again"));
}

void scale_by_file(struct md_service *s, const struct md_service_spec *spec, int64_t now, struct str_list *warnings)
{
	struct md_autoscale a;
	uint64_t asked = md_service_replicas(spec), kept = md_service_replicas(&s->spec);
	if (!s->scale || !md_autoscale_of(spec, &a) || asked == kept)
		return;
	if (a.min && !kept && !s->scale->target)
		scale_set(s->scale, within(&a, asked), now, "as many as its spec asks for");
	else
		ask_for(s->scale, &a, asked, now, warnings);
}

void scale_by_hand(struct md_service *s, struct md_service_spec *spec, bool by_update, int64_t now,
                   struct str_list *warnings)
{
	struct md_autoscale a;
	if (!s->scale || !md_autoscale_of(spec, &a))
		return;
	uint64_t asked = md_service_replicas(spec), kept = md_service_replicas(&s->spec);
	bool read_before = asked == s->scale->before && now - s->scale->since < JUST_NOW;
	spec->mode.replicated->replicas = (struct opt_u64){ true, kept };
	/* A request that changes nothing else is about the number. */
	bool only = sch_equal(&md_service_spec_schema, spec, &s->spec);
	if (asked == s->scale->target ? !only || by_update || asked == kept : !only && (asked == kept || read_before))
		return;
	if (a.min && (!asked || !kept)) /* replicas 0 mark a service as stopped */
		spec->mode.replicated->replicas.v = asked;
	ask_for(s->scale, &a, asked, now, warnings);
}
