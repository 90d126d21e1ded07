/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/scripts.h"

/* The assembler copies the file, and a NUL after it. */
#define SCRIPT(name, file)                                                                                             \
	__asm__(".pushsection .rodata\n.globl " #name "\n" #name ":\n.incbin \"cli/machine/" file "\"\n.byte 0\n"      \
	        ".popsection\n")
SCRIPT(script_check, "check.sh");
SCRIPT(script_install, "install.sh");
SCRIPT(script_remove, "remove.sh");
SCRIPT(script_pack, "pack.sh");
SCRIPT(script_describe, "describe.sh");
