/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/driver/answer.h"

#include <string.h>

#include "cli/core/api.h"

#define LOWER "abcdefghijklmnopqrstuvwxyz0123456789"
#define WORD LOWER "ABCDEFGHIJKLMNOPQRSTUVWXYZ._-"
#define FIELD_MAX 255

/* A program would take a word with a leading dash for an option. */
static bool consists_of(const char *word, const char *set, size_t max)
{
	return *word != '-' && strlen(word) <= max && !word[strspn(word, set)];
}

bool driver_name_valid(const char *name)
{
	return *name && consists_of(name, LOWER "-", DRIVER_NAME_MAX) && name[strlen(name) - 1] != '-';
}

bool driver_tag_valid(const char *tag)
{
	return *tag && consists_of(tag, LOWER, DRIVER_NAME_MAX);
}

bool driver_token_valid(const char *token)
{
	return strlen(token) == DRIVER_TOKEN_LEN && consists_of(token, "0123456789abcdef", DRIVER_TOKEN_LEN);
}

static int wrong_field(const char *name, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_PROTOCOL, "its answer has no valid \"%s\"", name);
}

/* Name, Pool and Token may be any text, because people edit tags at the provider. */
static int check_machine(const json_t *m, struct mesh_err *err)
{
	static const char *const words[][2] = { { "ID", WORD ":/" },
		                                { "Address", WORD ":" },
		                                { "PrivateAddress", WORD ":" },
		                                { "User", WORD },
		                                { "Socket", WORD "/" } };
	const char *state = js(m, "State");

	for (size_t i = 0; i < ARRAY_SIZE(words); i++)
		if (!consists_of(js(m, words[i][0]), words[i][1], FIELD_MAX))
			return wrong_field(words[i][0], err);
	if (!*js(m, "ID"))
		return wrong_field("ID", err);
	if (!streq(state, "pending") && !streq(state, "running") && !streq(state, "stopped") &&
	    !streq(state, "removing"))
		return wrong_field("State", err);
	return 0;
}

static int check_description(const json_t *answer, struct mesh_err *err)
{
	double cpus = json_number_value(jo(answer, "Size.CPUs"));
	const char *key;
	json_t *value;

	if (cpus <= 0 || cpus > 1e6 || ji(answer, "Size.MemoryBytes") <= 0 || !*js(answer, "Size.Architecture"))
		return wrong_field("Size", err);
	json_object_foreach(jo(answer, "Options"), key, value)
		if (!json_is_string(value))
			return wrong_field("Options", err);
	return json_is_object(jo(answer, "Options")) ? 0 : wrong_field("Options", err);
}

static int parse_object(const struct buf *text, json_t **out, struct mesh_err *err)
{
	*out = json_loadb((const char *)text->data, text->len, 0, NULL);
	return json_is_object(*out) ? 0 : mesh_fail(err, MESH_E_PROTOCOL, "its answer is no JSON object");
}

int answer_parse_machine(const struct buf *text, const char *tag, json_t **out, struct mesh_err *err)
{
	JSON_CLEAN m = NULL;
	int rc = parse_object(text, &m, err);

	if (!rc)
		rc = check_machine(m, err);
	if (rc)
		return rc;
	if (!streq(js(m, "Cluster"), tag))
		return mesh_fail(err, MESH_E_PROTOCOL, "machine %s does not have this cluster's tag", js(m, "ID"));
	*out = json_incref(m);
	return 0;
}

int answer_parse_list(const struct buf *text, const char *tag, bool describe, json_t **out, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	JSON_CLEAN tagged = json_array();
	int rc = parse_object(text, &answer, err);

	if (!rc && !json_is_array(jo(answer, "Machines")))
		rc = wrong_field("Machines", err);
	if (!rc && describe)
		rc = check_description(answer, err);
	EACH(m, jo(answer, "Machines"))
		if (!rc && streq(js(m, "Cluster"), tag)) {
			rc = check_machine(m, err);
			json_array_append(tagged, m);
		}
	if (rc)
		return rc;
	json_object_set(answer, "Machines", tagged);
	*out = json_incref(answer);
	return 0;
}
