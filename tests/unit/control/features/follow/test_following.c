/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/common/notice.h"
#include "control/api/common/push.h"
#include "control/features/follow/fetch.h"
#include "control/features/follow/requests.h"
#include "control/features/follow/webhook.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/task.h"
#include "tests/support/commit.h"

#define ID "aaaaaaaaaaaaaaaaaaaaaaaaa"
#define S(text) ((char *)(text))

static struct store_tx *begin(struct store *s)
{
	return store_tx_new(s, (int64_t)store_index(s) + 1);
}

static struct store *new_cluster(void)
{
	struct store *s = store_new();
	struct store_tx *tx = begin(s);
	((struct md_cluster *)store_tx_create(tx, STORE_CLUSTER, ID))->level = store_level_known;
	commit_tx(s, tx);
	return s;
}

static int follow(struct store *s, const char *url)
{
	struct store_tx *tx = begin(s);
	char *file = S("stack.yml");
	int rc = follow_set_repository(tx, "shop", ID, &(struct md_repository){ S(url), .files = { &file, 1 } }, NULL);
	commit_tx(s, tx);
	return rc;
}

static const struct md_follow *shop(const struct store *s)
{
	return store_by_name(s, STORE_FOLLOW, "shop");
}

/* Returns the new state, or -1 if nothing is written. */
static int ends(struct store *s, struct follow_result r)
{
	struct store_tx *tx = begin(s);
	follow_job_ended(tx, shop(s), &r);
	bool writes = store_tx_changes(tx);
	commit_tx(s, tx);
	return writes ? shop(s)->status.state : -1;
}

static int approve(struct store *s, const char *commit)
{
	struct store_tx *tx = begin(s);
	int rc = follow_approve(tx, "shop", commit, "anna", NULL);
	commit_tx(s, tx);
	return rc;
}

static void an_approval_is_for_one_commit(void **)
{
	const struct follow_result first = { .commit = S("aaaaaaaaaaaa1") };
	struct store *s = new_cluster();
	assert_int_equal(follow(s, "/srv/a"), 0);
	assert_int_equal(ends(s, first), MD_FOLLOW_DEPLOYING);
	assert_int_equal(approve(s, first.commit), MESH_E_CONFLICT);
	assert_int_equal(
		ends(s, (struct follow_result){ first.commit, .error = S("no"), .final = true, .forbidden = true }),
		MD_FOLLOW_WAITING);
	assert_int_equal(ends(s, first), -1);

	assert_int_equal(approve(s, "aaaaaaa"), MESH_E_INVALID);
	assert_int_equal(approve(s, "bbbbbbbbbbbb"), MESH_E_CONFLICT);
	assert_int_equal(approve(s, "aaaaaaaaaaaa"), 0);
	assert_string_equal(shop(s)->status.approved, first.commit);
	assert_string_equal(shop(s)->status.approver, "anna");
	assert_int_equal(ends(s, (struct follow_result){ .commit = S("aaaaaaaaaaaa2") }), MD_FOLLOW_DEPLOYING);
	assert_null(shop(s)->status.approved);
	store_free(s);
}

static void urls_of_repositories(void **)
{
	static const char *const good[] = { "https://h/a@b.git", "ssh://me@h:2222/a", "me@h:a/b.git", "git@[::1]:a",
		                            "git://[::1]/a",     "/srv/a b",          "file:///srv/a" };
	static const char *const bad[] = { "",
		                           "a/b",
		                           "./a:b",
		                           "ext::true",
		                           "-oX=y:a",
		                           "ftp://h/a",
		                           "https://token@h/a",
		                           "ssh://me:pw@h/a",
		                           "https://h\"]/a",
		                           "https://h\n/a",
		                           "h:",
		                           "[" };
	struct store *s = new_cluster();
	for (size_t i = 0; i < ARRAY_SIZE(good); i++)
		assert_int_equal(follow(s, good[i]), 0);
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		assert_int_equal(follow(s, bad[i]), MESH_E_INVALID);
	store_free(s);
}

static void states_of_a_followed_stack(void **)
{
	const struct follow_result a = { S("a") }, b = { S("b") }, away = { .error = S("away") };
	struct store *s = new_cluster();
	CLEAN_FREE char *log = xasprintf("%*s\nlast\n", 2 * (int)FOLLOW_LOG_MAX, "first");
	assert_int_equal(follow(s, "/a"), 0);
	assert_int_equal(ends(s, away), MD_FOLLOW_PENDING);
	assert_int_equal(ends(s, a), MD_FOLLOW_DEPLOYING);
	assert_int_equal(ends(s, away), MD_FOLLOW_DEPLOYING);
	assert_int_equal(ends(s, (struct follow_result){ S("a"), NULL, S("no"), log, true }), MD_FOLLOW_FAILED);
	assert_string_equal(shop(s)->status.log, "last\n");
	assert_int_equal(ends(s, a), -1);
	assert_int_equal(ends(s, b), MD_FOLLOW_DEPLOYING);
	assert_int_equal(ends(s, b), MD_FOLLOW_DEPLOYED);
	assert_int_equal(ends(s, a), MD_FOLLOW_SUSPENDED); /* it has no services */
	store_free(s);
}

