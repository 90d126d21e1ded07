/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what "meshctl doctor" says of labels that have no effect. A guard is an error, any other label a note. Pure. */
#pragma once

#include "control/doctor/findings.h"
#include "control/manager/store/store.h"
#include "control/model/labels/idle_labels.h"

void doctor_labels_find(const struct store *s, struct findings *out);
/* Adds those of an object that only its node knows, and empties idle. kind: "container". */
void doctor_labels_report(const char *kind, const char *name, struct md_idle_labels *idle, struct doctor_report *out);
