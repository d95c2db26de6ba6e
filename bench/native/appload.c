// The clients of an application, for apps.sh and replicated.sh. Each has a thread, and waits for each reply.
//
//   appload list PORT JOBS PRODUCERS      producers send LPUSH, and workers wait in BRPOP
//   appload zset PORT JOBS PRODUCERS      producers send ZADD, and workers wait in BZPOPMIN
//   appload stream PORT JOBS PRODUCERS    producers send XADD, and the workers of the group "workers" wait in XREADGROUP and send XACK
//   appload connect PORT VISITS CLIENTS   connect, AUTH, GET, close
//   appload set PORT REQUESTS CLIENTS KEYS VALUE-BYTES   SET of random bytes
//
// Prints "jobs or requests a second,p50,p99", in milliseconds. A job is timed from its push until its producer and its worker both have their last reply.
// waitaof.h describes the variable WAITAOF.
#include "load.h"
#include "waitaof.h"
#include <semaphore.h>
#include <stdarg.h>

// With so many workers, a job usually finds one that waits.
enum { WORKERS_PER_PRODUCER = 4, JOB_BYTES = 100, LINE_BYTES = 256 };

static const char USAGE[] = "list|zset|stream|connect PORT COUNT CLIENTS, or set PORT COUNT CLIENTS KEYS VALUE-BYTES";

struct client {
    struct connection *connection;
    FILE *replies;
    char id[LINE_BYTES], job[LINE_BYTES]; // the last stream ID and the last job among the replies
};

static const char *load;
static int port;
static long total, keys, value_bytes;
static _Atomic long begun, timed, done;
static float *latency_ms;
static _Atomic char *is_half_done; // by the number of a job
static sem_t all_done;

static int load_is(const char *name) { return !strcmp(load, name); }

static struct client new_client(void) {
    struct connection *c = connect_all(port, 1, NO_POLLER);
    return (struct client){c, fdopen(c->socket, "r")};
}

// Reads one reply, whose strings have no line break.
static void read_reply(struct client *client) {
    char line[LINE_BYTES];
    for (long due = 1; due > 0; due--) {
        if (!fgets(line, sizeof line, client->replies)) fail("the server closed a connection");
        if (line[0] == '-' || line[1] == '-') fail(line);
        if (line[0] == '*') due += atol(line + 1);
        if (line[0] != '$') continue;
        if (!fgets(line, sizeof line, client->replies)) fail("the server closed a connection");
        line[strcspn(line, "\r")] = 0;
        if (strchr(line, '-')) strcpy(client->id, line);
        if (strlen(line) == JOB_BYTES) strcpy(client->job, line);
    }
}

// Sends the command in the client's buffer, and waits until it is done.
static void finish_call(struct client *client) {
    put_waitaof(client->connection);
    send_out(client->connection, 0);
    if (client->connection->out_bytes) fail("the server closed a connection");
    read_reply(client);
    if (uses_waitaof) read_reply(client);
    acknowledged++;
}

// The words end with NULL.
static void call(struct client *client, ...) {
    char words[4 * LINE_BYTES];
    int count = 0, bytes = 0;
    va_list list;
    va_start(list, client);
    for (const char *word; (word = va_arg(list, const char *)); count++) bytes += sprintf(words + bytes, "$%zu\r\n%s\r\n", strlen(word), word);
    va_end(list);
    client->connection->out_bytes = sprintf(client->connection->out, "*%d\r\n%s", count, words);
    finish_call(client);
}

static void record(double began) {
    latency_ms[timed++] = (now() - began) * 1e3;
    if (++done == total) sem_post(&all_done);
}

// The producer and the worker both call this, and the later one records the job. The worker alone would not do: in Valkey 9.1,
// WAITAOF does not wait for a pop that had blocked, so a worker can finish before any replica has the job.
static void record_job(const char *job) {
    double pushed;
    long number;
    if (sscanf(job, "%lf %ld", &pushed, &number) != 2 || number < 0 || number >= total) fail("the queue had a job of another load");
    if (is_half_done[number]++) record(pushed);
}

