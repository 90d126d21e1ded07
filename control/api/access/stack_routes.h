/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the routes that a stack's key may call. All others are closed to it. Pure. */
#pragma once

enum stack_access {
	STACK_CLOSED,
	STACK_OPEN,    /* The handler shows only the stack's part, or has admission check the change. */
	STACK_NAMED,   /* The path names the key's stack. */
	STACK_IMAGE,   /* The path names an image of one of the stack's repositories. */
	STACK_READS,   /* The path names an object that the stack has or uses. */
	STACK_CHANGES, /* The path names an object of the stack. */
	STACK_ENTERS,  /* The path names a service or container of the stack that has no privilege. */
};

/* method and pattern are those of a row in the table of routes. */
enum stack_access stack_access_of(const char *method, const char *pattern);
