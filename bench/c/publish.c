/* Publications with this library. publish.h describes the command line. With `reliable` before the other arguments,
 * member 0 sends reliable messages to member 1 instead.
 */
#include "publish.h"
#include "with_gossip.h"

static void send_reliable(const char *data)
{
    OK(gossip_pool_send_reliable_to(pool, "member-1", data, size, TIMEOUT_MS, nullptr, &err));
}

int main(int argc, char **argv)
{
    is_reliable = argc > 1 && strcmp(argv[1], "reliable") == 0;
    const struct system system = {open_node, prepare, is_reliable ? send_reliable : publish, nullptr};

    return run_member(argc - is_reliable, argv + is_reliable, &system);
}
