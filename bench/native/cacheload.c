// The clients of a cache, for apps.sh and cache.sh. Keys are cache: and 32 hexadecimal digits in no order; values are random bytes.
//
//   cacheload set PORT VALUE_BYTES FIRST COUNT                   pipelined SETs of new keys
//       prints: SETs a second, p99.9 of a pipeline in ms, refused SETs
//   cacheload soak PORT VALUE_BYTES KEYS SECONDS READ_PORT...    GETs at the read ports in turn; a SET with a TTL of one to 600 seconds follows each miss
//       prints: requests, percent of hits, refused SETs
#include "load.h"
#include <math.h>

enum { PIPELINE = 100, READ_PORTS_MAX = 8, TTL_SECONDS_MAX = 600 };
static const double EXPONENT = 0.9;

static struct connection *writer, *readers[READ_PORTS_MAX];
static size_t reader_count, value_bytes, refused;

static void put_name(struct connection *c, uint64_t key) {
    uint64_t state = random_state;
    random_state = key << 32;
    uint64_t high = draw(), low = draw();
    random_state = state;
    c->out_bytes += sprintf(c->out + c->out_bytes, "$38\r\ncache:%016lx%016lx\r\n", high, low);
}

static void put_set(uint64_t key, int ttl_seconds) {
    put(writer, ttl_seconds ? "*5\r\n$3\r\nSET\r\n" : "*3\r\n$3\r\nSET\r\n");
    put_name(writer, key);
    put_value(writer, value_bytes);
    if (ttl_seconds) writer->out_bytes += sprintf(writer->out + writer->out_bytes, "$2\r\nEX\r\n$%d\r\n%d\r\n", snprintf(NULL, 0, "%d", ttl_seconds), ttl_seconds);
}

// Sends the pipeline and waits for its replies. A reply's number is an integer, a value's length, or -1 for a miss. Returns the errors.
static size_t exchange(struct connection *c, size_t count, long *numbers) {
    while (c->out_bytes) {
        size_t before = c->out_bytes;
        send_out(c, 0);
        if (c->out_bytes == before && errno != EINTR) fail("the server closed a connection");
    }
    size_t errors = 0;
    char *at = c->in, *end = c->in;
    for (size_t i = 0; i < count;) {
        char *line_end = at < end ? memchr(at, '\n', end - at) : NULL;
        long number = line_end ? atol(at + 1) : 0, body_bytes = line_end && *at == '$' && number >= 0 ? number + 2 : 0;
        if (!line_end || body_bytes > end - line_end - 1) {
            ssize_t got = recv(c->socket, end, c->in + BUFFER_BYTES - end, 0);
            if (got <= 0) fail("the server closed a connection");
            end += got;
            continue;
        }
        if (*at == '-' && errors++ == 0 && bad_replies++ == 0)
            fprintf(stderr, "%s: the server answered %.*s\n", program_invocation_short_name, (int)(line_end - at - 1), at);
        numbers[i++] = number;
        at = line_end + 1 + body_bytes;
    }
    return errors;
}

static int by_value(const void *a, const void *b) { return (*(double *)a > *(double *)b) - (*(double *)a < *(double *)b); }

static void set_new_keys(uint64_t first, size_t count) {
    size_t pipelines = (count + PIPELINE - 1) / PIPELINE;
    double *seconds = malloc(pipelines * sizeof *seconds), began = now();
    for (size_t p = 0; p < pipelines; p++) {
        for (size_t i = 0; i < PIPELINE; i++) put_set(first++, 0);
        double sent = now();
        refused += exchange(writer, PIPELINE, (long[PIPELINE]){0});
        seconds[p] = now() - sent;
    }
    double rate = pipelines * PIPELINE / (now() - began);
    qsort(seconds, pipelines, sizeof *seconds, by_value);
    printf("%.0f %.2f %zu\n", rate, seconds[pipelines * 999 / 1000] * 1e3, refused);
}

// Rank k has the weight k^-EXPONENT. The integral from k - 1/2 to k + 1/2 is within 9 % of that for the first rank, and within 2 % for the others.
static uint32_t draw_rank(size_t keys) {
    double power = 1 - EXPONENT, low = pow(0.5, power), high = pow(keys + 0.5, power);
    return fmin(keys - 1, pow(low + (draw() >> 11) * 0x1p-53 * (high - low), 1 / power) - 0.5);
}

// One pipeline of GETs, and one of SETs for its misses. Returns the hits.
static size_t read_through(size_t keys) {
    static size_t turn;
    struct connection *reader = readers[turn++ % reader_count];
    uint32_t ranks[PIPELINE];
    long lengths[PIPELINE];
    for (size_t i = 0; i < PIPELINE; i++) {
        put(reader, "*2\r\n$3\r\nGET\r\n");
        put_name(reader, ranks[i] = draw_rank(keys));
    }
    if (exchange(reader, PIPELINE, lengths)) fail("a GET failed");
    size_t misses = 0;
    for (size_t i = 0; i < PIPELINE; i++) {
        if (lengths[i] >= 0) continue;
        put_set(ranks[i], 1 + draw() % TTL_SECONDS_MAX);
        misses++;
    }
    refused += exchange(writer, misses, lengths);
    return PIPELINE - misses;
}

static void soak(size_t keys, double seconds) {
    size_t requests = 0, hits = 0;
    for (double end = now() + seconds; now() < end; requests += PIPELINE) hits += read_through(keys);
    printf("%zu %.2f %zu\n", requests, 100.0 * hits / requests, refused);
}

int main(int argc, char **argv) {
    int is_set = argc == 6 && !strcmp(argv[1], "set");
    if (!is_set && (argc < 7 || argc > 6 + READ_PORTS_MAX || strcmp(argv[1], "soak")))
        fail("the first lines of cacheload.c list the arguments");
    if ((value_bytes = atol(argv[3])) > BUFFER_BYTES / PIPELINE - 2 * FRAME_BYTES) fail("a pipeline of such values is too long");
    if (atol(argv[5]) < 1 || atol(argv[4]) < !is_set) fail("the keys, requests and seconds must be positive");
    int poller = epoll_create1(0);
    seed_random();
    writer = connect_all(atoi(argv[2]), 1, poller);
    for (int i = 6; i < argc; i++) readers[reader_count++] = connect_all(atoi(argv[i]), 1, poller);
    if (is_set) set_new_keys(atol(argv[4]), atol(argv[5]));
    else soak(atol(argv[4]), atol(argv[5]));
}
