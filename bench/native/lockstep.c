// Makes the work of a server independent of the machine's speed. rounds.c drives it.
//
//   LD_PRELOAD=lockstep.so LOCKSTEP=FILE [LOCKSTEP_COUNTED=1] server...
//
// From the first load on, the clocks stand still and timed waits are long. The counted server also gets each round of requests from one epoll_wait.
#define _GNU_SOURCE
#include "lockstep.h"
#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdarg.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/time.h>

// A wait of a millisecond is usually a pause before a retry, so it must end. A longer one is a timer.
static int added_seconds(int64_t wait_ns) { return wait_ns <= SECOND_NS / 1000 ? 1 : 3600; }

#define REAL(name) ({ static typeof(name) *real; real ?: (real = dlsym(RTLD_NEXT, #name)); })

// Other libraries call in before the constructor has run.
static struct lockstep unshared, *shared = &unshared, *counted = &unshared;

__attribute__((constructor)) static void attach(void) {
    shared = map_lockstep();
    if (getenv("LOCKSTEP_COUNTED")) counted = shared;
}

static int64_t stopped_ns(clockid_t clock) {
    switch (clock) {
        case CLOCK_REALTIME:
        case CLOCK_REALTIME_COARSE: return shared->realtime_ns;
        case CLOCK_MONOTONIC:
        case CLOCK_MONOTONIC_COARSE: return shared->monotonic_ns;
        case CLOCK_BOOTTIME: return shared->boottime_ns;
        default: return 0;
    }
}

// .NET's finalizer thread times the processor's pause instruction. It multiplies the number of pauses until they fill some microseconds,
// which never happens by a stopped clock.
static int is_finalizer(void) {
    static __thread char name[16];
    if (!*name) prctl(PR_GET_NAME, name);
    return !strcmp(name, ".NET Finalizer");
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int64_t ns = stopped_ns(clock);
    if (!ns || (clock == CLOCK_MONOTONIC && is_finalizer())) return REAL(clock_gettime)(clock, time);
    // Each reading takes a nanosecond, so that a thread that spins for some microseconds comes to an end.
    if (clock == CLOCK_MONOTONIC) ns = ++shared->monotonic_ns;
    *time = (struct timespec){ns / SECOND_NS, ns % SECOND_NS};
    return 0;
}

// A worker of .NET's thread pool yields until some microseconds have passed. So a yield takes as long as it does by a real clock.
int sched_yield(void) {
    if (shared->monotonic_ns) shared->monotonic_ns += 1000;
    return REAL(sched_yield)();
}

int gettimeofday(struct timeval *time, void *zone) {
    int64_t ns = shared->realtime_ns;
    if (!ns || zone) return REAL(gettimeofday)(time, zone);
    *time = (struct timeval){ns / SECOND_NS, ns % SECOND_NS / 1000};
    return 0;
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *deadline) {
    // A condition does not tell its clock, but the two clocks are decades apart.
    clockid_t clock = deadline->tv_sec > 1000000000 ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    struct timespec later = *deadline;
    if (stopped_ns(clock)) {
        int64_t wait_ns = nanoseconds(deadline) - stopped_ns(clock);
        REAL(clock_gettime)(clock, &later);
        later.tv_sec += wait_ns / SECOND_NS + added_seconds(wait_ns);
    }
    return pthread_cond_clockwait(condition, mutex, clock, &later);
}

long syscall(long number, ...) {
    long words[6];
    va_list list;
    va_start(list, number);
    for (int i = 0; i < 6; i++) words[i] = va_arg(list, long);
    va_end(list);
    struct timespec longer;
    if (number == SYS_futex && ((int)words[1] & FUTEX_CMD_MASK) == FUTEX_WAIT && words[3] && shared->monotonic_ns) {
        longer = *(struct timespec *)words[3];
        longer.tv_sec += added_seconds(nanoseconds(&longer));
        words[3] = (long)&longer;
    }
    return REAL(syscall)(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}

// Valkey has jemalloc inside, which counts the bytes of each thread.
__attribute__((weak)) int je_mallctl(const char *name, void *value, size_t *value_bytes, void *new_value, size_t new_bytes);

static void count_jemalloc(void) {
    static __thread uint64_t *total, known;
    if (!total && je_mallctl("thread.allocatedp", &total, &(size_t){sizeof total}, NULL, 0)) abort();
    counted->malloc_bytes += *total - known;
    known = *total;
}

// The gate. poll waits for the first event without taking it.
int epoll_wait(int poller, struct epoll_event *events, int count, int timeout_ms) {
    if (!counted->monotonic_ns) return REAL(epoll_wait)(poller, events, count, timeout_ms);
    if (je_mallctl) count_jemalloc();
    counted->gate_calls++;
    if (poll(&(struct pollfd){.fd = poller, .events = POLLIN}, 1, timeout_ms ? -1 : 0) < 0) return -1;
    while (counted->is_sending) {
        counted->gate_calls++;
        counted->gate_sleeps += REAL(syscall)(SYS_futex, &counted->is_sending, FUTEX_WAIT, 1, NULL) == 0;
    }
    return REAL(epoll_wait)(poller, events, count, 0);
}

// Valgrind refuses a map that is too large with EINVAL. The store tries a smaller one only after the kernel's ENOMEM.
void *mmap(void *address, size_t bytes, int protection, int flags, int file, off_t offset) {
    void *map = mmap64(address, bytes, protection, flags, file, offset);
    if (map == MAP_FAILED && errno == EINVAL && bytes >> 32) errno = ENOMEM;
    return map;
}

// dlsym allocates, so these three use glibc's own names.
void *__libc_malloc(size_t), *__libc_calloc(size_t, size_t), *__libc_realloc(void *, size_t);

void *malloc(size_t bytes) {
    counted->malloc_bytes += bytes;
    return __libc_malloc(bytes);
}

void *calloc(size_t count, size_t bytes) {
    counted->malloc_bytes += count * bytes;
    return __libc_calloc(count, bytes);
}

void *realloc(void *old, size_t bytes) {
    counted->malloc_bytes += bytes;
    return __libc_realloc(old, bytes);
}
