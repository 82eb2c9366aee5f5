/* Unwinds through libgossip.a and through another Rust library. */
#include <gossip/gossip.h>
#include <pthread.h>

int32_t other(void);

static void *cancel_itself(void *unused)
{
    pthread_cancel(pthread_self());
    return gossip_start(NULL, NULL) == GOSSIP_OK ? NULL : unused;
}

int main(void)
{
    pthread_t thread;
    void *result = NULL;

    if (other() != 7 || pthread_create(&thread, NULL, cancel_itself, NULL) != 0 || pthread_join(thread, &result) != 0)
        return 1;
    return result == PTHREAD_CANCELED ? 0 : 2;
}
