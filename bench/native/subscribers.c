// Subscribers of one channel: subscribers PORT COUNT CHANNEL MESSAGES VALUE_BYTES
// It says "ready" when all have subscribed, and ends when each has got all messages.
#include <arpa/inet.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char buffer[1 << 20];

int main(int argc, char **argv) {
    if (argc != 6) return 64;
    int count = atoi(argv[2]), open = count;
    long messages = atol(argv[4]), value = atol(argv[5]);
    const char *channel = argv[3];
    struct sockaddr_in server = {.sin_family = AF_INET, .sin_port = htons(atoi(argv[1])), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct pollfd *sockets = calloc(count, sizeof *sockets);
    long *left = calloc(count, sizeof *left);

    // *3 $7 message $N channel $V value, each with its line ends.
    long bytes = 4 + 4 + 9 + snprintf(0, 0, "$%zu\r\n%s\r\n$%ld\r\n", strlen(channel), channel, value) + value + 2;
    for (int i = 0; i < count; i++) {
        sockets[i].fd = socket(AF_INET, SOCK_STREAM, 0);
        sockets[i].events = POLLIN;
        if (connect(sockets[i].fd, (struct sockaddr *)&server, sizeof server) != 0) return 69;
        dprintf(sockets[i].fd, "*2\r\n$9\r\nSUBSCRIBE\r\n$%zu\r\n%s\r\n", strlen(channel), channel);
        long reply = snprintf(buffer, sizeof buffer, "*3\r\n$9\r\nsubscribe\r\n$%zu\r\n%s\r\n:1\r\n", strlen(channel), channel);
        for (long got = 0; got < reply;) {
            long more = read(sockets[i].fd, buffer, reply - got);
            if (more <= 0) return 69;
            got += more;
        }
        left[i] = messages * bytes;
    }

    puts("ready");
    fflush(stdout);
    while (open > 0) {
        if (poll(sockets, count, -1) < 0) return 70;
        for (int i = 0; i < count; i++) {
            if (!sockets[i].revents) continue;
            long more = read(sockets[i].fd, buffer, sizeof buffer);
            if (more <= 0) return 69;
            left[i] -= more;
            if (left[i] <= 0) {
                sockets[i].fd = -1;
                open--;
            }
        }
    }
    return 0;
}
