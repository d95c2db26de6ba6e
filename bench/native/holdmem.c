// Holds the machine's memory, so that a benchmark's data does not fit into the page cache.
//
//   holdmem MIB
//
// Takes memory until MemAvailable is MIB, prints "MiB held,MiB available" and waits. It ends with its parent, and the OOM
// killer takes it first. On a machine with swap it needs the right to lock its memory.
#define _GNU_SOURCE
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { STEP_MIB_MAX = 256, STEP_MIB_MIN = 4, PAGE_BYTES = 4096 };

static void fail(const char *step) {
    perror(step);
    exit(1);
}

static long meminfo_mib(const char *field) {
    FILE *file = fopen("/proc/meminfo", "r");
    char line[128];
    while (file && fgets(line, sizeof line, file)) {
        if (strncmp(line, field, strlen(field))) continue;
        fclose(file);
        return atol(line + strlen(field)) / 1024;
    }
    fail("holdmem: /proc/meminfo");
    return 0;
}

static void take(size_t bytes, int must_lock) {
    char *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) fail("holdmem: mmap");
    madvise(memory, bytes, MADV_HUGEPAGE);
    // The kernel takes back pages of zeros when memory is short.
    for (size_t at = 0; at < bytes; at += PAGE_BYTES) memory[at] = 1;
    if (must_lock && mlock(memory, bytes)) fail("holdmem: the machine has swap, and mlock");
}

int main(int argc, char **argv) {
    if (argc != 2 || atol(argv[1]) < 1) {
        fputs("holdmem MIB\n", stderr);
        return 64;
    }
    pid_t parent = getppid();
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent) fail("holdmem: prctl");
    FILE *score = fopen("/proc/self/oom_score_adj", "w");
    if (!score || fputs("1000", score) < 0 || fclose(score)) fail("holdmem: oom_score_adj");
    long held = 0, spare;
    while ((spare = meminfo_mib("MemAvailable:") - atol(argv[1])) >= STEP_MIB_MIN) {
        // Steps shrink near the end, because MemAvailable is an estimate.
        long step = spare / 2 < STEP_MIB_MAX ? spare / 2 : STEP_MIB_MAX;
        take(step << 20, meminfo_mib("SwapTotal:") > 0);
        held += step;
    }
    printf("%ld,%ld\n", held, meminfo_mib("MemAvailable:"));
    fflush(stdout);
    for (;;) pause();
}
