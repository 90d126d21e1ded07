/* SPDX-License-Identifier: GPL-2.0-or-later */
/* restic's errors, and its list of snapshots. Whatever that has, nothing that the latest complete backup needs expires. */
#include <stdlib.h>

#include "base/os/clock.h"
#include "base/text/repository.h"
#include "cli/backup/catalog.c"
#include "cli/backup/failure.c"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

/* The text serves as the address, the variables and the error. A short one is enough, because each part of it is searched in it. */
static void mask_itself(const char *errors)
{
	CLEAN_FREE char *text = xstrndup(errors, strnlen(errors, 300));
	CLEAN_STRS struct str_list secrets = { 0 };

	repository_add_secrets(text, &secrets);
	repository_add_variables(text, &secrets);
	free(repository_mask(text, &secrets));
	free(repository_shown(text));
}

/* Only a crash counts. */
static void list_stack(const struct catalog *c, const struct saved *state)
{
	CLEAN_VEC struct saved_list volumes = { 0 };
	CLEAN_STRS struct str_list lacking = { 0 };

	catalog_stack(c, state, "shop", &volumes, &lacking);
	(void)saved_fact(state, "modified", "/rows.tar");
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	CLEAN_CATALOG struct catalog c = { 0 };
	CLEAN_VEC struct saved_list states = { 0 }, contents = { 0 };
	CLEAN_STRS struct str_list expired = { 0 };
	CLEAN_FREE char *errors = xstrndup((const char *)p, n);
	CLEAN_FREE char *sentence = failure_sentence(errors);
	free(failure_retried(errors));
	mask_itself(errors);
	(void)failure_is_lasting(errors); /* Only a crash counts. */
	if (failure_kind(errors, sentence) == RESTIC_FAILURE_NONE)
		abort();

	if (catalog_parse((const char *)p, n, &c, NULL))
		return 0;
	catalog_states(&c, "a", &states);
	catalog_expired(&c, "a", 1800000000 * NS_PER_SEC, 1, &expired);
	if (states.len)
		list_stack(&c, states.data[0]);
	for (size_t i = 0; i < states.len && !contents.len; i++)
		if (saved_is_complete(states.data[i])) {
			catalog_contents(&c, states.data[i], &contents);
			vec_push(&contents, states.data[i]);
		}
	for (size_t i = 0; i < contents.len; i++) {
		size_t namesakes = 0;
		LIST_EACH(&c, const struct saved, s)
			namesakes += streq(s->id, contents.data[i]->id);
		if (namesakes == 1 && strs_has(&expired, contents.data[i]->id))
			abort();
	}
	return 0;
}
