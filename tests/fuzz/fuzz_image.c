/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzzes all parsers of untrusted image data: configurations, manifests, indexes, lists of members, Dockerfiles. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "control/image/unpack.h"
#include "control/api/common/body.h"
#include "control/api/images/images.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void manifests(const char *text, size_t n)
{
	static const char want[3][32] = { "linux", "amd64", "" };
	struct image_parts_list all = { 0 };
	struct image_parts one = { 0 };
	struct image_index x = { 0 };
	struct mesh_err err = { 0 };
	if (!image_manifest_docker(text, n, &all, &err) && !all.n)
		abort();
	if (!image_manifest_oci(text, n, &one, &err) && !one.config)
		abort();
	if (!image_index_read(text, n, &x, &err) && !image_index_pick(&x, want, &err) && !err.code)
		abort();
	image_parts_list_clear(&all);
	image_parts_clear(&one);
	image_index_clear(&x);
}

static void members(const char *text, size_t n)
{
	struct archive b = { .path = xstrdup("/nonexistent") };
	struct archive_place at = { 0 };
	struct mesh_err err = { 0 };
	if (!archive_read_list(&b, text, n, &err) && b.n && archive_find(&b, b.v[0].name, &at) && !at.path)
		abort();
	free(at.path);
	archive_clear(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	CLEAN_FREE char *text = xstrndup((const char *)data, n);
	struct image_config c = { 0 };
	struct str_list bases = { 0 };
	struct mesh_err err = { 0 };
	json_t *config = json_object();
	(void)image_config_parse((const char *)data, n, &c, &err);
	image_config_clear(&c);
	json_decref(gojson_tree((const char *)data, n, GO_OF(GO_STRUCT, body_container)));
	manifests((const char *)data, n);
	members((const char *)data, n);
	CLEAN_SMAP struct str_map aliases = { 0 };
	CLEAN_STRS struct str_list build_args = { 0 };
	smap_set(&aliases, "a", "localhost/s/a");
	image_build_bases(text, &aliases, &build_args, &bases);
	(void)image_build_for_buildkit(text);
	(void)image_build_binds(text);
	(void)image_build_cpp_directive(text);
	strs_clear(&bases);
	(void)image_config_change(config, text, &err);
	json_decref(config);
	return 0;
}
