/* SPDX-License-Identifier: Apache-2.0 */
/* Preloaded into QEMU, this turns its image locks off, as on a SAN or on NFS with "nolock". */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

int fcntl64(int fd, int command, ...)
{
	va_list arguments;
	va_start(arguments, command);
	void *argument = va_arg(arguments, void *);
	va_end(arguments);

	if (command == F_OFD_GETLK)
		((struct flock *)argument)->l_type = F_UNLCK;
	if (command == F_OFD_GETLK || command == F_OFD_SETLK)
		return 0;
	return syscall(SYS_fcntl, fd, command, argument);
}