// A job has the time of its push and its number.
static void *produce(void *unused) {
    struct client client = new_client();
    char job[LINE_BYTES], score[32];
    for (long number; (number = begun++) < total;) {
        sprintf(job, "%020.6f %0*ld", now(), JOB_BYTES - 21, number);
        sprintf(score, "%ld", number);
        if (load_is("stream")) call(&client, "XADD", "events", "*", "job", job, NULL);
        else if (load_is("zset")) call(&client, "ZADD", "ranked", score, job, NULL);
        else call(&client, "LPUSH", "jobs", job, NULL);
        record_job(job);
    }
    return unused;
}

static void *work(void *number) {
    struct client client = new_client();
    char name[32];
    sprintf(name, "worker%ld", (long)number);
    for (;; record_job(client.job)) {
        if (load_is("stream")) {
            call(&client, "XREADGROUP", "GROUP", "workers", name, "COUNT", "1", "BLOCK", "5000", "STREAMS", "events", ">", NULL);
            call(&client, "XACK", "events", "workers", client.id, NULL);
        } else if (load_is("zset")) {
            call(&client, "BZPOPMIN", "ranked", "5", NULL);
        } else {
            call(&client, "BRPOP", "jobs", "5", NULL);
        }
    }
    return NULL;
}

static void *visit(void *unused) {
    char out[5 * LINE_BYTES];
    while (begun++ < total) {
        double began = now();
        struct connection c = {.socket = dial(port), .out = out};
        struct client client = {&c, fdopen(c.socket, "r")};
        call(&client, "AUTH", "app", "password", NULL);
        call(&client, "GET", "key:000000000000", NULL);
        fclose(client.replies);
        record(began);
    }
    return unused;
}

static void *set(void *unused) {
    struct client client = new_client();
    seed_random();
    while (begun++ < total) {
        put(client.connection, "*3\r\n$3\r\nSET\r\n");
        put_key(client.connection, draw() % keys);
        put_value(client.connection, value_bytes);
        double began = now();
        finish_call(&client);
        record(began);
    }
    return unused;
}

static void start(long count, void *(*client)(void *)) {
    for (long i = 0; i < count; i++)
        if (pthread_create(&(pthread_t){0}, NULL, client, (void *)i)) fail("there is no room for a thread");
}

static void start_clients(long count) {
    if (load_is("set")) {
        start(count, set);
    } else if (load_is("connect")) {
        start(count, visit);
    } else if (load_is("list") || load_is("zset") || load_is("stream")) {
        start(count * WORKERS_PER_PRODUCER, work);
        start(count, produce);
    } else {
        fail(USAGE);
    }
}

int main(int argc, char **argv) {
    if (argc < 5 || atol(argv[3]) < 1 || atol(argv[4]) < 1) fail(USAGE);
    load = argv[1];
    port = atoi(argv[2]);
    total = atol(argv[3]);
    if (load_is("set")) {
        if (argc != 7 || (keys = atol(argv[5])) < 1 || (value_bytes = atol(argv[6])) < 0) fail(USAGE);
        if (value_bytes > VALUE_BYTES_MAX) fail("a value may have 1 MiB at most");
    }
    latency_ms = calloc(total, sizeof *latency_ms);
    is_half_done = calloc(total, sizeof *is_half_done);
    if (!latency_ms || !is_half_done) fail(strerror(errno));
    sem_init(&all_done, 0, 0);
    set_up_waitaof(port);
    double began = now();
    start_clients(atol(argv[4]));
    sem_wait(&all_done);
    double seconds = now() - began;
    qsort(latency_ms, total, sizeof *latency_ms, ascending);
    dprintf(STDOUT_FILENO, "%.1f,%.2f,%.2f\n", total / seconds, latency_ms[(total - 1) / 2], latency_ms[(total - 1) * 99 / 100]);
    // The workers still wait within stdio, whose streams exit would flush.
    _exit(0);
}
