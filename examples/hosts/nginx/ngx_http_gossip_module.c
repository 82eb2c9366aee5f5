/*
 * A page that shows which nginx servers there are, and the last messages that were broadcast to them.
 *
 *     http {
 *         gossip_listen 10.0.0.1:7946;            # TCP and UDP
 *         gossip name web1;                       # keys of a node and its pool: docs/reference/settings.md
 *         gossip seeds 10.0.0.2,10.0.0.3;
 *         gossip key_file /var/lib/nginx/pool.key; # the same key on all hosts, readable by the workers' user
 *         server { location = /cluster { gossip_page; } }
 *     }
 *
 * nginx binds the port, as root, and keeps it over reloads. The node lives in the first worker, because threads do not
 * survive a fork. After a reload the next worker waits until the old one has shut its node down. Traffic is queued
 * in the sockets meanwhile, so other members see only a restart. All workers show the page, from shared memory.
 */
#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>
#include <gossip/gossip.h>

enum { POOL = 1, BATCH = 64, RETRY_MS = 20, GOODBYE_MS = 1000, PEERS = 8, MESSAGES = 16, TEXT = 512, PAGE = 1 << 18 };

typedef struct { gossip_config_t *node; gossip_pool_config_t *pool; ngx_shm_zone_t *zone; } settings_t;
typedef struct { ngx_uint_t reloads; size_t size; u_char page[PAGE]; } shared_t;
#define MUTEX (&((ngx_slab_pool_t *)settings->zone->shm.addr)->mutex) /* the master unlocks it if its owner dies */
extern ngx_module_t ngx_http_gossip_module;

/* Set by the master, and so the same in its workers. */
static settings_t *settings;
static shared_t *shared;
static ngx_uint_t reloads;
static ngx_socket_t sockets[2];
static ngx_fd_t turn = NGX_INVALID_FILE; /* locked by the worker that has the node, until that ends or dies */

static ngx_connection_t *watched, no_connection = {.fd = -1};
static ngx_event_t retry = {.data = &no_connection, .cancelable = 1};
static gossip_t *node;
static gossip_pool_t *pool;
static gossip_queue_t *queue;
static size_t received; /* the number of messages; the latest are kept */
static u_char messages[MESSAGES][TEXT];

/* Names and messages may contain any bytes: control characters become blanks, so that each is one line. */
static u_char *end_line(u_char *start, u_char *end)
{
    for (; start < end; start++)
        *start = *start < ' ' ? ' ' : *start;
    *end = '\n';
    return end + 1;
}

static void write_page(void)
{
    u_char *to = shared->page, *end = to + PAGE - 1;
    const gossip_member_t *member;
    gossip_members_t *members = NULL;

    gossip_pool_members(pool, &members);
    for (size_t i = 0; (member = gossip_members_get(members, i)) != NULL && end - to > 2 * MESSAGES * TEXT; i++) {
        const char *state = gossip_state_name(gossip_member_state(member)), *name = gossip_member_name(member, NULL);
        to = end_line(to, ngx_slprintf(to, end, "member %s %s %s", state, gossip_member_addr_text(member), name));
    }
    gossip_members_free(members);
    for (size_t i = received - ngx_min(received, MESSAGES); i < received; i++)
        to = end_line(to, ngx_slprintf(to, end, "message %s", messages[i % MESSAGES]));
    shared->size = (size_t)(to - shared->page);
}

static void end_node(ngx_cycle_t *cycle)
{
    if (node == NULL)
        return;
    ngx_close_connection(watched);
    if (shared->reloads == reloads) /* else the next worker is the same member */
        gossip_leave(node, GOODBYE_MS, NULL);
    gossip_shutdown(node, GOODBYE_MS, NULL); /* without it, a reload would count as a crash */
    gossip_pool_free(pool);
    gossip_free(node), node = NULL;
    gossip_queue_free(queue);
    ngx_close_file(turn);
}

static void on_readable(ngx_event_t *readable)
{
    gossip_event_t *event;
    size_t len;

    if (((ngx_connection_t *)readable->data)->close) { /* the worker should exit after its last request */
        end_node(NULL);
        return;
    }
    for (int i = 0; i < BATCH && gossip_queue_poll(queue, 0, &event) == GOSSIP_OK; i++) {
        const gossip_record_t *record = gossip_event_record(event);
        const uint8_t *data = gossip_event_data(event, &len);
        if (gossip_event_type(event) == GOSSIP_EVENT_MESSAGE)
            ngx_snprintf(messages[received++ % MESSAGES], TEXT, "%*s%Z", ngx_min(len, TEXT - 1), data);
        if (record != NULL)
            ngx_log_error(NGX_LOG_NOTICE, readable->log, 0, "gossip: %s %s", gossip_record_message(record),
                          gossip_record_fields(record));
        gossip_event_free(event);
    }
    ngx_shmtx_lock(MUTEX);
    write_page();
    ngx_shmtx_unlock(MUTEX);
}

