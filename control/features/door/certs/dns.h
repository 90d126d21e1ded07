/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the settings of the challenge dns-01: which names it proves, and with which credentials. Pure. */
#pragma once

#include "base/text/credentials.h"
#include "control/manager/store/store.h"
#include "control/model/routes/certificate.h"

/* Returns MESH_E_INVALID if a setting is wrong, or its secret is missing or damaged. */
[[nodiscard]] int dns01_check(const struct store *s, const struct md_acme_settings *settings, struct mesh_err *err);
bool dns01_proves(const struct md_acme_settings *settings, const char *host);
/* Returns the seconds between setting a record and asking the server to check it. */
unsigned dns01_wait_s(const struct md_acme_settings *settings);

/* Reads the secret that the settings name, if any. No value has a newline. */
[[nodiscard]] int dns01_variables(const struct store *s, const struct md_acme_settings *settings,
                                  struct credentials *out, struct mesh_err *err);
