/* The work of rooms.c with a Redis server. rooms.h describes the command line. */
#include "rooms.h"
#include "with_redis.h"

int main(int argc, char **argv)
{
    return run_member(argc, argv, &(struct system){open_connections, prepare, publish, flush});
}
