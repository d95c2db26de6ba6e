// The clients of an application, for apps.sh. Each has a thread, and waits for each reply.
//
//   appload list PORT JOBS         producers send LPUSH, and workers wait in BRPOP
//   appload stream PORT JOBS       producers send XADD, and the workers of the group "workers" wait in XREADGROUP and send XACK
//   appload connect PORT VISITS    connect, AUTH, GET, close
//
// It prints nothing, and ends when the last job or visit is done.
#include "load.h"
#include <pthread.h>
#include <semaphore.h>
#include <stdarg.h>

// Four times as many workers as producers, so that a job usually finds a worker that waits.
enum { PRODUCERS = 4, WORKERS = 16, VISITORS = 8, LINE_BYTES = 256 };

static const char JOB[] = "0123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789";

static struct sockaddr_in address = {.sin_family = AF_INET};
static _Atomic long not_begun, not_done;
static sem_t all_done;
static int is_stream;

static FILE *dial(void) {
    int file = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(file, (struct sockaddr *)&address, sizeof address)) fail(strerror(errno));
    setsockopt(file, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    return fdopen(file, "r");
}

// Reads one reply, whose strings have no line break. A string that looks like a stream's ID goes to id.
static void read_reply(FILE *server, char *id) {
    char line[LINE_BYTES];
    for (long due = 1; due > 0; due--) {
        if (!fgets(line, sizeof line, server)) fail("the server closed a connection");
        if (line[0] == '-' || line[1] == '-') fail(line);
        if (line[0] == '*') due += atol(line + 1);
        if (line[0] != '$') continue;
        if (!fgets(line, sizeof line, server)) fail("the server closed a connection");
        if (id && strchr(line, '-')) sscanf(line, "%s", id);
    }
}

// The words end with NULL.
static void call(FILE *server, char *id, ...) {
    char words[4 * LINE_BYTES], command[5 * LINE_BYTES];
    int count = 0, bytes = 0;
    va_list list;
    va_start(list, id);
    for (const char *word; (word = va_arg(list, const char *)); count++) bytes += sprintf(words + bytes, "$%zu\r\n%s\r\n", strlen(word), word);
    va_end(list);
    bytes = sprintf(command, "*%d\r\n%s", count, words);
    if (send(fileno(server), command, bytes, MSG_NOSIGNAL) != bytes) fail("the server closed a connection");
    read_reply(server, id);
}

static void note_done(void) {
    if (--not_done == 0) sem_post(&all_done);
}

static void *produce(void *unused) {
    FILE *server = dial();
    while (not_begun-- > 0) {
        if (is_stream) call(server, NULL, "XADD", "events", "*", "job", JOB, NULL);
        else call(server, NULL, "LPUSH", "jobs", JOB, NULL);
    }
    return unused;
}

static void *work(void *number) {
    FILE *server = dial();
    char name[32], id[LINE_BYTES];
    sprintf(name, "worker%ld", (long)number);
    for (;; note_done()) {
        if (is_stream) {
            call(server, id, "XREADGROUP", "GROUP", "workers", name, "COUNT", "1", "BLOCK", "5000", "STREAMS", "events", ">", NULL);
            call(server, NULL, "XACK", "events", "workers", id, NULL);
        } else {
            call(server, NULL, "BRPOP", "jobs", "5", NULL);
        }
    }
    return NULL;
}

static void *visit(void *unused) {
    for (; not_begun-- > 0; note_done()) {
        FILE *server = dial();
        call(server, NULL, "AUTH", "app", "password", NULL);
        call(server, NULL, "GET", "key:000000000000", NULL);
        fclose(server);
    }
    return unused;
}

static void start(long count, void *(*client)(void *)) {
    for (long i = 0; i < count; i++)
        if (pthread_create(&(pthread_t){0}, NULL, client, (void *)i)) fail("there is no room for a thread");
}

int main(int argc, char **argv) {
    if (argc != 4 || atol(argv[3]) < 1) fail("list|stream|connect PORT COUNT");
    address.sin_port = htons(atoi(argv[2]));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    not_done = not_begun = atol(argv[3]);
    sem_init(&all_done, 0, 0);
    is_stream = !strcmp(argv[1], "stream");
    if (!strcmp(argv[1], "connect")) {
        start(VISITORS, visit);
    } else if (is_stream || !strcmp(argv[1], "list")) {
        start(WORKERS, work);
        start(PRODUCERS, produce);
    } else {
        fail("list|stream|connect PORT COUNT");
    }
    sem_wait(&all_done);
    // The workers still wait within stdio, whose streams exit would flush.
    _exit(0);
}