/* Stores a release of the commit "a" that has failed because its task had this cause. */
static void fail_release(struct store *s, uint64_t number, enum cause cause, uint64_t spec_version)
{
	CLEAN_FREE char *id = xasprintf("%025llu", (unsigned long long)number);
	struct store_tx *tx = begin(s);
	struct md_release *r = store_tx_create(tx, STORE_RELEASE, id);
	struct md_release_plan *plan = store_tx_create(tx, STORE_PLAN, id);
	struct md_task *t = store_tx_create(tx, STORE_TASK, id);
	struct md_release_step *step = LIST_ADD(&r->steps);
	struct md_service_spec *spec = &LIST_ADD(&plan->services)->spec;
	*r = (struct md_release){ r->meta,
		                  xstrdup(id),
		                  xstrdup("shop"),
		                  number,
		                  .commit = xstrdup("a"),
		                  .state = MD_RELEASE_FAILED,
		                  .steps = r->steps };
	*step = (struct md_release_step){ xstrdup("web"), .state = MD_STEP_FAILED, .service = { ID },
		                          .started_at = store_tx_now(tx), .spec_version = spec_version };
	spec->name = xstrdup("web");
	spec->task.container = XNEW(struct md_container_spec);
	spec->task.container->image = xstrdup("app:2");
	sch_copy(&md_task_spec_schema, &t->spec, &spec->task);
	t->service = step->service;
	t->status = (struct md_task_status){ .state = MD_TASK_REJECTED, .err = xstrdup("no"), .cause = cause };
	commit_tx(s, tx);

	assert_int_equal(ends(s, (struct follow_result){ S("a") }), MD_FOLLOW_DEPLOYING);
	follow_await_release(tx = begin(s), shop(s));
	commit_tx(s, tx);
	assert_int_equal(shop(s)->status.state, MD_FOLLOW_FAILED);
}

static void only_a_missing_image_gives_a_commit_further_attempts(void **)
{
	static const struct {
		enum cause cause;
		uint64_t spec_version, releases;
	} cases[] = { { CAUSE_NO_IMAGE, 1, FOLLOW_ATTEMPTS },
		      { CAUSE_EXIT, 1, 1 },
		      { CAUSE_NO_IMAGE, MD_STEP_OVERTAKEN, 1 } };
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct store *s = new_cluster();
		struct store_tx *tx = begin(s);
		smap_set(&((struct md_service *)store_tx_create(tx, STORE_SERVICE, ID))->spec.labels, MD_LABEL_STACK,
		         "shop");
		commit_tx(s, tx);
		assert_int_equal(follow(s, "/a"), 0);
		uint64_t n = 0;
		while (n < 100 && ends(s, (struct follow_result){ S("a"), .arrived = true }) == MD_FOLLOW_DEPLOYING) {
			fail_release(s, ++n, cases[i].cause, cases[i].spec_version);
			assert_int_equal(ends(s, (struct follow_result){ S("a") }), -1);
		}
		assert_int_equal(n, cases[i].releases);
		store_free(s);
	}
}

static void a_post_is_given_up(void **)
{
	struct store *s = new_cluster();
	struct posts next = { 0 };
	unsigned attempts = 0;
	assert_int_equal(follow(s, "/a"), 0);
	struct store_tx *tx = begin(s);
	assert_int_equal(follow_set_notify(tx, "shop", ID, &(struct md_notify){ S("https://me:pw@h:1?key@") }, NULL),
	                 0);
	commit_tx(s, tx);
	CLEAN_FREE char *origin = notice_origin(shop(s)->notify->url);
	assert_string_equal(origin, "https://h:1");
	ends(s, (struct follow_result){ S("a") });
	webhook_next(s, shop(s), &next);
	assert_int_equal(next.n, 0);
	ends(s, (struct follow_result){ .error = S("no"), .final = true });
	for (webhook_next(s, shop(s), &next); attempts < 100 && next.n; webhook_next(s, shop(s), &next)) {
		const struct post_result refused = { "refused", 400 };
		webhook_posted(tx = begin(s), next.v, refused.error, post_is_over(next.v, &refused, next.v->at));
		commit_tx(s, tx);
		sch_list_clear(&post_schema, &next);
		attempts++;
	}
	assert_int_equal(attempts, POST_ATTEMPTS);
	store_free(s);
}

/* RFC 4231, test case 2. */
static void signatures_of_pushes(void **)
{
	static const char right[] = "sha256=5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843";
	static const char hashed[] = "sha256:005725b48609c45e6b9205b7ff0279d9db830a1e9c1da0582e8a24a26b861700";
	const struct push_proof good[] = { { right }, { .gitea = right + 7 }, { .gitlab = hashed } };
	const struct push_proof bad[] = { { 0 },
		                          { "", "", "" },
		                          { "sha256=5bdc", "5bdc", "Jef" },
		                          { "Jefe", "Jefe", right },
		                          { hashed, hashed, "Jefe" } };
	CLEAN_BUF struct buf body = { 0 };
	assert_false(push_is_signed("Jefe", &good[0], &body));
	buf_puts(&body, "what do ya want for nothing?");
	for (size_t i = 0; i < ARRAY_SIZE(good); i++)
		assert_true(push_is_signed("Jefe", &good[i], &body));
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		assert_false(push_is_signed("Jefe", &bad[i], &body) || push_is_signed("", &bad[i], &body) ||
		             push_is_signed(NULL, &bad[i], &body));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(urls_of_repositories),
		cmocka_unit_test(an_approval_is_for_one_commit),
		cmocka_unit_test(states_of_a_followed_stack),
		cmocka_unit_test(only_a_missing_image_gives_a_commit_further_attempts),
		cmocka_unit_test(a_post_is_given_up),
		cmocka_unit_test(signatures_of_pushes),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
