/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: secrets and configs. */
#pragma once

#include "control/model/objects/common.h"

struct md_secret_spec {
	char *name;
	struct str_map labels;
	struct bytes data; /* never written to JSON */
	struct md_driver *driver, *templating;
};
struct md_secret {
	struct md_meta meta;
	struct md_secret_spec spec;
	/* Of secrets that the leader keeps (certificate.h); else NULL. */
	struct md_certificate *certificate;
	struct md_acme_account *account; /* internal */
};
struct md_config_spec {
	char *name;
	struct str_map labels;
	struct bytes data;
	struct md_driver *templating;
};
struct md_config {
	struct md_meta meta;
	struct md_config_spec spec;
};

extern const struct schema md_secret_spec_schema, md_secret_schema, md_config_spec_schema, md_config_schema;
