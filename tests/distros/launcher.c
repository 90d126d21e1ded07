/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Starts FILE.elf under EMULATOR, where FILE is the launcher's own file. The program gets the launcher's argv[0], by
 * which mesh-shim chooses its job. A script cannot do this: the kernel drops the argv[0] of scripts.
 */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int main(int argc, char **argv)
{
	static char emulator[] = EMULATOR, set_argv0[] = "-0", program[PATH_MAX + sizeof(".elf")];
	if (argc < 1 || readlink("/proc/self/exe", program, PATH_MAX) < 0) {
		perror("/proc/self/exe");
		return 127;
	}
	strcat(program, ".elf");
	char **args = calloc((size_t)argc + 4, sizeof(*args));
	if (args) {
		args[0] = emulator;
		args[1] = set_argv0;
		args[2] = argv[0];
		args[3] = program;
		memcpy(args + 4, argv + 1, (size_t)(argc - 1) * sizeof(*args));
		execv(emulator, args);
	}
	perror(emulator);
	free(args);
	return 127;
}
