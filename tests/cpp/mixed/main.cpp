// Files with and without exceptions make one program.
#include <gossip/gossip.hpp>

bool gets_a_code();

int main()
{
    try {
        gossip::config().set("name", "\xff");
    } catch (const gossip::error &) {
        return gets_a_code() ? 0 : 2;
    }
    return 1;
}
