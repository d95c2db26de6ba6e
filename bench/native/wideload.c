// One load of wide.sh, made from a template. wide-loads.txt describes the templates and the checks of replies.
//
//   wideload [OPTION...] PORT CLIENTSxPIPELINE CHECK TEMPLATE
//
//   -n N[xM]     the values of n and m in the template
//   -l NUMBER    the most requests, such as n/100
//   -s SECONDS   the CPU time after which the load ends. Without it, all requests are sent and nothing is measured
//   -p PID       a process whose CPU time counts; once for each
//   -f PORT      a node of KvNode that flushes its store before and after the measured requests; once for each
//   -w WORDS     words before each command, such as "EVALSHA digest 0"
//   -h           the port speaks HTTP
//
// With -s it warms up, and prints "REQUESTS CPU_NANOSECONDS" of the rest. A reply that fails the check ends it with code 1.
#include "load.h"
#include <ctype.h>
#include <limits.h>

enum { WORDS_MAX = 1 << 16, STEPS_MAX = 256, NODES_MAX = 8, WAITERS = 16, NAME_DIGITS = 9, PATIENCE_MS = 120000, TEXT_BYTES = 2 * VALUE_BYTES_MAX };

// The commands of one request, with all repetitions written out.
struct template {
    struct { const char *text; long j; } words[WORDS_MAX];
    int step_ends[STEPS_MAX], steps, count;
    long size_min, size_max; // of the last step's reply
};

struct client {
    struct connection *connection;
    struct template *template;
    long number, replies_due, parts_due, size, integer;
    char *string;
    long string_bytes;
    int has_new_string;
};

static struct template opening = {.size_max = LONG_MAX}, waiting = {.size_min = 1, .size_max = LONG_MAX}, request = {.size_max = LONG_MAX};
static struct client *clients;
static long client_count, pipeline, size_n, size_m, started, woken;
static uint64_t same_random;
static clockid_t clocks[NODES_MAX];
static int flush_sockets[NODES_MAX], clock_count, flush_count, poller, is_http, keeps_strings;
static char letters[TEXT_BYTES], *wrapper = "";

// Splits off the next word, which may be in single quotes, with \n for a line break. Returns NULL at the end.
static char *next_word(char **rest) {
    char *word = *rest + strspn(*rest, " ");
    if (!*word) return NULL;
    int is_quoted = *word == '\'';
    word += is_quoted;
    char *end = strchrnul(word, is_quoted ? '\'' : ' ');
    *rest = end + (*end != 0);
    *end = 0;
    for (char *at; is_quoted && (at = strstr(word, "\\n"));) memcpy(at, " \n", 2);
    return word;
}

static uint64_t operand(const char **at, long j, long client) {
    if (isdigit(**at)) return strtoull(*at, (char **)at, 10);
    switch (*(*at)++) {
        case 'n': return size_n;
        case 'm': return size_m;
        case 'i': return started;
        case 'j': return j;
        case 'c': return client;
        case 'r': return draw() >> 1;
        case 's': return same_random;
        case 'u': return (started + 1) * 618033989ULL % 1000000000; // the factor has no divisor in common with 10
    }
    fail("a number in the template is unknown");
    return 0;
}

// From left to right, without precedence.
static uint64_t evaluate(const char **at, long j, long client) {
    uint64_t value = operand(at, j, client);
    while (**at && strchr("+-*/%", **at)) {
        char operator = *(*at)++;
        uint64_t other = operand(at, j, client);
        switch (operator) {
            case '+': value += other; break;
            case '-': value -= other; break;
            case '*': value *= other; break;
            case '/': value /= other; break;
            case '%': value %= other; break;
        }
    }
    return value;
}

static long constant(const char *text) { return evaluate(&text, 0, 0); }

static void add_word(struct template *t, const char *text, long j) {
    if (t->count == WORDS_MAX) fail("the template has too many words");
    t->words[t->count].text = text;
    t->words[t->count++].j = j;
}

