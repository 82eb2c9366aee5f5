/* The work of publish.c with a Redis server. publish.h describes the command line. */
#include "publish.h"
#include "with_redis.h"

int main(int argc, char **argv)
{
    return run_member(argc, argv, &(struct system){open_connections, prepare, publish, flush});
}
