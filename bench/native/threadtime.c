// Prints the CPU time of a process in nanoseconds, which includes the threads that have ended: threadtime PID
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

int main(int argc, char **argv) {
    if (argc != 2) {
        fputs("threadtime PID\n", stderr);
        return 64;
    }
    clockid_t clock;
    struct timespec all;
    if (clock_getcpuclockid(atoi(argv[1]), &clock) || clock_gettime(clock, &all)) {
        fprintf(stderr, "threadtime: no process %s\n", argv[1]);
        return 1;
    }
    printf("%lld\n", all.tv_sec * 1000000000LL + all.tv_nsec);
    return 0;
}