static void start_node(ngx_event_t *timer)
{
    gossip_error_t *err = NULL;
    gossip_fd_t fd, own[2];
    char peer[GOSSIP_ADDR_TEXT_SIZE], *line = (char *)shared->page;

    if (ngx_exiting || ngx_trylock_fd(turn) != 0) { /* the worker before this one still has the port */
        ngx_add_timer(timer, RETRY_MS);
        return;
    }
    own[0] = dup(sockets[0]), own[1] = dup(sockets[1]); /* nginx closes its own */
    if (gossip_queue_new(10000, 64 << 20, &queue) == GOSSIP_OK &&
        gossip_pool_config_set_queue(settings->pool, queue, 0, GOSSIP_ASK_NOTHING, &err) == GOSSIP_OK &&
        gossip_pool_config_set_queue_events(settings->pool, ~(UINT64_C(1) << GOSSIP_EVENT_PING_COMPLETE), &err) == 0 &&
        gossip_new_with_sockets(settings->node, own, 2, &node, &err) == GOSSIP_OK &&
        gossip_set_log_queue(node, GOSSIP_LOG_INFO, queue, 0, &err) == GOSSIP_OK &&
        gossip_register_pool(node, settings->pool, NULL, &pool, &err) == GOSSIP_OK &&
        gossip_start(node, &err) == GOSSIP_OK && gossip_queue_fd(queue, &fd) == GOSSIP_OK &&
        (watched = ngx_get_connection(dup(fd), timer->log)) != NULL) {
        watched->idle = 1; /* nginx calls the handlers of idle connections when the worker should exit */
        watched->read->handler = on_readable;
        watched->read->log = timer->log;
        ngx_add_event(watched->read, NGX_READ_EVENT, 0);
        for (int i = 0; i < PEERS && sscanf(line, "member %*s %63s", peer) == 1; i++, line = strchr(line, '\n') + 1)
            gossip_pool_add_seeds(pool, (const char *[]){peer}, 1, NULL); /* a member that the last worker knew */
        return;
    }
    ngx_log_error(NGX_LOG_ALERT, timer->log, 0, "gossip did not start: %s", gossip_error_message(err));
    gossip_error_free(err);
    gossip_free(node), node = NULL;
}

static ngx_int_t in_master(ngx_cycle_t *cycle)
{
    ngx_listening_t *bound = cycle->listening.elts;

    settings = ngx_http_cycle_get_module_main_conf(cycle, ngx_http_gossip_module);
    if ((shared = settings != NULL && settings->zone != NULL ? settings->zone->data : NULL) == NULL)
        return NGX_OK;
    reloads = ++shared->reloads;
    for (ngx_uint_t i = 0; i < cycle->listening.nelts; i++)
        if (bound[i].handler == ngx_close_connection) {
            sockets[bound[i].type == SOCK_DGRAM] = bound[i].fd;
            bound[i].reuseport = 1, bound[i].worker = NGX_MAX_PROCESSES; /* so that no worker accepts on it */
        }
    if (turn == NGX_INVALID_FILE)
        turn = ngx_open_file(cycle->lock_file.data, NGX_FILE_RDWR, NGX_FILE_CREATE_OR_OPEN, NGX_FILE_DEFAULT_ACCESS);
    return turn == NGX_INVALID_FILE ? NGX_ERROR : NGX_OK;
}

static ngx_int_t in_worker(ngx_cycle_t *cycle)
{
    retry.handler = start_node, retry.log = cycle->log;
    if (shared != NULL && ngx_process == NGX_PROCESS_WORKER && ngx_worker == 0)
        start_node(&retry);
    return NGX_OK;
}

static ngx_int_t serve_page(ngx_http_request_t *request)
{
    ngx_http_complex_value_t page = {.value = {0, ngx_palloc(request->pool, PAGE)}};

    if (shared == NULL || page.value.data == NULL)
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    ngx_shmtx_lock(MUTEX);
    ngx_memcpy(page.value.data, shared->page, page.value.len = shared->size);
    ngx_shmtx_unlock(MUTEX);
    return ngx_http_send_response(request, NGX_HTTP_OK, &(ngx_str_t)ngx_string("text/plain"), &page);
}

