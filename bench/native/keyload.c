// Fills a server with keys, or loads it as fast as it answers. Each connection has one request or one pipeline in flight.
//
//   keyload PORT fill KEYS VALUE-BYTES [WRITE]            writes all keys, in ascending order
//   keyload PORT get|mget|append KEYS SECONDS CLIENTS     draws keys evenly; MGET takes 100, APPEND adds 16 bytes
//   keyload PORT WRITE KEYS SECONDS CLIENTS VALUE-BYTES   draws keys evenly, in pipelines of 16
//
// WRITE is set, setex (a TTL of one to two hours), hset (one field of each key) or zadd (the keys are the members of one sorted set).
// Prints "requests a second,requests", and for pipelines also ",p99.9,longest silence" in milliseconds. In a silence no client gets a reply.
// SIGUSR1 begins the measurement anew, and SIGTERM ends it. Ends with 1 at an error or a missing key.
#include "load.h"
#include <math.h>
#include <signal.h>

enum { MGET_KEYS = 100, APPEND_BYTES = 16, FILL_CLIENTS = 4, FILL_REQUEST_BYTES = 1 << 18, PIPELINE = 16, TTL_SECONDS = 3600 };
enum { STEPS_A_SECOND = 10000, STEPS = 60 * STEPS_A_SECOND, SIGNAL_WAIT_MS = 10 };

static size_t keys, value_bytes, filled;
static double deadline;
static void (*put_write)(struct connection *, uint64_t key);
static volatile sig_atomic_t must_begin, must_end;

static struct {
    double began, last_reply, silence;
    size_t answered;
    uint32_t latencies[STEPS]; // a histogram
} measured;

static void put_set(struct connection *c, uint64_t key) {
    put(c, "*3\r\n$3\r\nSET\r\n");
    put_key(c, key);
    put_value(c, value_bytes);
}

static void put_setex(struct connection *c, uint64_t key) {
    put(c, "*5\r\n$3\r\nSET\r\n");
    put_key(c, key);
    put_value(c, value_bytes);
    c->out_bytes += sprintf(c->out + c->out_bytes, "$2\r\nEX\r\n$4\r\n%d\r\n", TTL_SECONDS + (int)(draw() % TTL_SECONDS));
}

static void put_hset(struct connection *c, uint64_t key) {
    put(c, "*4\r\n$4\r\nHSET\r\n");
    put_key(c, key);
    put(c, "$5\r\nfield\r\n");
    put_value(c, value_bytes);
}

static void put_zadd(struct connection *c, uint64_t key) {
    c->out_bytes += sprintf(c->out + c->out_bytes, "*4\r\n$4\r\nZADD\r\n$5\r\nboard\r\n$9\r\n%d\r\n", 100000000 + (int)(draw() % 900000000));
    put_key(c, key);
}

static int try_choose_write(const char *name) {
    if (!strcmp(name, "set")) put_write = put_set;
    else if (!strcmp(name, "setex")) put_write = put_setex;
    else if (!strcmp(name, "hset")) put_write = put_hset;
    else if (!strcmp(name, "zadd")) put_write = put_zadd;
    return put_write != NULL;
}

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

static size_t put_fill_by_writes(struct connection *c) {
    size_t count = 0;
    for (; filled < keys && c->out_bytes < FILL_REQUEST_BYTES; count++) put_write(c, filled++);
    return count;
}

