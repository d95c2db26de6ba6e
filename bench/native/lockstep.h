// The memory that rounds.c shares with the servers into which lockstep.c is preloaded. The variable LOCKSTEP names its file.
#include <fcntl.h>
#include <linux/futex.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const int64_t SECOND_NS = 1000000000;

struct lockstep {
    _Atomic int64_t monotonic_ns, boottime_ns, realtime_ns; // the servers' stopped clocks; 0 while they still run
    _Atomic int is_sending;                    // a futex: the counted server sees no request until the round is whole
    _Atomic int64_t gate_calls;                // system calls that the counted server would not make without the gate
    _Atomic int64_t gate_sleeps;               // context switches, likewise
    _Atomic int64_t malloc_bytes;              // of the counted server
    uint64_t loads;                            // so far: the seed of the next one, which so writes other values
};

static int64_t nanoseconds(const struct timespec *t) { return t->tv_sec * SECOND_NS + t->tv_nsec; }

static struct lockstep *map_lockstep(void) {
    int file = open(getenv("LOCKSTEP") ?: "", O_RDWR | O_CREAT, 0600);
    struct lockstep *shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (shared == MAP_FAILED || ftruncate(file, sizeof *shared)) {
        perror("LOCKSTEP");
        exit(1);
    }
    close(file);
    return shared;
}