// Reads the words up to ")", and adds them so many times.
static void add_repeated(struct template *t, char **rest, long times) {
    int first = t->count;
    for (char *word; (word = next_word(rest)) && strcmp(word, ")");) add_word(t, word, 0);
    for (int end = t->count, j = 1; j < times; j++)
        for (int at = first; at < end; at++) add_word(t, t->words[at].text, j);
}

static void parse(struct template *t, char *rest) {
    for (char *step; (step = rest);) {
        if ((rest = strstr(step, " ; "))) {
            *rest = 0;
            rest += 3;
        }
        for (char *words = strdup(wrapper), *word; (word = next_word(&words));) add_word(t, word, 0);
        for (char *word; (word = next_word(&step));) {
            if (strlen(word) > 2 && !strcmp(word + strlen(word) - 2, "x(")) add_repeated(t, &step, constant(word));
            else add_word(t, word, 0);
        }
        if (t->steps == STEPS_MAX) fail("the template has too many steps");
        t->step_ends[t->steps++] = t->count;
    }
}

// If the text has the mark, parses what stands before it. Returns the rest.
static char *parse_before(struct template *t, char *text, const char *mark) {
    char *at = strstr(text, mark);
    if (!at) return text;
    *at = 0;
    parse(t, text);
    return at + strlen(mark);
}

static char *write_number(char *out, uint64_t value, int digits_min) {
    char digits[24], *first = digits + sizeof digits;
    for (; value || digits_min > 0; value /= 10, digits_min--) *--first = '0' + value % 10;
    return mempcpy(out, first, digits + sizeof digits - first);
}

static char *fill_in(char *out, const char *text, long j, struct client *c) {
    for (const char *at = text; *at;) {
        if (*at != '<') {
            *out++ = *at++;
            continue;
        }
        int digits = at > text && isalpha(at[-1]) ? NAME_DIGITS : 1;
        if (!strncmp(++at, "string>", 7)) {
            out = mempcpy(out, c->string, c->string_bytes);
        } else if (!strncmp(at, "integer>", 8)) {
            out = write_number(out, c->integer, 1);
        } else {
            uint64_t value = evaluate(&at, j, c->number);
            if (*at == 'B' && value > VALUE_BYTES_MAX) fail("a value is too long");
            out = *at == 'B' ? mempcpy(out, letters + draw() % VALUE_BYTES_MAX, value) : write_number(out, value, digits);
        }
        if (!(at = strchr(at, '>'))) fail("the template lacks a '>'");
        at++;
    }
    return out;
}

static char *write_header(char *out, char type, long number) {
    *out++ = type;
    return mempcpy(write_number(out, number, 1), "\r\n", 2);
}

static char *write_escaped(char *out, const char *word, long bytes) {
    for (const unsigned char *at = (const unsigned char *)word; bytes--; at++) {
        if (isalnum(*at)) *out++ = *at;
        else out += sprintf(out, "%%%02x", *at);
    }
    return out;
}

static void send_all(struct connection *c) {
    if (send(c->socket, c->out, c->out_bytes, MSG_NOSIGNAL) != (ssize_t)c->out_bytes) fail("the server closed a connection");
    c->out_bytes = 0;
}

// Over HTTP, the body is the command as a path, and ".raw" asks for a reply in RESP. Only the arguments are percent-encoded.
static void put_step(struct client *c, int first, int end) {
    static char word[BUFFER_BYTES], command[4 * BUFFER_BYTES];
    char *out = is_http ? command : write_header(command, '*', end - first);
    for (int at = first; at < end; at++) {
        long bytes = fill_in(word, c->template->words[at].text, c->template->words[at].j, c) - word;
        if (is_http) out = stpcpy(at == first ? mempcpy(out, word, bytes) : write_escaped(out, word, bytes), at + 1 < end ? "/" : ".raw");
        else out = mempcpy(mempcpy(write_header(out, '$', bytes), word, bytes), "\r\n", 2);
        if (out - command > BUFFER_BYTES / 2) fail("a command is too long");
    }
    struct connection *to = c->connection;
    if (to->out_bytes > BUFFER_BYTES / 4) send_all(to);
    if (is_http) to->out_bytes += sprintf(to->out + to->out_bytes, "POST / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %td\r\n\r\n", out - command);
    to->out_bytes = (char *)mempcpy(to->out + to->out_bytes, command, out - command) - to->out;
}

