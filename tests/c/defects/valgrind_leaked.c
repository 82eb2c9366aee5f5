// ctest: defect(lost in loss record)
// The suppressions must not hide a handle that the program has lost.
#include <gossip/gossip.h>

int main()
{
    gossip_interrupt_t *handle;
    if (gossip_interrupt_new(&handle) == GOSSIP_OK && gossip_interrupt_new(&handle) == GOSSIP_OK)
        gossip_interrupt_free(handle);
}
