/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the texts of the scripts check.sh, install.sh, remove.sh (run on other machines) and pack.sh, describe.sh (run here). */
#pragma once

extern const char script_check[], script_install[], script_remove[], script_pack[], script_describe[];

/* The assembler copies the file, and a NUL after it. */
#define SCRIPT(name, file)                                                                                             \
	__asm__(".pushsection .rodata\n.globl " #name "\n" #name ":\n.incbin \"" file "\"\n.byte 0\n"                  \
	        ".popsection\n")
