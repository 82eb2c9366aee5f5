/*
 * PostgreSQL servers that know each other: members and messages as tables.
 *
 *     cc -shared -fPIC -I$(pg_config --includedir-server) gossip.c -o gossip.so $(pkg-config --cflags --libs gossip)
 *     cp gossip.so $(pg_config --pkglibdir)
 *
 *     shared_preload_libraries = 'gossip'          # postgresql.conf
 *     gossip.database = 'postgres'                 # where the tables are
 *     gossip.seeds = '10.0.0.2,10.0.0.3'           # this and all other keys: docs/reference/settings.md
 *     gossip.key_file = 'pool.key'                 # in the data directory; the same key on all hosts
 *
 *     SELECT * FROM gossip.members;
 *     INSERT INTO gossip.outbox VALUES ('hello');  -- goes to every other member, within a second of the commit
 *     SELECT * FROM gossip.inbox;                  -- delete what you have read; LISTEN gossip reports new rows
 *
 * The node lives in a background worker, because threads do not survive a fork. Only the process's own thread may call
 * PostgreSQL, and an ERROR there is a longjmp: so there are no callbacks, and everything comes through a queue, whose
 * descriptor the worker waits for. pg_reload_conf() announces new metadata and looks for new seeds.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "tcop/tcopprot.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include <gossip/gossip.h>

PG_MODULE_MAGIC;

enum { POOL = 1, BATCH = 64, KEYS = 256, OUTBOX_MS = 1000, GOODBYE_MS = 2000 };

static const char *const tables =
    "CREATE SCHEMA IF NOT EXISTS gossip; CREATE TABLE IF NOT EXISTS gossip.outbox (message text NOT NULL);"
    "CREATE TABLE IF NOT EXISTS gossip.members (name text PRIMARY KEY, addr text, state text, meta text);"
    "CREATE TABLE IF NOT EXISTS gossip.inbox (received timestamptz DEFAULT now(), sender text, message text);"
    "DELETE FROM gossip.members";

static char *database;
static struct { const char *key; char *value; } settings[KEYS]; /* NULL: not set */
static size_t node_keys, keys; /* the node's keys, then the pool's */
static gossip_t *node;
static gossip_pool_t *pool;
static gossip_queue_t *queue;

PGDLLEXPORT void _PG_init(void);
PGDLLEXPORT void gossip_worker(Datum argument);

/* Names and messages may contain any bytes. Invalid text is written as \x0102. */
static Datum text_of(const void *data, size_t len)
{
    text *bytes = cstring_to_text_with_len(data, (int)len);

    if (pg_verify_mbstr(GetDatabaseEncoding(), data, (int)len, true))
        return PointerGetDatum(bytes);
    return CStringGetTextDatum(DatumGetCString(DirectFunctionCall1(byteaout, PointerGetDatum(bytes))));
}

static void begin(void)
{
    SetCurrentStatementStartTimestamp(); /* what now() says */
    StartTransactionCommand();
    SPI_connect();
    PushActiveSnapshot(GetTransactionSnapshot());
}

static void commit(void)
{
    SPI_finish();
    PopActiveSnapshot();
    CommitTransactionCommand();
    pgstat_report_stat(true);
}

static void run(const char *statement, int count, Datum *arguments)
{
    Oid types[] = {TEXTOID, TEXTOID, TEXTOID, TEXTOID};

    SPI_execute_with_args(statement, count, types, arguments, NULL, false, 0);
}

