/* The setting map_file, through gossip_open. */
#include "queue.h"

#include <glob.h>
#include <unistd.h>

static gossip_t *node;
static gossip_pool_t *pool;

static gossip_status_t open_with(const char *map_file, gossip_error_t **err)
{
    const char *settings[] = {"bind_addr", "127.0.0.1", "bind_port", "0", "map_size", "1MiB", "map_file", map_file, nullptr};

    return gossip_open(settings, nullptr, &node, &pool, err);
}

static void close_node()
{
    gossip_free(node);
    gossip_pool_free(pool);
}

static void is_refused(const char *map_file, const char *cause)
{
    gossip_error_t *err;

    EXPECT(GOSSIP_ERR_CONFIG, open_with(map_file, &err));
    CHECK(strcmp(gossip_error_field(err), "map_file") == 0 && strstr(gossip_error_message(err), cause) != nullptr);
    gossip_error_free(err);
}

/* A journal that begins during the last save stays for the next one. */
static void remove_journals()
{
    glob_t found = {};

    if (glob("flags.map.jnl-*", 0, nullptr, &found) == 0)
        for (size_t i = 0; i < found.gl_pathc; i++)
            CHECK(unlink(found.gl_pathv[i]) == 0);
    globfree(&found);
}

int main()
{
    const char *temporary = getenv("TMPDIR");
    char folder[] = "gossip-map-XXXXXX", value[8];
    size_t len;

    start_watchdog();
    CHECK(chdir(temporary != nullptr && *temporary != 0 ? temporary : "/tmp") == 0);
    CHECK(mkdtemp(folder) != nullptr && chdir(folder) == 0);
    OK(open_with("flags.map", &err));
    OK(gossip_pool_put(pool, "first", "1", 1, GOSSIP_PUT_SHARED, 0, &err));
    OK(gossip_pool_put(pool, "flag", "on", 2, GOSSIP_PUT_SHARED, 0, &err));
    close_node();

    OK(open_with(" flags.map\r\n", &err));
    EXPECT(GOSSIP_OK, gossip_pool_get(pool, "flag", value, sizeof value, &len, nullptr));
    CHECK(len == 2 && memcmp(value, "on", 2) == 0);
    close_node();

    is_refused(" ", "white space");
    is_refused("volume/flags.map", "needs the folder");
    CHECK(unlink("flags.map") == 0 && unlink("flags.map.lock") == 0 && unlink("flags.map.saver") == 0);
    remove_journals();
    CHECK(chdir("..") == 0 && rmdir(folder) == 0);
    EVENTUALLY(is_single_threaded(SANITIZER));
    return 0;
}
