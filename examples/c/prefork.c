/* A parent that forks three workers: ./prefork. A node doesn't survive a fork, so each worker connects afterwards. */
#define _POSIX_C_SOURCE 200809L

#include <gossip/gossip.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

static int work()
{
    gossip_pool_t *pool;
    gossip_error_t *err;

    if (getuid() == 0 && (setgid(65534) != 0 || setuid(65534) != 0)) /* an unprivileged user */
        return 1;
    if (gossip_connect("example", nullptr, nullptr, 30000, &pool, &err) != GOSSIP_OK) {
        fprintf(stderr, "%s\n", gossip_error_message(err));
        return 1;
    }
    /* ... the loop of the worker ... */
    return gossip_disconnect(pool, 5000, nullptr, nullptr) != GOSSIP_OK;
}

int main()
{
    int status, succeeded = 0;

    for (int i = 0; i < 3; i++)
        if (fork() == 0)
            _exit(work());
    while (wait(&status) > 0) /* a real server starts another worker here */
        succeeded += status == 0;
    return succeeded != 3;
}
