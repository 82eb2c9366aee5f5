/* Runs a periodic job in only one of its copies, until Ctrl-C.
 * guides/routing-keys.md in the manual explains it, and shows how to run it. */
#define _POSIX_C_SOURCE 200809L
#include <gossip/gossip.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static volatile sig_atomic_t stopping;

static void stop(int number) { stopping = number; }

static void check(gossip_status_t status, const char *what)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s: %s\n", what, gossip_status_name(status));
        exit(1);
    }
}

static void ignore(void *user_data, const gossip_event_t *request) /* nobody calls this topic */
{
    (void)user_data;
    (void)request;
}

static int owns(const gossip_pool_t *pool, const char *topic, const char *key)
{
    gossip_members_t *servers, *local;
    const gossip_member_t *owner;
    int result = 0;

    check(gossip_pool_servers(pool, topic, &servers), "servers");
    check(gossip_pool_local_node(pool, &local), "local node"); /* a list with only this node */
    if (gossip_members_owners(servers, key, strlen(key), &owner, 1) == 1) {
        const char *my_name = gossip_member_name(gossip_members_get(local, 0), nullptr);

        result = strcmp(gossip_member_name(owner, nullptr), my_name) == 0;
    }
    gossip_members_free(local);
    gossip_members_free(servers);
    return result;
}

int main()
{
    gossip_pool_t *pool;
    gossip_error_t *err;

    signal(SIGINT, stop);
    if (gossip_connect("shop", nullptr, nullptr, 30000, &pool, &err) != GOSSIP_OK) {
        fprintf(stderr, "%s\n", gossip_error_message(err));
        return 1;
    }
    check(gossip_pool_serve_with(pool, "cron", 1, ignore, nullptr, nullptr, nullptr), "serve");
    puts("this process is a candidate");

    while (!stopping) {
        if (owns(pool, "cron", "clean-up"))
            puts("cleaning up");
        sleep(1);
    }

    check(gossip_disconnect(pool, 5000, nullptr, nullptr), "disconnect");
    return 0;
}
