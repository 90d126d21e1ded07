/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role:   checks a service spec with the engine's error texts, and replaces names in it by ids. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/objects/container_spec.h"

/* Fills in the defaults that the engine shows, and checks each field. MESH_E_INVALID, MESH_E_UNSUPPORTED. */
[[nodiscard]] int service_spec_check(struct md_service_spec *s, struct mesh_err *err);
/* With the engine's error texts; of_service: those for a service's spec, else for a container. */
[[nodiscard]] int health_check(const struct md_health *h, bool of_service, struct mesh_err *err);
/* Names of services and networks: 63 letters, digits, '-' and '_', beginning and ending with one of the first two. */
[[nodiscard]] int admission_check_name(const char *name, struct mesh_err *err);
/* Adds a warning for each field that the engine supports and that is ignored here. */
void service_spec_warn(const struct md_service_spec *s, struct str_list *warnings);
/* Replaces network names by ids and moves all networks to the task's spec; checks that secrets and configs exist. */
[[nodiscard]] int service_spec_resolve(const struct store *s, struct md_service_spec *spec, struct mesh_err *err);
/* Chooses a name that no service has, like "brave_heron". */
void service_spec_name(struct md_service_spec *spec, const struct store *s, struct mesh_rng *rng);
