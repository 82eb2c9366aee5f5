/* `OK(call)` ends the program if a call of this library fails. The call may pass `&err`. */
#include <gossip/gossip.h>

#include <stdio.h>
#include <stdlib.h>

#define OK(call) \
    do { \
        gossip_error_t *err = NULL; \
        gossip_status_t status = (call); \
        if (status != GOSSIP_OK) { \
            fprintf(stderr, "%s: %s %s\n", #call, gossip_status_name(status), gossip_error_message(err)); \
            exit(1); \
        } \
    } while (0)
