/* For LD_PRELOAD. While $TROUBLE.rename exists, a rename removes its target and fails, as it can on SMB.
 * While $TROUBLE.root exists, the root folder can't be opened, as in a sandbox. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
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

int open(const char *path, int flags, ...)
{
    va_list rest;
    int mode;

    va_start(rest, flags);
    mode = va_arg(rest, int);
    va_end(rest);
    if (strcmp(path, "/") != 0 || !has("root"))
        return ((int (*)(const char *, int, ...))dlsym(RTLD_NEXT, "open"))(path, flags, mode);
    errno = EACCES;
    return -1;
}
