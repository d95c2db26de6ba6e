// Latency at a fixed rate of GET and SET. Requests leave on schedule whether or not earlier ones were answered. Each is timed
// from the moment at which it was due, so a stall counts for every request that it delays.
//
//   paced PORT RATE SECONDS KEYS VALUE-BYTES PERCENT-WRITES [SKEW [CONNECTIONS [TIMELINE-FILE]]]
//
// SKEW 0 draws keys evenly; 0.99 is YCSB's Zipf distribution, scattered over the keys. SIGTERM ends the schedule early.
// Prints "p50,p99,p99.9,worst,requests,failed,slow", in milliseconds. A slow request took more than 20 ms.
// A request has failed if it got an error, found no key, or had no reply 20 s after the end; the last kind counts with the time that it has waited.
// The timeline has a line "second,p99,worst" for the requests that were due in each quarter of a second.
// waitaof.h describes the variable WAITAOF.
#include "load.h"
#include "waitaof.h"
#include <math.h>
#include <signal.h>
#include <sys/prctl.h>

enum { GRACE_SECONDS = 20, STEPS_A_SECOND = 4, SLOW_MS = 20 };

// Request i is due at start + i / rate, and uses connection i % count.
static double start, rate, write_share, skew;
static size_t total, count, keys, value_bytes;
static float *latency_ms;
static uint8_t *reply_count; // by request
static size_t *oldest;       // by connection: its first request that is not answered
static volatile sig_atomic_t is_ending;

static void end_early(int signal) { is_ending = signal; }

static double due(size_t request) { return start + request / rate; }

static double draw_share(void) { return (draw() >> 11) * 0x1p-53; }

static uint64_t draw_key(void) {
    if (skew == 0) return draw() % keys;
    uint64_t rank = pow(draw_share() * (pow(keys, 1 - skew) - 1) + 1, 1 / (1 - skew));
    return rank * 2654435761 % keys;
}

static int try_put_request(struct connection *c, size_t request) {
    if (c->out_bytes + value_bytes + 3 * FRAME_BYTES > BUFFER_BYTES) return 0;
    int is_write = draw_share() < write_share;
    put(c, is_write ? "*3\r\n$3\r\nSET\r\n" : "*2\r\n$3\r\nGET\r\n");
    put_key(c, draw_key());
    reply_count[request] = 1;
    if (!is_write) return 1;
    put_value(c, value_bytes);
    put_waitaof(c);
    if (uses_waitaof) reply_count[request] += WAITAOF_REPLIES;
    return 1;
}

// Times the connection's requests that have all their replies now, and returns their number.
static size_t take_replies(struct connection *c, size_t *request, size_t sent) {
    size_t answered = 0;
    receive(c);
    for (double time = now(); *request < sent && c->replies >= reply_count[*request]; *request += count, answered++) {
        c->replies -= reply_count[*request];
        latency_ms[*request] = (time - due(*request)) * 1e3;
    }
    if (*request >= sent && c->replies) fail("the server sent a reply without a request");
    acknowledged += answered;
    return answered;
}

// Returns the number of requests that got no reply.
static size_t run(struct connection *all, int poller) {
    size_t sent = 0, answered = 0;
    for (size_t i = 0; i < count; i++) oldest[i] = i;
    start = now();
    while (answered < total && now() < due(total) + GRACE_SECONDS) {
        double time = now();
        if (is_ending && due(total) > time) total = fmin(total, (time - start) * rate + 1);
        while (sent < total && due(sent) <= time && try_put_request(&all[sent % count], sent)) sent++;
        for (struct connection *c = all; c < all + count; c++)
            if (c->out_bytes) send_out(c, MSG_DONTWAIT);
        double wait = sent < total && due(sent) > time ? fmin(fmax(due(sent) - now(), 0), 0.1) : 0.001;
        struct epoll_event events[EVENTS_MAX];
        int ready = epoll_pwait2(poller, events, EVENTS_MAX, &(struct timespec){0, wait * 1e9}, NULL);
        if (ready < 0 && errno != EINTR) fail(strerror(errno));
        for (int i = 0; i < ready; i++) {
            struct connection *c = events[i].data.ptr;
            answered += take_replies(c, &oldest[c - all], sent);
        }
    }
    double end = now();
    for (size_t request = 0; request < total; request++)
        if (request >= oldest[request % count]) latency_ms[request] = (end - due(request)) * 1e3;
    return total - answered;
}

static void write_timeline(const char *path) {
    FILE *file = fopen(path, "w");
    if (!file) fail("cannot write the timeline");
    size_t step = ceil(rate / STEPS_A_SECOND);
    for (size_t first = 0; first < total; first += step) {
        size_t last = fmin(step, total - first) - 1;
        float *ms = latency_ms + first;
        qsort(ms, last + 1, sizeof *ms, ascending);
        fprintf(file, "%.2f,%.2f,%.2f\n", first / rate, ms[last * 99 / 100], ms[last]);
    }
    fclose(file);
}

int main(int argc, char **argv) {
    if (argc < 7) {
        fputs("paced PORT RATE SECONDS KEYS VALUE-BYTES PERCENT-WRITES [SKEW [CONNECTIONS [TIMELINE-FILE]]]\n", stderr);
        return 64;
    }
    if (atof(argv[2]) <= 0 || atof(argv[2]) * atof(argv[3]) < 1) fail("RATE and SECONDS must allow one request");
    if (atol(argv[4]) < 1 || (argc > 8 && atol(argv[8]) < 1)) fail("KEYS and CONNECTIONS must be 1 or more");
    rate = atof(argv[2]);
    total = rate * atof(argv[3]);
    keys = atol(argv[4]);
    value_bytes = atol(argv[5]);
    write_share = atof(argv[6]) / 100;
    skew = argc > 7 ? atof(argv[7]) : 0;
    count = argc > 8 ? atol(argv[8]) : 50;
    if (value_bytes > VALUE_BYTES_MAX) fail("a value may have 1 MiB at most");
    if (skew < 0 || skew >= 1) fail("SKEW must be 0 or more, and less than 1");
    latency_ms = calloc(total, sizeof *latency_ms);
    reply_count = calloc(total, sizeof *reply_count);
    oldest = calloc(count, sizeof *oldest);
    if (!latency_ms || !reply_count || !oldest) fail(strerror(errno));
    set_up_waitaof(atoi(argv[1]));
    seed_random();
    signal(SIGTERM, end_early);
    prctl(PR_SET_TIMERSLACK, 1000);
    int poller = epoll_create1(0);
    size_t unanswered = run(connect_all(atoi(argv[1]), count, poller), poller), last = total - 1;
    if (argc > 9) write_timeline(argv[9]);
    qsort(latency_ms, total, sizeof *latency_ms, ascending);
    size_t slow = 0;
    while (slow < total && latency_ms[last - slow] > SLOW_MS) slow++;
    printf("%.2f,%.2f,%.2f,%.2f,%zu,%zu,%zu\n", latency_ms[last / 2], latency_ms[last * 99 / 100], latency_ms[last * 999 / 1000],
           latency_ms[last], total, unanswered + bad_replies, slow);
    return 0;
}