static size_t put_pipeline(struct connection *c) {
    if (now() > deadline) return 0;
    for (int i = 0; i < PIPELINE; i++) put_write(c, draw() % keys);
    return PIPELINE;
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

static void on_signal(int number) {
    if (number == SIGUSR1) must_begin = 1;
    else must_end = 1;
}

// SIGUSR1 may cut one send short.
static void send_all(struct connection *c) {
    send_out(c, 0);
    if (c->out_bytes && must_begin) send_out(c, 0);
}

static void begin(void) {
    must_begin = 0;
    memset(&measured, 0, sizeof measured);
    measured.began = now();
    measured.last_reply = measured.began;
}

static double end_silence(void) {
    double time = now();
    measured.silence = fmax(measured.silence, time - measured.last_reply);
    return measured.last_reply = time;
}

static double p999_ms(void) {
    size_t step = 0;
    for (size_t count = 0; count < measured.answered * 0.999; step++) count += measured.latencies[step];
    return step * 1e3 / STEPS_A_SECOND;
}

static void report(int is_pipelined) {
    size_t requests = measured.answered * (is_pipelined ? PIPELINE : 1);
    printf("%.1f,%zu", requests / (end_silence() - measured.began), requests);
    if (is_pipelined) printf(",%.1f,%.1f", p999_ms(), measured.silence * 1e3);
    puts("");
}

static void run(int port, size_t clients, size_t (*put_request)(struct connection *)) {
    int poller = epoll_create1(0);
    struct connection *all = connect_all(port, clients, poller);
    size_t *expected = calloc(clients, sizeof *expected), in_flight = 0;
    double *sent = calloc(clients, sizeof *sent);
    begin();
    for (size_t i = 0; i < clients; i++) {
        in_flight += (expected[i] = put_request(&all[i])) > 0;
        sent[i] = now();
        send_all(&all[i]);
    }
    while (in_flight && !must_end) {
        if (must_begin) begin();
        struct epoll_event events[EVENTS_MAX];
        int ready = epoll_wait(poller, events, EVENTS_MAX, SIGNAL_WAIT_MS);
        for (int i = 0; i < ready; i++) {
            struct connection *c = events[i].data.ptr;
            receive(c);
            if (bad_replies) exit(1);
            double time = end_silence();
            if (c->replies < expected[c - all]) continue;
            measured.answered++;
            measured.latencies[(size_t)fmin((time - sent[c - all]) * STEPS_A_SECOND, STEPS - 1)]++;
            sent[c - all] = time;
            c->replies = 0;
            in_flight -= (expected[c - all] = put_request(c)) == 0;
            send_all(c);
        }
    }
    report(put_request == put_pipeline);
}

static int usage(void) {
    fputs("keyload PORT fill KEYS VALUE-BYTES [set|setex|hset|zadd]\nkeyload PORT get|mget|append KEYS SECONDS CLIENTS\n"
          "keyload PORT set|setex|hset|zadd KEYS SECONDS CLIENTS VALUE-BYTES\n", stderr);
    return 64;
}

int main(int argc, char **argv) {
    if (argc < 5 || atol(argv[3]) < 1) return usage();
    int port = atoi(argv[1]);
    keys = atol(argv[3]);
    seed_random();
    if (!strcmp(argv[2], "fill")) {
        if ((value_bytes = atol(argv[4])) > VALUE_BYTES_MAX) fail("a value may have 1 MiB at most");
        if (!try_choose_write(argc > 5 ? argv[5] : "set")) return usage();
        run(port, FILL_CLIENTS, put_write == put_set ? put_fill : put_fill_by_writes);
        return 0;
    }
    if (argc < 6 || atoi(argv[5]) < 1) return usage();
    deadline = now() + atof(argv[4]);
    if (argc > 6 && (value_bytes = atol(argv[6])) > VALUE_BYTES_MAX / PIPELINE) fail("a value in a pipeline may have 64 KiB at most");
    signal(SIGUSR1, on_signal);
    signal(SIGTERM, on_signal);
    if (!strcmp(argv[2], "get")) run(port, atoi(argv[5]), put_get);
    else if (!strcmp(argv[2], "mget")) run(port, atoi(argv[5]), put_mget);
    else if (!strcmp(argv[2], "append")) run(port, atoi(argv[5]), put_append);
    else if (argc > 6 && try_choose_write(argv[2])) run(port, atoi(argv[5]), put_pipeline);
    else return usage();
    return 0;
}
