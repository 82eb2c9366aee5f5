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

static void on_message(void *, const uint8_t *, size_t, const gossip_message_t *)
{
    sigset_t mask;

    CHECK(pthread_sigmask(SIG_BLOCK, nullptr, &mask) == 0);
    blocks_term = sigismember(&mask, SIGTERM);
    blocks_int = sigismember(&mask, SIGINT);
    callbacks++;
}

/* The first callback comes later, so that no thread has cached a mask. */
static void start()
{
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_msg = on_message};

    node = open_node("node");
    pool = open_pool(node, 1, &delegate);
    OK(gossip_start(node, &err));
}

static void run_a_callback()
{
    const int before = callbacks;

    OK(gossip_pool_send_reliable_to(pool, "node", "x", 1, PATIENCE_MS, nullptr, &err));
    EVENTUALLY(callbacks > before);
}

static void *check_callbacks(void *unused)
{
    EVENTUALLY(is_waiting && is_asleep(main_thread));
    if (node == nullptr)
        start();
    run_a_callback();
    CHECK(blocks_term);
    /* Other signals still reach the programs that a callback starts. */
    EVENTUALLY((run_a_callback(), !blocks_int));
    CHECK(blocks_term);
    CHECK(kill(getpid(), SIGTERM) == 0);
    return unused;
}

static sigset_t block_sigterm()
{
    sigset_t term;

    CHECK(sigemptyset(&term) == 0 && sigaddset(&term, SIGTERM) == 0);
    CHECK(pthread_sigmask(SIG_BLOCK, &term, nullptr) == 0);
    return term;
}

static void wait_for_sigterm()
{
    const sigset_t term = block_sigterm();
    pthread_t checker;
    int got = 0;

    CHECK(pthread_create(&checker, nullptr, check_callbacks, nullptr) == 0);
    is_waiting = 1;
    CHECK(sigwait(&term, &got) == 0 && got == SIGTERM);
    is_waiting = 0;
    CHECK(pthread_join(checker, nullptr) == 0);
    gossip_free(node);
    gossip_pool_free(pool);
    node = nullptr;
    CHECK(pthread_sigmask(SIG_UNBLOCK, &term, nullptr) == 0);
}

int main()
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
