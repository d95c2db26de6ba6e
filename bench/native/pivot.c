// A writer adds the keys event:N in order, and a reader follows them by KEYS PIVOT without a pause.
//
//   pivot WRITER_PORT READER_PORT RATE SECONDS
//
// The writer has one connection, and does not wait for replies. So each key exists before the next one, and a gap in a page is a skipped key.
// Each change of the shard waits for a commit. Ten keys in a row share a hash tag, so that a slow disk also reaches the rate.
// Prints "writes a second,pages,skipped,short,tryagain,worst". A page is too short if it has room, and lacks a key that was acknowledged
// before its request. The last field is the longest wait for a page in milliseconds. Any other error ends it with exit code 1.
#include "load.h"
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>

#define EVENT "event:%012ld{%ld}"

enum { PAGE_KEYS = 100, IN_FLIGHT_MAX = 100, KEYS_OF_TAG = 10 };

static atomic_long acknowledged;
static atomic_int has_written;
static double rate, seconds, written_per_second;

static void *write_events(void *connection) {
    struct connection *c = connection;
    double began = now();
    for (long sent = 0; now() < began + seconds || acknowledged < sent;) {
        while (sent < (now() - began) * rate && sent < seconds * rate && sent - acknowledged < IN_FLIGHT_MAX && now() < began + seconds) {
            sent++;
            c->out_bytes += sprintf(c->out + c->out_bytes, "SET " EVENT " x\r\n", sent, sent / KEYS_OF_TAG);
        }
        if (c->out_bytes) send_out(c, 0);
        if (poll(&(struct pollfd){c->socket, POLLIN, 0}, 1, 1) > 0) receive(c);
        if (bad_replies) fail("a write has failed");
        acknowledged = c->replies;
    }
    written_per_second = acknowledged / (now() - began);
    has_written = 1;
    return NULL;
}

static const char *read_line(FILE *replies) {
    static char line[512];
    if (!fgets(line, sizeof line, replies)) fail("the server closed the connection");
    return line;
}

int main(int argc, char **argv) {
    if (argc != 5) fail("usage: pivot WRITER_PORT READER_PORT RATE SECONDS");
    rate = atof(argv[3]), seconds = atof(argv[4]);
    int reader = dial(atoi(argv[2]));
    FILE *replies = fdopen(reader, "r");
    pthread_t writer;
    if (pthread_create(&writer, NULL, write_events, connect_all(atoi(argv[1]), 1, NO_POLLER))) fail("no thread");
    long last = 0, pages = 0, skipped = 0, too_short = 0, tryagain = 0;
    double worst = 0;
    for (int is_last = 0; !is_last;) {
        int had_written = has_written;
        long known = acknowledged;
        double began = now();
        dprintf(reader, "KEYS event:* PIVOT " EVENT " LIMIT %d\r\n", last, last / KEYS_OF_TAG, PAGE_KEYS);
        const char *header = read_line(replies);
        if (now() - began > worst) worst = now() - began;
        if (strncmp(header, "-RETRY", 6) == 0) {
            tryagain++;
            continue;
        }
        if (*header != '*') fail(header);
        long keys = atol(header + 1);
        for (long i = 0; i < keys; i++) {
            read_line(replies);
            long number = atol(read_line(replies) + strlen("event:"));
            if (number <= last) fail("a key is out of order");
            skipped += number - last - 1;
            last = number;
        }
        pages++;
        too_short += keys < PAGE_KEYS && last < known;
        is_last = had_written && keys < PAGE_KEYS;
    }
    printf("%.0f,%ld,%ld,%ld,%ld,%.1f\n", written_per_second, pages, skipped + acknowledged - last, too_short, tryagain, worst * 1e3);
}