static void send_requests(struct client *c, struct template *t, long count) {
    c->template = t;
    c->replies_due = count * t->steps;
    while (count--) {
        same_random = draw() >> 1;
        for (int step = 0; step < t->steps; step++) put_step(c, step ? t->step_ends[step - 1] : 0, t->step_ends[step]);
        started += t == &request;
    }
    send_all(c->connection);
}

static void end_reply(struct client *c) {
    struct template *t = c->template;
    if (!c->replies_due) fail("there are more replies than requests");
    if (--c->replies_due % t->steps == 0 && (c->size < t->size_min || c->size > t->size_max)) {
        fprintf(stderr, "wideload: a reply has the size %ld, after %ld requests\n", c->size, started);
        exit(1);
    }
    c->size = c->has_new_string = 0;
}

// Takes one part of a reply: a value, the head of an array, or the header of an HTTP response. Returns NULL if it is incomplete.
static char *take_part(struct client *c, char *at, char *end) {
    char *next = *at == 'H' ? memmem(at, end - at, "\n\r\n", 3) : memchr(at, '\n', end - at);
    if (!next++) return NULL;
    if (*at == 'H' && !strncmp(at, "HTTP/1.1 200", 12)) return next + 2;
    long number = atol(at + 1);
    int is_whole = c->parts_due == 0;
    if (*at == '$' && number >= 0) {
        if (end - next < number + 2) return NULL;
        if (keeps_strings && !c->has_new_string++) c->string = memcpy(realloc(c->string, number + 1), next, c->string_bytes = number);
        next += number + 2;
    } else if (!strchr("+:$*", *at)) {
        fprintf(stderr, "wideload: the server answered %.*s\n", (int)strcspn(at, "\r"), at);
        exit(1);
    }
    if (*at == ':') c->integer = number;
    if (*at == ':' && is_whole) c->size = number;
    else c->size += *at == '+' || (*at != '*' && number > 0);
    c->parts_due += is_whole - 1 + (*at == '*' && number > 0 ? number : 0);
    if (!c->parts_due) end_reply(c);
    return next;
}

static void take_replies(struct client *c) {
    struct connection *from = c->connection;
    ssize_t got = recv(from->socket, from->in + from->in_bytes, BUFFER_BYTES - from->in_bytes, 0);
    if (got <= 0) fail("the server closed a connection, or a string in a reply is too long");
    char *at = from->in, *end = at + from->in_bytes + got;
    for (char *next; at < end && (next = take_part(c, at, end));) at = next;
    memmove(from->in, at, from->in_bytes = end - at);
}

static double cpu_seconds(void) {
    double sum = 0;
    struct timespec t;
    for (int i = 0; i < clock_count; i++) {
        if (clock_gettime(clocks[i], &t)) fail("a server has ended");
        sum += t.tv_sec + t.tv_nsec / 1e9;
    }
    return sum;
}

// Returns 1 if the client has sent a pipeline.
static int go_on(struct client *c, long limit) {
    long count = limit - started < pipeline ? limit - started : pipeline;
    if (count > 0) send_requests(c, &request, count);
    return count > 0;
}

// Sends requests until there were so many in all, or the servers have used this CPU time. Returns when all have their replies.
static void run(long limit, double seconds) {
    double deadline = cpu_seconds() + seconds, next_look = 0;
    long busy = 0;
    for (long i = 0; i < client_count; i++) busy += go_on(clients + i, limit);
    while (busy || (waiting.steps && woken < started)) {
        struct epoll_event events[EVENTS_MAX];
        int count = epoll_wait(poller, events, EVENTS_MAX, PATIENCE_MS);
        if (count == 0) fail("a reply is missing");
        if (seconds > 0 && now() > next_look) {
            next_look = now() + 0.005;
            if (cpu_seconds() > deadline) limit = 0;
        }
        for (int i = 0; i < count; i++) {
            struct client *c = clients + ((struct connection *)events[i].data.ptr - clients->connection);
            take_replies(c);
            if (c->replies_due) continue;
            if (c->template == &waiting) {
                woken++;
                send_requests(c, &waiting, 1);
            } else {
                busy -= !go_on(c, limit);
            }
        }
    }
}