static void write_event(const gossip_event_t *event)
{
    const gossip_member_t *member = gossip_event_member(event);
    const gossip_record_t *record = gossip_event_record(event);
    size_t name_len, len;

    if (gossip_event_type(event) == GOSSIP_EVENT_MESSAGE) {
        const char *name = gossip_message_sender_name(gossip_event_message(event), &name_len);
        const uint8_t *data = gossip_event_data(event, &len);
        run("INSERT INTO gossip.inbox (sender, message) VALUES ($1, $2)", 2,
            (Datum[]){text_of(name, name_len), text_of(data, len)});
        run("NOTIFY gossip", 0, NULL);
    } else if (member != NULL) {
        const char *name = gossip_member_name(member, &name_len), *addr = gossip_member_addr_text(member);
        const char *state = gossip_state_name(gossip_member_state(member));
        const uint8_t *meta = gossip_member_meta(member, &len);
        run("INSERT INTO gossip.members VALUES ($1, $2, $3, $4) ON CONFLICT (name) DO UPDATE"
            " SET addr = excluded.addr, state = excluded.state, meta = excluded.meta", 4,
            (Datum[]){text_of(name, name_len), CStringGetTextDatum(addr), CStringGetTextDatum(state),
                      text_of(meta, len)});
    } else if (record != NULL) {
        ereport(gossip_record_level(record) <= GOSSIP_LOG_WARN ? WARNING : LOG,
                errmsg("gossip: %s %s", gossip_record_message(record), gossip_record_fields(record)));
    }
}

/* AGAIN isn't a failure: the change is being sent. */
static void warn(gossip_status_t status, gossip_error_t *err)
{
    if (status != GOSSIP_OK && status != GOSSIP_ERR_AGAIN)
        ereport(WARNING, errmsg("gossip: %s", gossip_error_message(err)));
    gossip_error_free(err);
}

/* Sends some messages, but not all, so that events and signals aren't delayed. Returns true if there may be more.
 * Messages that don't fit in the broadcast queue are put back. */
static bool send_outbox(void)
{
    SPITupleTable *rows;
    uint64 count, sent = 0;

    SPI_execute("DELETE FROM gossip.outbox WHERE ctid = ANY (ARRAY(SELECT ctid FROM gossip.outbox LIMIT 64))"
                " RETURNING message", false, 0);
    rows = SPI_tuptable, count = SPI_processed;
    for (bool has_room = true; sent < count && has_room; sent += has_room) {
        char *message = SPI_getvalue(rows->vals[sent], rows->tupdesc, 1);
        gossip_error_t *err;
        gossip_status_t status = gossip_pool_broadcast(pool, message, strlen(message), 0, &err);
        has_room = status != GOSSIP_ERR_AGAIN;
        warn(status, err);
    }
    for (uint64 i = sent; i < count; i++)
        run("INSERT INTO gossip.outbox VALUES ($1)", 1, (Datum[]){SPI_getbinval(rows->vals[i], rows->tupdesc, 1, &(bool){false})});
    return count > 0 && sent == count;
}

/* Leaves, so that the others see this server as left and not as dead. */
static void end_node(int code, Datum argument)
{
    gossip_leave(node, GOODBYE_MS, NULL);
    gossip_pool_free(pool);
    gossip_free(node);
    gossip_queue_free(queue);
}

static gossip_fd_t start_node(void)
{
    const uint64_t wanted = ~(UINT64_C(1) << GOSSIP_EVENT_PING_COMPLETE); /* which would wake the worker each second */
    gossip_config_t *config = NULL;
    gossip_pool_config_t *lan = NULL;
    gossip_error_t *err = NULL;
    gossip_status_t status = gossip_config_new(&config);
    gossip_fd_t fd;

    gossip_pool_config_new(POOL, GOSSIP_PRESET_LAN, &lan, NULL);
    for (size_t i = 0; i < keys && status == GOSSIP_OK; i++)
        if (settings[i].value != NULL)
            status = i < node_keys ? gossip_config_set(config, settings[i].key, settings[i].value, &err)
                                   : gossip_pool_config_set(lan, settings[i].key, settings[i].value, &err);
    if (status != GOSSIP_OK || gossip_queue_new(10000, 64 << 20, &queue) != GOSSIP_OK ||
        gossip_pool_config_set_queue(lan, queue, 0, GOSSIP_ASK_NOTHING, &err) != GOSSIP_OK ||
        gossip_pool_config_set_queue_events(lan, wanted, &err) != GOSSIP_OK ||
        gossip_new(config, &node, &err) != GOSSIP_OK ||
        gossip_set_log_queue(node, GOSSIP_LOG_INFO, queue, 0, &err) != GOSSIP_OK ||
        gossip_register_pool(node, lan, NULL, &pool, &err) != GOSSIP_OK || gossip_start(node, &err) != GOSSIP_OK ||
        gossip_queue_fd(queue, &fd) != GOSSIP_OK)
        ereport(FATAL, errmsg("gossip did not start: %s", gossip_error_message(err))); /* tried again in a while */
    gossip_config_free(config);
    gossip_pool_config_free(lan);
    return fd;
}

