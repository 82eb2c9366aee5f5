/* For LD_PRELOAD. The files $TROUBLE.hang and $TROUBLE.slow delay each pwrite, with which workers append to journals.
 * $TROUBLE.sync makes fsync hang, and $TROUBLE.clock sets the time of day back by an hour. $TROUBLE.full makes both calls
 * fail, and $TROUBLE.asleep looks like a suspension of ten minutes. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static int has(const char *trouble)
{
    char name[PATH_MAX];

    snprintf(name, sizeof name, "%s.%s", getenv("TROUBLE"), trouble);
    return access(name, F_OK) == 0;
}

ssize_t pwrite64(int fd, const void *data, size_t len, off64_t offset)
{
    while (has("hang"))
        usleep(10000);
    if (has("slow"))
        usleep(30000);
    if (has("full"))
        return errno = ENOSPC, -1;
    return ((ssize_t(*)(int, const void *, size_t, off64_t))dlsym(RTLD_NEXT, "pwrite64"))(fd, data, len, offset);
}

int fsync(int fd)
{
    while (has("sync"))
        usleep(10000);
    if (has("full"))
        return errno = ENOSPC, -1;
    return ((int (*)(int))dlsym(RTLD_NEXT, "fsync"))(fd);
}

int clock_gettime(clockid_t clock, struct timespec *time)
{
    int result = ((int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime"))(clock, time);

    if (clock == CLOCK_REALTIME && has("clock"))
        time->tv_sec -= 3600;
    if (clock == CLOCK_BOOTTIME && has("asleep"))
        time->tv_sec += 600;
    return result;
}
