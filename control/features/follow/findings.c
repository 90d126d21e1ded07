/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What why says about the repository and the webhook of a stack. */
#include "control/features/follow/fetch.h"
#include "control/model/stacks/follow.h"
#include "control/model/labels/labels.h"
#include "control/why/inquiry.h"

#define LINES_SHOWN 20

static void show_log(struct finding *f, const char *log)
{
	CLEAN_FREE char *copy = xstrdup(log);
	CLEAN_STRS struct str_list lines = { 0 };
	char *rest = copy;
	while (rest) {
		const char *line = strsep(&rest, "\r\n");
		if (*line)
			strs_add(&lines, line);
	}

	size_t first = lines.n > LINES_SHOWN ? lines.n - LINES_SHOWN : 0;
	for (size_t i = first; i < lines.n; i++)
		finding_evidence(f, "log: %.300s", lines.v[i]);
}

/* A failed release is not reported once a later deploy by hand has replaced it. */
static void assess_failed_release(struct inquiry *q, const struct md_follow *follow)
{
	const struct md_follow_status *st = &follow->status;
	const struct md_release *newest = follow_newest_release(q->s, follow->stack);
	if (!newest || newest->number != st->release)
		return;

	struct finding *f = why_add(q, FINDING_ERROR, FOUND_RELEASE, "commit %.12s did not come up %s ago",
	                            st->commit ?: "", why_span(q, q->now - st->since));
	finding_evidence(f, "%s", st->message ?: "");
	finding_mend(f, "push a commit that fixes it, or roll the stack back");
}

static void assess_repository(struct inquiry *q, const struct md_follow *follow)
{
	const struct md_follow_status *st = &follow->status;
	const char *commit = st->commit ?: "";
	const char *age = why_span(q, q->now - st->since);
	struct finding *f;

	if (st->fetch_error) {
		f = why_add(q, FINDING_WARNING, FOUND_REPOSITORY, "the leader cannot fetch %s: %s",
		            follow->repository->url, st->fetch_error);
		finding_mend(f, "fix what that says, or check the URL, the branch and the key; the leader tries again "
		                "within a minute");
	} else if (follow_builds(st)) {
		why_add(q, FINDING_INFO, FOUND_REPOSITORY, "the leader has been building commit %.12s for %s", commit,
		        age);
	}

	if (st->state == MD_FOLLOW_FAILED && st->release) {
		assess_failed_release(q, follow);
	} else if (st->state == MD_FOLLOW_FAILED) {
		f = why_add(q, FINDING_ERROR, FOUND_BUILD, "commit %.12s failed %s ago, and has changed nothing",
		            commit, age);
		finding_evidence(f, "error: %s", st->message ?: "");
		show_log(f, st->log);
		finding_mend(f, "fix that in the cluster or by a commit; these show more of the log, and try this "
		                "commit again");
		finding_command(f, "meshctl stack following --log %s", follow->stack);
		finding_command(f, "meshctl stack follow %s", follow->stack);
	} else if (st->state == MD_FOLLOW_WAITING) {
		f = why_add(q, FINDING_WARNING, FOUND_BUILD, "commit %.12s has waited for an administrator for %s",
		            commit, age);
		finding_evidence(f, "%s", st->message ?: "");
		finding_mend(f, "review the commit, which can then do what root can, or push one that asks for less");
		finding_command(f, "meshctl stack approve %.12s %s", commit, follow->stack);
	} else if (st->state == MD_FOLLOW_SUSPENDED) {
		f = why_add(q, FINDING_INFO, FOUND_REPOSITORY, "pushes have not been deployed for %s: %s", age,
		            st->message ?: "");
		finding_mend(f, "when the branch is right, follow it again");
		finding_command(f, "meshctl stack follow %s", follow->stack);
	}
}

static void assess_hold(struct inquiry *q, const struct md_follow *follow)
{
	struct finding *f = why_add(q, FINDING_WARNING, FOUND_REPOSITORY,
	                            "pushes are not deployed, because the cluster was restored from a backup");
	finding_mend(
		f,
		"the next backup ends that pause. To deploy the branch's newest commit before that, follow it again");
	finding_command(f, "meshctl stack follow %s", follow->stack);
}

static void assess_notify(struct inquiry *q, const struct md_follow *follow)
{
	struct finding *f = why_add(q, FINDING_WARNING, FOUND_WEBHOOK, "the end of a release was not posted%s: %s",
	                            follow->notify->attempts ? " yet" : "", follow->notify->error);
	finding_mend(f, "let the leader reach the webhook, or name another one");
	finding_command(f, "meshctl stack notify URL %s", follow->stack);
}

/* Returns NULL if the subject is neither a stack nor a service of one. */
static const char *stack_of(const struct store *s, const struct why_subject *subject)
{
	if (subject->kind == WHY_STACK)
		return subject->name;
	if (subject->kind != WHY_SERVICE)
		return NULL;

	const struct md_service *svc = store_get(s, STORE_SERVICE, subject->id);
	return svc ? smap_get(&svc->spec.labels, MD_LABEL_STACK) : NULL;
}

static void of_subject(struct inquiry *q, const struct why_subject *subject)
{
	const char *stack = stack_of(q->s, subject);
	STORE_EACH(q->s, STORE_FOLLOW, struct md_follow, follow) {
		if (subject->kind != WHY_CLUSTER && !streq(follow->stack, stack))
			continue;

		q->kind = WHY_STACK;
		q->name = follow->stack;
		if (follow_is_held(q->s, follow))
			assess_hold(q, follow);
		else if (follow->repository)
			assess_repository(q, follow);
		if (follow->notify && follow->notify->error)
			assess_notify(q, follow);
	}
}

/* The log of a build may quote files. */
static void hide(struct finding *f)
{
	if (f->code == FOUND_BUILD)
		strs_clear(&f->evidence);
}

const struct feature_findings follow_findings = { .of_subject = of_subject, .hide = hide };