static void reload(void)
{
    const char *meta = GetConfigOption("gossip.meta", false, false);
    const char *seeds = GetConfigOption("gossip.seeds", false, false);
    char *copy = pstrdup(seeds != NULL ? seeds : ""), *rest = copy;
    gossip_error_t *err;
    gossip_status_t status = gossip_pool_update_node(pool, meta, meta != NULL ? strlen(meta) : 0, 0, &err);

    warn(status, err);
    for (const char *seed; (seed = strtok_r(rest, ", ", &rest)) != NULL;) {
        status = gossip_pool_add_seeds(pool, &seed, 1, &err);
        warn(status, err);
    }
    pfree(copy);
}

void gossip_worker(Datum argument)
{
    gossip_event_t *event;
    gossip_fd_t fd;
    bool has_more = false;

    pqsignal(SIGTERM, die);
    pqsignal(SIGHUP, SignalHandlerForConfigReload);
    BackgroundWorkerUnblockSignals();
    BackgroundWorkerInitializeConnection(database, NULL, 0);
    begin();
    SPI_execute(tables, false, 0);
    commit();
    before_shmem_exit(end_node, 0);
    for (fd = start_node();;) {
        WaitLatchOrSocket(MyLatch, WL_LATCH_SET | WL_SOCKET_READABLE | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, fd,
                          has_more ? 0 : OUTBOX_MS, PG_WAIT_EXTENSION);
        ResetLatch(MyLatch);
        CHECK_FOR_INTERRUPTS(); /* ends the process after a SIGTERM */
        if (ConfigReloadPending) {
            ConfigReloadPending = false;
            ProcessConfigFile(PGC_SIGHUP);
            reload();
        }
        begin();
        for (int i = 0; i < BATCH && gossip_queue_poll(queue, 0, &event) == GOSSIP_OK; i++) {
            write_event(event);
            gossip_event_free(event);
        }
        has_more = send_outbox();
        commit();
    }
}

static void define(const char *key, const char *about)
{
    bool reloads = strcmp(key, "seeds") == 0 || strcmp(key, "meta") == 0;

    settings[keys].key = key;
    DefineCustomStringVariable(psprintf("gossip.%s", key), about, NULL, &settings[keys++].value, NULL,
                               reloads ? PGC_SIGHUP : PGC_POSTMASTER, 0, NULL, NULL, NULL);
}

void _PG_init(void)
{
    BackgroundWorker worker = {.bgw_name = "gossip", .bgw_library_name = "gossip", .bgw_function_name = "gossip_worker",
                               .bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION,
                               .bgw_start_time = BgWorkerStart_RecoveryFinished, .bgw_restart_time = 5};
    const char *key, *about;

    if (!process_shared_preload_libraries_in_progress)
        ereport(ERROR, errmsg("gossip must be in shared_preload_libraries"));
    DefineCustomStringVariable("gossip.database", "where the tables are", NULL, &database, "postgres", PGC_POSTMASTER,
                               0, NULL, NULL, NULL);
    for (size_t i = 0; gossip_config_key_at(i, &key, NULL, NULL, &about) == GOSSIP_OK; i++)
        define(key, about);
    node_keys = keys;
    for (size_t i = 0; keys < KEYS && gossip_pool_config_key_at(i, &key, NULL, NULL, &about) == GOSSIP_OK; i++)
        if (strcmp(key, "name") != 0) /* use the node's value */
            define(key, about);
    RegisterBackgroundWorker(&worker);
}
