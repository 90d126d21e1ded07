/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For tests of refusals: what the core and the features say of a spec, without the checks of single fields. */
#pragma once

#include "control/manager/admission/admission.h"
#include "control/manager/admission/checks.h"

/* self: the id of the service, "" for a new one. */
static inline int check_spec(const struct store *s, const struct md_service_spec *spec, const char *self,
                             struct mesh_err *err)
{
	struct str_list warnings = { 0 };
	struct admission a = { .store = s, .tx = store_tx_new(s, 0), .warnings = &warnings };
	int rc = admission_check_service(s, spec, self, err);
	if (!rc)
		rc = admission_check_features(&a, spec, store_get(s, STORE_SERVICE, self), err);
	store_tx_free(a.tx);
	strs_clear(&warnings);
	return rc;
}
