// A load that is the same in every run, for servers with lockstep.c.
//
//   LOCKSTEP=FILE rounds PORT "PID..." CLIENTS PIPELINE ROUNDS KEYS LAST COMMAND...
//
// In a round, each client sends one pipeline. The next round begins when all replies are there, and all threads of the processes sleep.
// A number below KEYS replaces each __rand_int__. LAST is an inline command that follows the last round.
//
// COMMAND may have several steps, each of which is sent as a round is. The word ";" ends a step. "&" ends one that blocks: further connections send
// it, and get their replies after the next step. The step RECONNECT closes each connection and opens another.
// __round_no__ becomes a number that grows with each round, and __client_n__ the number of the client.
//
// It warms up, prints "ready", and waits for a line of input. After the load it prints "GATE_CALLS GATE_SLEEPS MALLOC_BYTES", and waits for another line.
#include "load.h"
#include "lockstep.h"
#include <glob.h>
#include <limits.h>

enum { PATIENCE_SECONDS = 120, WARM_ROUNDS = 2, NUMBER_DIGITS = 12, LOAD_ROUNDS_MAX = 1000000 };

static struct lockstep *shared;
static struct connection *connections, *waiters;
static long clients, pipeline, keys, round_number;
static int port;
static char *processes, **command;
static int command_words;

static int thread_sleeps(const char *path) {
    char line[128];
    FILE *file = fopen(path, "r");
    if (!file) return 0;
    int sleeps = fgets(line, sizeof line, file) && strstr(line, ") S ");
    fclose(file);
    return sleeps;
}

static int servers_sleep(void) {
    int all = 1;
    char *next = processes, pattern[64];
    for (long pid; all && (pid = strtol(next, &next, 10));) {
        glob_t threads;
        snprintf(pattern, sizeof pattern, "/proc/%ld/task/*/stat", pid);
        if (glob(pattern, 0, NULL, &threads)) fail("a server has ended");
        for (size_t i = 0; all && i < threads.gl_pathc; i++) all = thread_sleeps(threads.gl_pathv[i]);
        globfree(&threads);
    }
    return all;
}

// One look may miss work that passes from one thread to another.
static void wait_for_sleep(void) {
    for (double deadline = now() + PATIENCE_SECONDS; !servers_sleep() || !servers_sleep(); usleep(5000))
        if (now() > deadline) fail("the servers stay busy without requests");
}

// Stops a clock, or moves a stopped one on. The step ends what a node remembers of the last load, such as a busy disk.
static void step_clock(clockid_t clock, _Atomic int64_t *stopped_ns) {
    struct timespec real;
    clock_gettime(clock, &real);
    *stopped_ns = (*stopped_ns ?: nanoseconds(&real)) + SECOND_NS / 8;
}

// Returns NULL if the reply is incomplete. An error, a null or an empty array means that the server has not done the work.
static char *skip_reply(char *at, char *end) {
    char *next = memchr(at, '\n', end - at);
    if (!next++) return NULL;
    long size = atol(at + 1);
    if (*at == '+' || *at == ':') return next;
    if (*at == '$' && size >= 0) return end - next >= size + 2 ? next + size + 2 : NULL;
    if (*at != '*' || size <= 0) {
        fprintf(stderr, "rounds: the server answered %.*s\n", (int)(next - at - 2), at);
        exit(1);
    }
    while (next && size--) next = skip_reply(next, end);
    return next;
}

static void expect_replies(struct connection *c, long count) {
    char *at = c->in, *end = c->in;
    while (count) {
        ssize_t got = recv(c->socket, end, c->in + BUFFER_BYTES - end, 0);
        if (got <= 0) fail("a reply is missing");
        end += got;
        for (char *next; count && (next = skip_reply(at, end)); at = next) count--;
    }
    if (at != end) fail("there are more replies than requests");
}

static void fill_in(char *at, const char *mark, long number) {
    char digits[32];
    while ((at = strstr(at, mark))) {
        sprintf(digits, "%0*lu", NUMBER_DIGITS, number < 0 ? draw() % keys : number);
        memcpy(at, digits, NUMBER_DIGITS);
    }
}

