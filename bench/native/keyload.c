// Fills a server with keys, or loads it as fast as it answers. Each connection has one request in flight.
//
//   keyload PORT fill KEYS VALUE-BYTES                  sets all keys, in ascending order
//   keyload PORT get|mget|append KEYS SECONDS CLIENTS   draws keys evenly; MGET takes 100, APPEND adds 16 bytes
//
// Prints "requests a second,requests". Ends with 1 at an error or a missing key.
#include "load.h"

enum { MGET_KEYS = 100, APPEND_BYTES = 16, FILL_CLIENTS = 4, FILL_REQUEST_BYTES = 1 << 18 };

static size_t keys, value_bytes, filled;
static double deadline;

// Each of these puts one request into the buffer and returns the number of its replies, or 0 when the load is over.
static size_t put_fill(struct connection *c) {
    size_t count = 1 + FILL_REQUEST_BYTES / (value_bytes + FRAME_BYTES);
    if (count > keys - filled) count = keys - filled;
    if (count == 0) return 0;
    c->out_bytes = sprintf(c->out, "*%zu\r\n$4\r\nMSET\r\n", 1 + 2 * count);
    while (count--) {
        put_key(c, filled++);
        put_value(c, value_bytes);
    }
    return 1;
}

static size_t put_get(struct connection *c) {
    if (now() > deadline) return 0;
    put(c, "*2\r\n$3\r\nGET\r\n");
    put_key(c, draw() % keys);
    return 1;
}

static size_t put_mget(struct connection *c) {
    if (now() > deadline) return 0;
    c->out_bytes = sprintf(c->out, "*%d\r\n$4\r\nMGET\r\n", 1 + MGET_KEYS);
    for (int i = 0; i < MGET_KEYS; i++) put_key(c, draw() % keys);
    return MGET_KEYS;
}

static size_t put_append(struct connection *c) {
    if (now() > deadline) return 0;
    put(c, "*3\r\n$6\r\nAPPEND\r\n");
    put_key(c, draw() % keys);
    put_value(c, APPEND_BYTES);
    return 1;
}

static void run(int port, size_t clients, size_t (*put_request)(struct connection *)) {
    int poller = epoll_create1(0);
    struct connection *all = connect_all(port, clients, poller);
    size_t *expected = calloc(clients, sizeof *expected), in_flight = 0, answered = 0;
    double began = now();
    for (size_t i = 0; i < clients; i++) {
        in_flight += (expected[i] = put_request(&all[i])) > 0;
        send_out(&all[i], 0);
    }
    while (in_flight) {
        struct epoll_event events[EVENTS_MAX];
        int ready = epoll_wait(poller, events, EVENTS_MAX, -1);
        for (int i = 0; i < ready; i++) {
            struct connection *c = events[i].data.ptr;
            receive(c);
            if (bad_replies) exit(1);
            if (c->replies < expected[c - all]) continue;
            answered++;
            c->replies = 0;
            in_flight -= (expected[c - all] = put_request(c)) == 0;
            send_out(c, 0);
        }
    }
    printf("%.1f,%zu\n", answered / (now() - began), answered);
}

static int usage(void) {
    fputs("keyload PORT fill KEYS VALUE-BYTES\nkeyload PORT get|mget|append KEYS SECONDS CLIENTS\n", stderr);
    return 64;
}

int main(int argc, char **argv) {
    if (argc < 5 || atol(argv[3]) < 1) return usage();
    int port = atoi(argv[1]);
    keys = atol(argv[3]);
    seed_random();
    if (!strcmp(argv[2], "fill")) {
        if ((value_bytes = atol(argv[4])) > VALUE_BYTES_MAX) fail("a value may have 1 MiB at most");
        run(port, FILL_CLIENTS, put_fill);
        return 0;
    }
    if (argc < 6 || atoi(argv[5]) < 1) return usage();
    deadline = now() + atof(argv[4]);
    if (!strcmp(argv[2], "get")) run(port, atoi(argv[5]), put_get);
    else if (!strcmp(argv[2], "mget")) run(port, atoi(argv[5]), put_mget);
    else if (!strcmp(argv[2], "append")) run(port, atoi(argv[5]), put_append);
    else return usage();
    return 0;
}
