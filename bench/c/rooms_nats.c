/* The work of rooms.c with a NATS server. rooms.h describes the command line. */
#include "rooms.h"
#include "with_nats.h"

int main(int argc, char **argv)
{
    return run_member(argc, argv, &(struct system){open_connection, prepare, publish, nullptr});
}