static void put_command(struct connection *c, long client, char **words, int count) {
    char *at = c->out + c->out_bytes;
    c->out_bytes += sprintf(at, "*%d\r\n", count);
    for (int i = 0; i < count; i++) {
        if (c->out_bytes + strlen(words[i]) + FRAME_BYTES > BUFFER_BYTES) fail("the pipeline is too long");
        c->out_bytes += sprintf(c->out + c->out_bytes, "$%zu\r\n%s\r\n", strlen(words[i]), words[i]);
    }
    fill_in(at, "__rand_int__", -1);
    fill_in(at, "__round_no__", round_number);
    fill_in(at, "__client_n__", client);
}

static struct connection *connect_patiently(void) {
    int poller = epoll_create1(0);
    struct connection *all = connect_all(port, clients, poller);
    for (long i = 0; i < clients; i++) setsockopt(all[i].socket, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){PATIENCE_SECONDS, 0}, sizeof(struct timeval));
    close(poller);
    return all;
}

static void open_gate(void) {
    shared->is_sending = 0;
    syscall(SYS_futex, &shared->is_sending, FUTEX_WAKE, INT_MAX);
}

static void reconnect(void) {
    shared->is_sending = 1;
    for (struct connection *c = connections; c < connections + clients; c++) {
        close(c->socket);
        free(c->in);
        free(c->out);
    }
    free(connections);
    connections = connect_patiently();
    open_gate();
}

static void send_step(struct connection *senders, char **words, int count) {
    shared->is_sending = 1;
    for (struct connection *c = senders; c < senders + clients; c++) {
        for (long i = 0; i < pipeline; i++) put_command(c, c - senders, words, count);
        send_out(c, MSG_DONTWAIT);
        if (c->out_bytes) fail("a socket did not take its whole pipeline");
    }
    open_gate();
}

static int is_word(int at, const char *word) { return at >= 0 && at < command_words && !strcmp(command[at], word); }

static void run_step(int first, int end) {
    if (is_word(first, "RECONNECT")) {
        reconnect();
    } else if (is_word(end, "&")) {
        waiters = waiters ?: connect_patiently();
        send_step(waiters, command + first, end - first);
    } else {
        send_step(connections, command + first, end - first);
        for (long i = 0; i < clients; i++) expect_replies(connections + i, pipeline);
        for (long i = 0; i < clients && is_word(first - 1, "&"); i++) expect_replies(waiters + i, pipeline);
    }
    wait_for_sleep();
}

static void run_round(void) {
    round_number++;
    for (int first = 0, end = 0; end <= command_words; end++) {
        if (end < command_words && !is_word(end, ";") && !is_word(end, "&")) continue;
        run_step(first, end);
        first = end + 1;
    }
}

static void run_inline(const char *line) {
    put(connections, line);
    put(connections, "\r\n");
    send_out(connections, 0);
    expect_replies(connections, 1);
    wait_for_sleep();
}

static void step_clocks(void) {
    wait_for_sleep();
    step_clock(CLOCK_REALTIME, &shared->realtime_ns);
    step_clock(CLOCK_MONOTONIC, &shared->monotonic_ns);
    step_clock(CLOCK_BOOTTIME, &shared->boottime_ns);
}

static void wait_for_caller(void) {
    fflush(stdout);
    if (getchar() == EOF) exit(1);
}

int main(int argc, char **argv) {
    if (argc < 9) fail("PORT \"PID...\" CLIENTS PIPELINE ROUNDS KEYS LAST COMMAND...");
    processes = argv[2];
    clients = atol(argv[3]);
    pipeline = atol(argv[4]);
    long rounds = atol(argv[5]);
    keys = atol(argv[6]);
    const char *last = argv[7];
    command = argv + 8;
    command_words = argc - 8;
    if (clients < 1 || pipeline < 1 || rounds < 1 || keys < 1) fail("clients, pipeline, rounds and keys must be positive");

    shared = map_lockstep();
    random_state = shared->loads++;
    round_number = shared->loads * LOAD_ROUNDS_MAX;
    port = atoi(argv[1]);
    connections = connect_patiently();
    step_clocks();
    for (int i = 0; i < WARM_ROUNDS; i++) run_round();
    run_inline(last);
    step_clocks();
    puts("ready");
    wait_for_caller();

    wait_for_sleep();
    shared->gate_calls = 0;
    shared->gate_sleeps = 0;
    shared->malloc_bytes = 0;
    while (rounds--) run_round();
    run_inline(last);
    printf("%ld %ld %ld\n", shared->gate_calls, shared->gate_sleeps, shared->malloc_bytes);
    wait_for_caller();
    return 0;
}
