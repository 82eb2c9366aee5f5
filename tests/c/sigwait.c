/* While the main thread is in sigwait, Linux shows the awaited signals as unblocked. Callbacks must block them all the
 * same, or the next one kills the process. */
// ctest: not_with(valgrind qemu), because the library reads the signal masks from /proc, which shows theirs.
#include "check.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/prctl.h>

static gossip_t *node;
static gossip_pool_t *pool;
static long main_thread;
static atomic_int is_waiting, callbacks, blocks_term, blocks_int;

static void on_message(void *user_data, const uint8_t *data, size_t len, const gossip_message_t *message)
{
    sigset_t mask;

    (void)user_data, (void)data, (void)len, (void)message;
    CHECK(pthread_sigmask(SIG_BLOCK, NULL, &mask) == 0);
    blocks_term = sigismember(&mask, SIGTERM);
    blocks_int = sigismember(&mask, SIGINT);
    callbacks++;
}

/* The first callback comes later, so that no thread has cached a mask. */
static void start(void)
{
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_msg = on_message};

    node = open_node("node");
    pool = open_pool(node, 1, &delegate);
    OK(gossip_start(node, &err));
}

static void run_a_callback(void)
{
    const int before = callbacks;

    OK(gossip_pool_send_reliable_to(pool, "node", "x", 1, PATIENCE_MS, NULL, &err));
    EVENTUALLY(callbacks > before);
}

static void *check_callbacks(void *unused)
{
    EVENTUALLY(is_waiting && is_asleep(main_thread));
    if (node == NULL)
        start();
    run_a_callback();
    CHECK(blocks_term);
    /* Other signals still reach the programs that a callback starts. */
    EVENTUALLY((run_a_callback(), !blocks_int));
    CHECK(blocks_term);
    CHECK(kill(getpid(), SIGTERM) == 0);
    return unused;
}

static sigset_t block_sigterm(void)
{
    sigset_t term;

    CHECK(sigemptyset(&term) == 0 && sigaddset(&term, SIGTERM) == 0);
    CHECK(pthread_sigmask(SIG_BLOCK, &term, NULL) == 0);
    return term;
}

static void wait_for_sigterm(void)
{
    const sigset_t term = block_sigterm();
    pthread_t checker;
    int got = 0;

    CHECK(pthread_create(&checker, NULL, check_callbacks, NULL) == 0);
    is_waiting = 1;
    CHECK(sigwait(&term, &got) == 0 && got == SIGTERM);
    is_waiting = 0;
    CHECK(pthread_join(checker, NULL) == 0);
    gossip_free(node);
    gossip_pool_free(pool);
    node = NULL;
    CHECK(pthread_sigmask(SIG_UNBLOCK, &term, NULL) == 0);
}

int main(void)
{
    start_watchdog();
    main_thread = thread_id();

    /* Blocked before the start, as the manual advises. */
    block_sigterm();
    start();
    wait_for_sigterm();

    /* Blocked after the start. */
    start();
    wait_for_sigterm();

    /* Another thread starts the node. */
    wait_for_sigterm();

    /* A process that has dropped its privileges can't read most of its files in /proc. */
    CHECK(getuid() != 0 || setuid(65534) == 0);
    CHECK(prctl(PR_SET_DUMPABLE, 0) == 0);
    block_sigterm();
    start();
    wait_for_sigterm();
    _exit(0); /* LeakSanitizer would fail for the same reason */
}
