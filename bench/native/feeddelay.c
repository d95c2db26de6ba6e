// How late does a blocked XREAD get an entry? One write is in flight at a time. Prints each delay in ms, one a line.
//
//   feeddelay change|xadd|expiry WRITER-PORT READER-PORT SECONDS VALUE-BYTES
//
// change and expiry need the feed "feed" of the prefix "key:". A delay begins when the write is sent, or when the key is due.
#include "load.h"

enum { PAUSE_US = 2000, TTL_MS = 20, PATIENCE_MS = 10000 };

static char position[64] = "0";
static int has_expired, follows_pxat;
static double due_ms;

static double wall_ms(void) {
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return t.tv_sec * 1e3 + t.tv_nsec / 1e6;
}

// Reads one reply, and notes its last id and expiry time. No value has a line end.
static void read_reply(FILE *from) {
    static char *line;
    static size_t capacity;
    if (getline(&line, &capacity, from) < 0) fail("the server closed a connection");
    if (line[0] == '-') fail(line);
    if (line[1] == '-') fail("no entry came");
    if (line[0] == '*') {
        for (int left = atoi(line + 1); left > 0; left--) read_reply(from);
    } else if (line[0] == '$' && getline(&line, &capacity, from) > 0) {
        if (strchr(line, '-')) sscanf(line, "%63s", position);
        if (follows_pxat) due_ms = atof(line);
        follows_pxat = !strcmp(line, "pxat\r\n");
        has_expired |= !strcmp(line, "expired\r\n");
    }
}

static FILE *open_port(const char *port) { return fdopen(connect_all(atoi(port), 1, epoll_create1(0))->socket, "r"); }

static void block(FILE *reader, const char *stream) { dprintf(fileno(reader), "XREAD BLOCK %d STREAMS %s %s\r\n", PATIENCE_MS, stream, position); }

int main(int count, char **arguments) {
    if (count != 6) fail("arguments: change|xadd|expiry WRITER-PORT READER-PORT SECONDS VALUE-BYTES");
    int is_xadd = !strcmp(arguments[1], "xadd"), is_expiry = !strcmp(arguments[1], "expiry"), value_bytes = atoi(arguments[5]);
    const char *stream = is_xadd ? "stream" : "feed";
    FILE *writer = open_port(arguments[2]), *reader = open_port(arguments[3]);
    dprintf(fileno(reader), "XREVRANGE %s + - COUNT 1\r\n", stream);
    read_reply(reader);

    int turn = 0;
    for (double end = now() + atof(arguments[4]); now() < end; turn++) {
        block(reader, stream);
        usleep(PAUSE_US);
        double began = wall_ms();
        if (is_xadd) dprintf(fileno(writer), "XADD stream * op put key key:1 type string value %0*d left 0\r\n", value_bytes, turn);
        else if (is_expiry) dprintf(fileno(writer), "SET key:1 x PX %d\r\n", TTL_MS + (int)(draw() % TTL_MS)); // out of step with any timer
        else dprintf(fileno(writer), "SET key:1 %0*d\r\n", value_bytes, turn);
        has_expired = 0;
        for (read_reply(reader); is_expiry && !has_expired; read_reply(reader)) block(reader, stream);
        printf("%.3f\n", wall_ms() - (is_expiry ? due_ms : began));
        read_reply(writer);
    }
    return 0;
}
