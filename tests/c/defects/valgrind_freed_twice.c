// ctest: defect(Invalid)
#include <gossip/gossip.h>

int main()
{
    gossip_interrupt_t *handle;
    if (gossip_interrupt_new(&handle) == GOSSIP_OK) {
        gossip_interrupt_free(handle);
        gossip_interrupt_free(handle);
    }
}
