// Keeps files in the page cache, also while they grow.
//
//   holdcache FILE...
//
// Prints "held" when all are in memory, and ends with its parent.
#define _GNU_SOURCE
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

static void fail(const char *step) {
    perror(step);
    exit(1);
}

// Locks what the file has gained. Returns the bytes that are locked now.
static off_t hold(int file, off_t held) {
    off_t page = sysconf(_SC_PAGESIZE), size = lseek(file, 0, SEEK_END) / page * page;
    if (size <= held) return held;
    void *map = mmap(NULL, size - held, PROT_READ, MAP_SHARED, file, held);
    if (map == MAP_FAILED || mlock(map, size - held)) fail("holdcache: mlock");
    return size;
}

int main(int argc, char **argv) {
    if (argc < 2) {
        fputs("holdcache FILE...\n", stderr);
        return 64;
    }
    pid_t parent = getppid();
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent) fail("holdcache: prctl");
    int files[argc];
    off_t held[argc];
    for (int i = 1; i < argc; i++) {
        if ((files[i] = open(argv[i], O_RDONLY)) < 0) fail(argv[i]);
        held[i] = hold(files[i], 0);
    }
    puts("held");
    fflush(stdout);
    for (;; sleep(1))
        for (int i = 1; i < argc; i++) held[i] = hold(files[i], held[i]);
}
