/* For LD_PRELOAD. Once $PEER_HAS_CLOSED is 1, the frames of links cannot be sent, as if the peer had just closed its socket. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>

ssize_t send(int fd, const void *data, size_t len, int flags)
{
    /* A frame begins with its length in four bytes. */
    if (len > 4 && *(const char *)data == 0 && getenv("PEER_HAS_CLOSED")[0] == '1') {
        errno = EPIPE;
        return -1;
    }
    return ((ssize_t(*)(int, const void *, size_t, int))dlsym(RTLD_NEXT, "send"))(fd, data, len, flags);
}
