/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: gathers the nodes' facts for control/why, for its route, for the doctor and for events.
 * Loop: no callback comes from within why_ask_start.
 */
#pragma once

#include "control/api/common/handler.h"
#include "control/why/why.h"

/* ---- why_ask.c ---- */

/* s: the store as it is now; NULL: this node is no manager any more, or the API closes. facts are borrowed. */
typedef void (*why_asked)(void *arg, const struct store *s, struct why_facts *facts);
/* Calls done once, within a few seconds. watch: all nodes also watch for dropped packets, which takes a second. */
void why_ask_start(struct api *a, const struct store *s, const struct why_subject *subject, bool watch, why_asked done,
                   void *arg);
/* why_assess for a client: with the first failures that this manager remembers, and without passwords. */
void why_answer_of(struct api *a, const struct store *s, const struct why_subject *subject, struct why_facts *facts,
                   const struct findings *doctor, struct why_answer *out);

/* ---- why_events.c ---- */

/* Has the service that a change is about assessed soon, which may give an event. */
void api_why_on_store_event(struct api *a, const struct store_event *ev);
/* Before the API closes. */
void why_events_close(struct api *a);
/* Service id -> struct why_first; may be NULL. */
const struct map *why_events_firsts(const struct api *a);

/* ---- doctor.c ---- */

/* Each calls done once, unless r has ended by then. This one has the findings of all checks of nodes. */
void doctor_visit(struct req *r, bool connect, void (*done)(struct req *r, const struct findings *all));
/* Opens the connections of some services. ids and checked (doctor_checked_make) must live as long as r. */
void doctor_connect(struct req *r, const struct str_list *ids, struct map *checked,
                    void (*done)(struct req *r, const struct findings *none));

/* The callback may take the findings. */
typedef void (*doctor_surveyed)(void *arg, struct findings *all);
/* Runs the checks of all nodes, which open no connection to a task. It calls done once, unless it returns NULL. */
struct visit *doctor_survey(struct api *a, doctor_surveyed done, void *arg);
/* No callback follows. v may be NULL. */
void doctor_survey_cancel(struct visit *v);
/* For read-only users: the remedies lose what they quote from a spec, because it may come from an env file. */
void why_hide_values(struct why_answer *answer);
