// Reads pages of ten members at random ranks of a sorted set. redis-benchmark cannot: its random numbers are independent, and begin with zeros.
//
//   pages PORT REQUESTS CLIENTS PIPELINE MEMBERS COMMAND KEY
//
// COMMAND is ZRANGE or ZREVRANGE. Prints "requests a second,p99 in milliseconds,requests".
#include "load.h"

enum { PAGE_MEMBERS = 10, PATIENCE_MS = 60000 };

static size_t pipeline, members;
static const char *command, *key;

static void put_word(struct connection *c, const char *word) { c->out_bytes += sprintf(c->out + c->out_bytes, "$%zu\r\n%s\r\n", strlen(word), word); }

static void put_rank(struct connection *c, size_t rank) {
    char digits[FRAME_BYTES];
    sprintf(digits, "%zu", rank);
    put_word(c, digits);
}

// Returns the time at which it was sent.
static double send_pipeline(struct connection *c) {
    for (size_t i = 0; i < pipeline; i++) {
        size_t first = draw() % (members - PAGE_MEMBERS + 1);
        put(c, "*4\r\n");
        put_word(c, command);
        put_word(c, key);
        put_rank(c, first);
        put_rank(c, first + PAGE_MEMBERS - 1);
    }
    double time = now();
    c->replies = 0;
    send_out(c, 0);
    return time;
}

static int compare_times(const void *left, const void *right) {
    double difference = *(const double *)left - *(const double *)right;
    return (difference > 0) - (difference < 0);
}

int main(int count, char **arguments) {
    if (count != 8) fail("arguments: PORT REQUESTS CLIENTS PIPELINE MEMBERS COMMAND KEY");
    size_t requests = atol(arguments[2]), clients = atol(arguments[3]);
    pipeline = atol(arguments[4]);
    members = atol(arguments[5]);
    command = arguments[6];
    key = arguments[7];
    if (!clients || !pipeline || requests < clients * pipeline || members < PAGE_MEMBERS) fail("each client needs a pipeline, and the set a page");
    seed_random();
    int poller = epoll_create1(0);
    struct connection *all = connect_all(atoi(arguments[1]), clients, poller);
    size_t pipelines = requests / pipeline, answered = 0;
    double *sent = calloc(clients, sizeof *sent), *latencies = calloc(pipelines, sizeof *latencies), began = now();
    for (size_t i = 0; i < clients; i++) sent[i] = send_pipeline(&all[i]);
    while (answered < pipelines) {
        struct epoll_event events[EVENTS_MAX];
        int ready = epoll_wait(poller, events, EVENTS_MAX, PATIENCE_MS);
        if (ready == 0) fail("the server is silent, or the set has fewer members");
        for (int i = 0; i < ready; i++) {
            struct connection *c = events[i].data.ptr;
            receive(c);
            if (bad_replies) return 1;
            if (c->replies < pipeline * PAGE_MEMBERS) continue;
            latencies[answered++] = now() - sent[c - all];
            if (answered + clients <= pipelines) sent[c - all] = send_pipeline(c);
        }
    }
    double seconds = now() - began;
    qsort(latencies, pipelines, sizeof *latencies, compare_times);
    printf("%.1f,%.3f,%zu\n", pipelines * pipeline / seconds, latencies[pipelines * 99 / 100] * 1e3, pipelines * pipeline);
    return 0;
}
