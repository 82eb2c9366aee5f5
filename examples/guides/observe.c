/* Prints the log in its own format, and the metrics for each line of its input.
 * languages/c.md in the manual explains it, and shows how to run it. */
#include <gossip/gossip.h>
#include <stdio.h>
#include <stdlib.h>

/* Runs on a thread of the library, for one record at a time. */
static void write_log(void *file, const gossip_record_t *record)
{
    const char *level = gossip_log_level_name(gossip_record_level(record));

    fprintf(file, "[%s] %s %s\n", level, gossip_record_message(record), gossip_record_fields(record));
}

static void print_metrics(const gossip_t *node)
{
    gossip_status_t status = GOSSIP_ERR_BUFFER_TOO_SMALL;
    size_t len = 0;

    while (status == GOSSIP_ERR_BUFFER_TOO_SMALL) {
        size_t size = len + 4096; /* the text can grow between two calls */
        char *text = malloc(size);

        if (text == nullptr)
            return;
        status = gossip_metrics_text(node, text, size, &len);
        if (status == GOSSIP_OK)
            fputs(text, stdout);
        free(text);
    }
    if (status != GOSSIP_OK)
        fprintf(stderr, "no metrics: %s\n", gossip_status_message(status));
}

static int fail(gossip_error_t *err)
{
    fprintf(stderr, "%s\n", gossip_error_message(err));
    gossip_error_free(err);
    return 1;
}

int main()
{
    gossip_pool_t *pool;
    gossip_error_t *err;
    char line[256];

    if (gossip_connect("shop", nullptr, nullptr, 30000, &pool, &err) != GOSSIP_OK)
        return fail(err);
    const gossip_t *node = gossip_pool_node(pool);
    /* stderr becomes the first argument of write_log. NULL: no function has to destroy it afterwards. */
    if (gossip_set_log(node, GOSSIP_LOG_DEBUG, write_log, stderr, nullptr, &err) != GOSSIP_OK)
        return fail(err);

    puts("press Enter for the metrics, or Ctrl-D to stop");
    while (fgets(line, sizeof line, stdin) != nullptr)
        print_metrics(node);
    if (gossip_disconnect(pool, 5000, nullptr, &err) != GOSSIP_OK)
        return fail(err);
    return 0;
}
