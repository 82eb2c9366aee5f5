/* The work of publish.c with a NATS server. publish.h describes the command line. */
#include "publish.h"
#include "with_nats.h"

int main(int argc, char **argv)
{
    return run_member(argc, argv, &(struct system){open_connection, prepare, publish, nullptr});
}
