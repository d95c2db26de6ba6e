// Waits until the disk is quiet: for SECONDS in a row, no small write and its sync take longer than SLOW-MS.
//
//   quiet DIRECTORY SECONDS SLOW-MS PATIENCE-SECONDS
//
// Exits with 1 if the disk still stalls after PATIENCE-SECONDS.
#include "load.h"
#include <fcntl.h>

enum { PAUSE_US = 10000 };

static double timed_sync_ms(int file) {
    static char block[4096];
    double began = now();
    if (pwrite(file, block, sizeof block, 0) != sizeof block || fdatasync(file)) fail(strerror(errno));
    return (now() - began) * 1e3;
}

int main(int argc, char **argv) {
    if (argc != 5) fail("DIRECTORY SECONDS SLOW-MS PATIENCE-SECONDS");
    double seconds = atof(argv[2]), slow_ms = atof(argv[3]), patience = atof(argv[4]);
    int file = open(argv[1], O_TMPFILE | O_WRONLY, 0600);
    if (file < 0) fail(strerror(errno));
    timed_sync_ms(file); // allocates the block
    double began = now();
    for (double last_stall = began; now() - last_stall < seconds; usleep(PAUSE_US)) {
        double ms = timed_sync_ms(file);
        if (ms <= slow_ms) continue;
        last_stall = now();
        if (last_stall - began < patience) continue;
        fprintf(stderr, "quiet: a sync took %.1f ms after %.0f s of waiting\n", ms, last_stall - began);
        return 1;
    }
    return 0;
}
