// What the load generators share: the clock, random keys and values, and connections on loopback that speak RESP.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { BUFFER_BYTES = 1 << 22, VALUE_BYTES_MAX = 1 << 20, FRAME_BYTES = 64, EVENTS_MAX = 64, NO_POLLER = -1 };

struct connection {
    int socket;
    char *in, *out;
    size_t in_bytes, out_bytes;
    size_t replies; // an array counts as its elements
};

static _Thread_local uint64_t random_state;
static size_t bad_replies; // errors and missing keys

static void fail(const char *cause) {
    fprintf(stderr, "%s: %s\n", program_invocation_short_name, cause);
    exit(1);
}

static double now(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec + t.tv_nsec / 1e9;
}

// Each run and thread draws other keys: those of the last run are still cached.
static void seed_random(void) { random_state = (uint64_t)(now() * 1e9) * gettid(); }

// SplitMix64.
static uint64_t draw(void) {
    uint64_t z = random_state += 0x9e3779b97f4a7c15;
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9;
    z = (z ^ z >> 27) * 0x94d049bb133111eb;
    return z ^ z >> 31;
}

static void put(struct connection *c, const char *text) { c->out_bytes = stpcpy(c->out + c->out_bytes, text) - c->out; }

// Keys are named as redis-benchmark names them.
static void put_key(struct connection *c, uint64_t key) {
    put(c, "$16\r\nkey:000000000000\r\n");
    for (char *digit = c->out + c->out_bytes - 3; key; key /= 10) *digit-- = '0' + key % 10;
}

// Random bytes: no two values are alike, and none compresses.
static void put_value(struct connection *c, size_t bytes) {
    c->out_bytes += sprintf(c->out + c->out_bytes, "$%zu\r\n", bytes);
    for (size_t at = 0; at < bytes; at += 8) memcpy(c->out + c->out_bytes + at, &(uint64_t){draw()}, 8);
    c->out_bytes += bytes;
    put(c, "\r\n");
}

static int ascending(const void *a, const void *b) { return (*(float *)a > *(float *)b) - (*(float *)a < *(float *)b); }

static int dial(int port) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int file = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(file, (struct sockaddr *)&address, sizeof address)) fail(strerror(errno));
    setsockopt(file, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    return file;
}

static struct connection *connect_all(int port, size_t count, int poller) {
    struct connection *all = calloc(count, sizeof *all);
    for (struct connection *c = all; c < all + count; c++) {
        *c = (struct connection){.socket = dial(port), .in = malloc(BUFFER_BYTES), .out = malloc(BUFFER_BYTES)};
        if (poller != NO_POLLER) epoll_ctl(poller, EPOLL_CTL_ADD, c->socket, &(struct epoll_event){EPOLLIN, {.ptr = c}});
    }
    return all;
}

// With MSG_DONTWAIT the bytes that the socket does not take stay in the buffer.
static void send_out(struct connection *c, int flags) {
    ssize_t sent = send(c->socket, c->out, c->out_bytes, flags | MSG_NOSIGNAL);
    if (sent > 0) memmove(c->out, c->out + sent, c->out_bytes -= sent);
}

// Counts the replies that have arrived whole. The first bad one goes to standard error.
static void receive(struct connection *c) {
    ssize_t got = recv(c->socket, c->in + c->in_bytes, BUFFER_BYTES - c->in_bytes, MSG_DONTWAIT);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (got <= 0) fail("the server closed a connection");
    char *at = c->in, *end = c->in + c->in_bytes + got, *line_end;
    while ((line_end = memchr(at, '\n', end - at))) {
        int is_bad = at[0] == '-' || at[1] == '-';
        long body_bytes = *at == '$' && !is_bad ? atol(at + 1) + 2 : 0;
        if (body_bytes > end - line_end - 1) break;
        if (is_bad && bad_replies++ == 0)
            fprintf(stderr, "%s: the server answered %.*s\n", program_invocation_short_name, (int)(line_end - at - 1), at);
        c->replies += *at != '*';
        at = line_end + 1 + body_bytes;
    }
    memmove(c->in, at, c->in_bytes = end - at);
}