static char *set_page(ngx_conf_t *cf, ngx_command_t *command, void *conf)
{
    ((ngx_http_core_loc_conf_t *)ngx_http_conf_get_module_loc_conf(cf, ngx_http_core_module))->handler = serve_page;
    return NGX_CONF_OK;
}

static ngx_int_t init_zone(ngx_shm_zone_t *zone, void *before)
{
    zone->data = before != NULL ? before : ngx_slab_calloc((ngx_slab_pool_t *)zone->shm.addr, sizeof(shared_t));
    return zone->data != NULL ? NGX_OK : NGX_ERROR;
}

static char *set_listen(ngx_conf_t *cf, ngx_command_t *command, void *conf)
{
    ngx_url_t url = {.url = ((ngx_str_t *)cf->args->elts)[1], .listen = 1, .default_port = 7946};
    ngx_shm_zone_t *zone =
        ngx_shared_memory_add(cf, &(ngx_str_t)ngx_string("gossip"), 2 * sizeof(shared_t), &ngx_http_gossip_module);

    if (zone == NULL || ngx_parse_url(cf->pool, &url) != NGX_OK)
        return url.err != NULL ? url.err : NGX_CONF_ERROR;
    for (int i = 0; i < 2; i++) {
        ngx_listening_t *bound = ngx_create_listening(cf, url.addrs[0].sockaddr, url.addrs[0].socklen);
        if (bound == NULL)
            return NGX_CONF_ERROR;
        bound->type = i == 0 ? SOCK_STREAM : SOCK_DGRAM;
        bound->logp = &cf->cycle->new_log;
        bound->handler = ngx_close_connection; /* identifies these two sockets later */
    }
    zone->init = init_zone;
    ((settings_t *)conf)->zone = zone;
    return NGX_CONF_OK;
}

static char *set_key(ngx_conf_t *cf, ngx_command_t *command, void *conf)
{
    ngx_str_t *words = cf->args->elts;
    const char *key = (char *)words[1].data, *value = (char *)words[2].data;
    settings_t *to = conf;
    gossip_error_t *err = NULL;

    if ((gossip_config_get(to->node, key, NULL, 0, NULL) == GOSSIP_ERR_CONFIG /* so it must be a pool key */
             ? gossip_pool_config_set(to->pool, key, value, &err)
             : gossip_config_set(to->node, key, value, &err)) == GOSSIP_OK)
        return NGX_CONF_OK;
    ngx_conf_log_error(NGX_LOG_EMERG, cf, 0, "%s", gossip_error_message(err));
    gossip_error_free(err);
    return NGX_CONF_ERROR;
}

static void free_settings(void *data)
{
    gossip_config_free(((settings_t *)data)->node);
    gossip_pool_config_free(((settings_t *)data)->pool);
}

static void *create_settings(ngx_conf_t *cf)
{
    ngx_pool_cleanup_t *cleanup = ngx_pool_cleanup_add(cf->pool, sizeof(settings_t));
    settings_t *new = cleanup != NULL ? cleanup->data : NULL;

    if (new == NULL || gossip_config_new(&new->node) != GOSSIP_OK ||
        gossip_pool_config_new(POOL, GOSSIP_PRESET_LAN, &new->pool, NULL) != GOSSIP_OK)
        return NULL;
    new->zone = NULL, cleanup->handler = free_settings;
    return new;
}

static ngx_command_t commands[] = {
    {ngx_string("gossip_listen"), NGX_HTTP_MAIN_CONF | NGX_CONF_TAKE1, set_listen, NGX_HTTP_MAIN_CONF_OFFSET, 0, NULL},
    {ngx_string("gossip"), NGX_HTTP_MAIN_CONF | NGX_CONF_TAKE2, set_key, NGX_HTTP_MAIN_CONF_OFFSET, 0, NULL},
    {ngx_string("gossip_page"), NGX_HTTP_LOC_CONF | NGX_CONF_NOARGS, set_page, 0, 0, NULL},
    ngx_null_command};
static ngx_http_module_t context = {.create_main_conf = create_settings};
ngx_module_t ngx_http_gossip_module = {NGX_MODULE_V1, &context, commands, NGX_HTTP_MODULE, NULL, in_master, in_worker,
                                       NULL, NULL, end_node, NULL, NGX_MODULE_V1_PADDING};
