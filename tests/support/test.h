/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: cmocka, after the standard headers that it needs and does not include. */
#ifndef TESTS_SUPPORT_TEST_H
#define TESTS_SUPPORT_TEST_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#endif
