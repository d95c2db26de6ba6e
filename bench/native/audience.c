// Subscribers of one channel that drop their messages.
//
//   audience PORT COUNT CHANNEL
//
// Prints "ready" when all have subscribed. It exits with code 1 if the server closes a connection.
#include "load.h"

int main(int argc, char **argv) {
    if (argc != 4 || atoi(argv[2]) < 1) fail("PORT COUNT CHANNEL");
    int count = atoi(argv[2]), poller = epoll_create1(0);
    struct connection *all = connect_all(atoi(argv[1]), count, poller);
    for (struct connection *c = all; c < all + count; c++) {
        c->out_bytes = sprintf(c->out, "SUBSCRIBE %s\r\n", argv[3]);
        send_out(c, 0);
    }
    for (struct connection *c = all; c < all + count; c++)
        if (recv(c->socket, c->in, BUFFER_BYTES, 0) <= 0 || *c->in != '*') fail("the server refused a subscriber");
    puts("ready");
    fflush(stdout);

    // MSG_TRUNC spares the copy, so the subscribers take little of the CPUs that they share with the server.
    for (struct epoll_event events[EVENTS_MAX];;)
        for (int i = epoll_wait(poller, events, EVENTS_MAX, -1); i-- > 0;) {
            struct connection *c = events[i].data.ptr;
            if (recv(c->socket, c->in, BUFFER_BYTES, MSG_TRUNC) <= 0) fail("the server closed a connection");
        }
}
