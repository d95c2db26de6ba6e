// The processor time of a process, in nanoseconds.
//
//   threadtime PID
//
// Prints "0 TIME all" for the process, which includes the threads that have ended. Then it prints "ID TIME NAME" for each thread.
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

// False if the thread has ended.
static int first_line(int pid, int thread, const char *name, char *line, int size) {
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/task/%d/%s", pid, thread, name);
    FILE *file = fopen(path, "r");
    if (!file) return 0;
    int found = fgets(line, size, file) != NULL;
    fclose(file);
    return found;
}

int main(int argc, char **argv) {
    if (argc != 2) {
        fputs("threadtime PID\n", stderr);
        return 64;
    }
    int pid = atoi(argv[1]);
    char path[64], name[64], times[128];
    snprintf(path, sizeof path, "/proc/%d/task", pid);
    DIR *threads = opendir(path);
    clockid_t clock;
    struct timespec all;
    if (!threads || clock_getcpuclockid(pid, &clock) || clock_gettime(clock, &all)) {
        fprintf(stderr, "threadtime: no process %d\n", pid);
        return 1;
    }
    printf("0 %lld all\n", all.tv_sec * 1000000000LL + all.tv_nsec);
    for (struct dirent *entry; (entry = readdir(threads));) {
        int thread = atoi(entry->d_name);
        if (thread && first_line(pid, thread, "comm", name, sizeof name) && first_line(pid, thread, "schedstat", times, sizeof times))
            printf("%d %lld %s", thread, atoll(times), name);
    }
    return 0;
}
