/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Follows a tag that has moved in its registry (docs/internals/images.md). The image is pulled by its digest, so that other
 * nodes can give it.
 */
#include "control/image/images_int.h"

#include "base/os/log.h"

struct refresh {
	struct images *im;
	char ref[512]; /* complete */
	char *auth;
	struct VEC(struct waiter) waiters;
};

const char *image_registry_digest(const struct image *i, const char *ref)
{
	char repo[512];
	if (image_name(ref, repo))
		return NULL;
	repo[strcspn(repo, "@")] = '\0';
	char *slash = strrchr(repo, '/'), *colon = strchr(slash ? slash : repo, ':');
	size_t n = colon ? (size_t)(colon - repo) : strlen(repo);
	for (size_t k = i->digests.n; k-- > 0;)
		if (strncmp(i->digests.v[k], repo, n) == 0 && i->digests.v[k][n] == '@')
			return i->digests.v[k] + n + 1;
	return NULL;
}

bool image_tag_may_move(const struct image *i, const char *ref)
{
	char name[512];
	return !image_name(ref, name) && strs_has(&i->tags, name) && image_registry_digest(i, ref);
}

static void refresh_end(struct refresh *r, int code, const struct image *image, const struct mesh_err *err)
{
	for (size_t i = 0; i < r->waiters.len; i++)
		r->waiters.data[i].cb(r->waiters.data[i].arg, code, image, err);
	vec_fini(&r->waiters);
	free_secret(r->auth);
	free(r);
}

static void on_pulled(void *arg, int code, const struct image *image, const struct mesh_err *err)
{
	struct refresh *r = arg;
	struct mesh_err why = { 0 };
	char name[512];
	const struct image *tagged = images_find(r->im, r->ref);
	/* An image that a user has loaded or built under the tag meanwhile keeps it. */
	if (!code && tagged != image && (!tagged || image_tag_may_move(tagged, r->ref))) {
		log_info("a tag has moved in its registry image=%s id=%.19s", r->ref, image->id);
		if (!image_name(r->ref, name))
			image_move_tag(r->im, (struct image *)(uintptr_t)image, name);
		if (image_index_save(r->im, &why))
			log_warn("the index of images is not written reason=\"%s\"", why.msg);
	}
	refresh_end(r, code, image, err);
}

static void on_digest(void *arg, int code, const struct image_remote *remote, const struct mesh_err *err)
{
	struct refresh *r = arg;
	vec_remove_item(&r->im->asking, r);
	if (code) {
		refresh_end(r, code, NULL, err);
		return;
	}
	CLEAN_FREE char *pinned = xasprintf("%s@%s", r->ref, remote->digest);
	images_pull(r->im, pinned, NULL, r->auth, false, NULL, on_pulled, r);
}

static struct refresh *same_question(const struct images *im, const char *ref, const char *auth)
{
	for (size_t i = 0; i < im->asking.len; i++) {
		struct refresh *r = im->asking.data[i];
		if (streq(r->ref, ref) && streq(r->auth ? r->auth : "", auth ? auth : ""))
			return r;
	}
	return NULL;
}

void images_refresh(struct images *im, const char *ref, const char *auth, images_cb cb, void *arg)
{
	char name[512];
	struct mesh_err err = { 0 };
	int rc = image_ref_normalize(ref, name, &err);
	if (rc) {
		if (cb)
			cb(arg, rc, NULL, &err);
		return;
	}
	struct refresh *same = same_question(im, name, auth), *r = same ? same : XNEW(struct refresh);
	if (cb)
		vec_push(&r->waiters, ((struct waiter){ .cb = cb, .arg = arg }));
	if (same)
		return;
	r->im = im;
	strcpy(r->ref, name);
	str_set(&r->auth, auth);
	vec_push(&im->asking, r);
	registry_ask_digest(im, name, auth, on_digest, r);
}
