/* datagrams HOST PORT SECONDS
 *
 * Sends datagrams of 200 bytes, with a pause of 100 µs after each, and reads any echoes. It prints their number as a line
 * of JSON. It sends at least one.
 */
#include "basics.h"

#include <arpa/inet.h>
#include <string.h>
#include <unistd.h>

constexpr int SIZE = 200;
constexpr int PAUSE_US = 100;

int main(int argc, char **argv)
{
    struct sockaddr_in server = {.sin_family = AF_INET};
    char datagram[SIZE];
    long sent = 0;

    if (argc != 4 || inet_pton(AF_INET, argv[1], &server.sin_addr) != 1)
        return 2;
    server.sin_port = htons((uint16_t)atoi(argv[2]));
    memset(datagram, 'x', sizeof datagram);
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    if (connect(fd, (void *)&server, sizeof server) < 0)
        die("connect");
    const double end = seconds_on(CLOCK_MONOTONIC) + atof(argv[3]);
    for (; sent == 0 || seconds_on(CLOCK_MONOTONIC) < end; sent++) {
        if (send(fd, datagram, sizeof datagram, 0) < 0)
            die("send");
        usleep(PAUSE_US);
        while (recv(fd, datagram, sizeof datagram, MSG_DONTWAIT) > 0)
            continue;
    }
    printf("{\"sent\": %ld}\n", sent);
    return 0;
}