// Flushes the stores, and waits for the work that the servers do in the background. Returns their CPU time.
static double settle(void) {
    char reply[256];
    for (int i = 0; i < flush_count; i++) {
        send(flush_sockets[i], "RAFTSHRINKLOG\r\n", 15, MSG_NOSIGNAL);
        if (recv(flush_sockets[i], reply, sizeof reply, 0) <= 0 || *reply != '+') fail("a flush has failed");
    }
    for (double deadline = now() + PATIENCE_MS / 1000; now() < deadline;) {
        double before = cpu_seconds();
        usleep(10000);
        if (cpu_seconds() - before < 0.001) return before;
    }
    fail("the servers stay busy without requests");
    return 0;
}

static void connect_clients(int port) {
    long count = client_count + (waiting.steps ? WAITERS : 0);
    poller = epoll_create1(0);
    struct connection *all = connect_all(port, count, poller);
    clients = calloc(count, sizeof *clients);
    for (long i = 0; i < count; i++) {
        struct client *c = clients + i;
        *c = (struct client){.connection = all + i, .template = &request, .number = i, .string = strdup("0"), .string_bytes = 1};
        if (opening.steps) send_requests(c, &opening, 1);
        while (c->replies_due) take_replies(c);
        if (i >= client_count) send_requests(c, &waiting, 1);
    }
}

static void set_check(const char *check) {
    if (!strcmp(check, "any")) {
        request.size_min = LONG_MIN;
        return;
    }
    char *end;
    request.size_min = strtol(check, &end, 10);
    if (end == check || (*end && strcmp(end, "+"))) fail("the check is none of: 100, 100+, any");
    if (!*end) request.size_max = request.size_min;
}

int main(int argc, char **argv) {
    const char *limit_text = NULL;
    double seconds = 0;
    for (int option; (option = getopt(argc, argv, "+n:l:s:p:f:w:h")) != -1;) {
        if (clock_count == NODES_MAX || flush_count == NODES_MAX) fail("there are too many nodes");
        switch (option) {
            case 'n': sscanf(optarg, "%ldx%ld", &size_n, &size_m); break;
            case 'l': limit_text = optarg; break;
            case 's': seconds = atof(optarg); break;
            case 'p': if (clock_getcpuclockid(atoi(optarg), &clocks[clock_count++])) fail("a server has ended"); break;
            case 'f': flush_sockets[flush_count++] = dial(atoi(optarg)); break;
            case 'w': wrapper = optarg; break;
            case 'h': is_http = 1; break;
            default: return 64;
        }
    }
    argv += optind;
    if (argc - optind != 4 || sscanf(argv[1], "%ldx%ld", &client_count, &pipeline) != 2 || client_count < 1 || pipeline < 1)
        fail("[OPTION...] PORT CLIENTSxPIPELINE CHECK TEMPLATE");
    if (seconds > 0 ? !clock_count : !limit_text) fail("the load has no end: it needs -l, or -s and -p");

    // A fixed seed would find the last run's keys in the caches. Data must be the same at each server.
    if (seconds > 0) seed_random();
    for (int i = 0; i < TEXT_BYTES; i += 8) memcpy(letters + i, &(uint64_t){(draw() & 0x0f0f0f0f0f0f0f0f) + 0x6161616161616161}, 8);
    keeps_strings = strstr(argv[3], "<string>") != NULL;
    parse(&request, parse_before(&waiting, parse_before(&opening, argv[3], " => "), " & "));
    set_check(argv[2]);
    connect_clients(atoi(argv[0]));

    long limit = limit_text ? constant(limit_text) : LONG_MAX;
    if (seconds <= 0) {
        run(limit, 0);
        return 0;
    }
    run(limit / 10, seconds / 4);
    long warm = started;
    double before = settle();
    run(limit, seconds);
    if (started == warm) fail("the limit leaves no request to measure");
    printf("%ld %.0f\n", started - warm, (settle() - before) * 1e9);
    return 0;
}
