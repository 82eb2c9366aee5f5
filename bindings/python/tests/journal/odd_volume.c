/* For LD_PRELOAD. While $TROUBLE.rename exists, a rename removes its target and fails, as it can on SMB.
 * While $TROUBLE.sockets exists, no Unix socket can be opened, as with systemd's RestrictAddressFamilies. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

static int has(const char *trouble)
{
    char name[PATH_MAX];

    snprintf(name, sizeof name, "%s.%s", getenv("TROUBLE"), trouble);
    return access(name, F_OK) == 0;
}

int rename(const char *from, const char *to)
{
    if (!has("rename"))
        return ((int (*)(const char *, const char *))dlsym(RTLD_NEXT, "rename"))(from, to);
    unlink(to);
    errno = EACCES;
    return -1;
}

int socket(int family, int type, int protocol)
{
    if (family != AF_UNIX || !has("sockets"))
        return ((int (*)(int, int, int))dlsym(RTLD_NEXT, "socket"))(family, type, protocol);
    errno = EAFNOSUPPORT;
    return -1;
}
