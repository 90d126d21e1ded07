// SPDX-License-Identifier: GPL-2.0-or-later
/* Linked into the sanitized helpers. The search for leaks needs /proc, which a helper loses when it changes its root. */
const char *__asan_default_options(void);

const char *__asan_default_options(void)
{
	return "detect_leaks=0";
}
