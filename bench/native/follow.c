// A client of Redis Cluster that increments one key, a millisecond after each reply, and follows MOVED. It ends at SIGTERM.
//
//   follow PORT KEY
//
// Prints "moved at,hand-over,worst,requests": the Unix time of the first reply from another server, and in milliseconds the
// longest wait of a request that was redirected, and of any request. An error or a wrong number ends it with exit code 1.
#include "load.h"
#include <signal.h>

static volatile sig_atomic_t is_ending;

static void end(int signal) { is_ending = signal; }

// The reply is one line.
static const char *increment(struct connection *c, const char *key) {
    c->out_bytes = sprintf(c->out, "INCR %s\r\n", key);
    send_out(c, 0);
    for (c->in_bytes = 0; c->in_bytes == 0 || c->in[c->in_bytes - 1] != '\n';) {
        ssize_t got = recv(c->socket, c->in + c->in_bytes, BUFFER_BYTES - 1 - c->in_bytes, 0);
        if (got <= 0) fail("the server closed the connection");
        c->in_bytes += got;
    }
    c->in[c->in_bytes] = 0;
    return c->in;
}

int main(int argc, char **argv) {
    if (argc != 3) fail("usage: follow PORT KEY");
    signal(SIGTERM, end);
    struct connection *c = connect_all(atoi(argv[1]), 1, -1);
    struct timespec moved_at = {0};
    double hand_over = 0, worst = 0;
    long count = 0;
    for (; !is_ending; usleep(1000)) {
        double began = now();
        int was_redirected = 0;
        const char *reply;
        while (strncmp(reply = increment(c, argv[2]), "-MOVED ", 7) == 0) {
            struct connection *next = connect_all(atoi(strrchr(reply, ':') + 1), 1, -1);
            close(c->socket), free(c->in), free(c->out), free(c);
            c = next, was_redirected = 1;
        }
        if (*reply != ':' || atol(reply + 1) != ++count) fail(reply);
        double waited = now() - began;
        if (waited > worst) worst = waited;
        if (was_redirected && waited > hand_over) hand_over = waited;
        if (was_redirected && !moved_at.tv_sec) clock_gettime(CLOCK_REALTIME, &moved_at);
    }
    printf("%.3f,%.1f,%.1f,%ld\n", moved_at.tv_sec + moved_at.tv_nsec / 1e9, hand_over * 1e3, worst * 1e3, count);
}
