// Plain clients that each increment one key at a fixed rate. It ends at SIGTERM.
//
//   counting PORT RATE KEY...
//
// Each key has a connection, with one request in flight. A request is timed from the moment at which it was due, so a stall counts for
// every request that it delays. Prints a line "key,requests a second,p50,p99,worst" for each key, with times in milliseconds.
// An error, which includes MOVED, or a number that is not the next one ends it with exit code 1.
#include "load.h"
#include <pthread.h>
#include <signal.h>
#include <sys/prctl.h>

enum { REQUESTS_MAX = 1 << 22 };

struct counter {
    const char *key;
    pthread_t thread;
    double first_due, seconds;
    float *latency_ms;
    size_t requests;
};

static volatile sig_atomic_t is_ending;
static int port;
static double rate;

static void end(int signal) { is_ending = signal; }

static long increment(int server, FILE *replies, const char *key) {
    char line[512];
    dprintf(server, "INCR %s\r\n", key);
    if (!fgets(line, sizeof line, replies)) fail("the server closed the connection");
    if (*line != ':') fail(line);
    return atol(line + 1);
}

static void *count(void *counter) {
    struct counter *c = counter;
    int server = dial(port);
    FILE *replies = fdopen(server, "r");
    long last = increment(server, replies, c->key);
    while (!is_ending && c->requests < REQUESTS_MAX) {
        double due = c->first_due + c->requests / rate, early = due - now();
        if (early > 0) usleep(early * 1e6);
        if (increment(server, replies, c->key) != ++last) fail("an increment was lost or repeated");
        c->latency_ms[c->requests++] = (now() - due) * 1e3;
    }
    c->seconds = now() - c->first_due;
    return NULL;
}

int main(int argc, char **argv) {
    if (argc < 4) fail("usage: counting PORT RATE KEY...");
    port = atoi(argv[1]), rate = atof(argv[2]);
    signal(SIGTERM, end);
    prctl(PR_SET_TIMERSLACK, 1);
    int keys = argc - 3;
    struct counter *all = calloc(keys, sizeof *all);

    // The keys take turns, after a moment for the connections.
    double began = now() + 0.05;
    for (int i = 0; i < keys; i++) {
        all[i] = (struct counter){.key = argv[i + 3], .first_due = began + i / rate / keys, .latency_ms = calloc(REQUESTS_MAX, sizeof(float))};
        if (pthread_create(&all[i].thread, NULL, count, &all[i])) fail("no thread");
    }
    for (struct counter *c = all; c < all + keys; c++) {
        pthread_join(c->thread, NULL);
        if (!c->requests) fail("no request was sent");
        qsort(c->latency_ms, c->requests, sizeof(float), ascending);
        printf("%s,%.0f,%.3f,%.3f,%.1f\n", c->key, c->requests / c->seconds,
               c->latency_ms[c->requests / 2], c->latency_ms[c->requests * 99 / 100], c->latency_ms[c->requests - 1]);
    }
}
