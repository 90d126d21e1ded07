/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A CDI file, whose accepted edits go into a config.json; and the label that lists a service's devices. */
#include "base/device/device.h"
#include "base/core/mem.h"
#include "control/agent/device/document.h"
#include "control/agent/device/edits.h"
#include "control/agent/oci/parts.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void as_file(const uint8_t *p, size_t n)
{
	json_t *root = NULL, *edits = json_object();
	json_t *config = json_pack("{s:{s:[s],s:{s:i,s:i}},s:[],s:{s:{}}}", "process", "env", "A=0", "user", "uid", 0,
	                           "gid", 0, "mounts", "linux", "resources");
	if (!document_parse(p, n, &root, NULL) && !cdi_edits_add(json_object_get(root, "containerEdits"), edits, NULL))
		(void)oci_edits_apply(config, edits);
	json_decref(config);
	json_decref(edits);
	json_decref(root);
}

static void as_label(const uint8_t *p, size_t n)
{
	CLEAN_FREE char *text = xstrndup((const char *)p, n);
	struct str_list parts = { 0 };
	device_list_split(text, &parts);
	for (size_t i = 0; i < parts.n; i++) {
		struct device d;
		if (!device_parse(parts.v[i], &d, NULL) && d.kind == DEVICE_FILE &&
		    (*d.name != '/' || *d.container != '/'))
			abort();
		device_fini(&d);
	}
	strs_clear(&parts);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	as_file(p, n);
	as_label(p, n);
	return 0;
}
