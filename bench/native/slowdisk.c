// The parts of bench/slow-disk.sh that need system calls. That script describes the model.
//
//   slowdisk serve IMAGE BURST-MS   covers the file with a slow one, and prints "mounted". Lines "IOPS MIB-A-SECOND MS" on standard input set its limits
//   slowdisk add                    makes a loop device, and prints its number
//   slowdisk remove NUMBER
//
// The server is a FUSE file system of one file. It holds each reply back until the modelled disk would be done, and ends with the file's last user.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <linux/loop.h>
#include <math.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { REQUEST_BYTES = 256 << 10, PAGE_BYTES = 4096, IN_FLIGHT_MAX = 1024, HELD_MAX = 4096, REMOVE_TRIES = 100 };

struct request {
    double due;
    uint64_t id, offset;
    uint32_t bytes, is_read;
};

static struct request held[HELD_MAX]; // a ring, in the order of arrival
static size_t first, last;
static double iops, mib_a_second, latency_ms, burst_seconds; // 0 is no limit
static int fuse, image;
static _Alignas(8) char input[REQUEST_BYTES + 2 * PAGE_BYTES], output[REQUEST_BYTES];

static int must(int result, const char *step) {
    if (result >= 0) return result;
    fprintf(stderr, "slowdisk: %s: %s\n", step, strerror(errno));
    exit(1);
}

static double now(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec + t.tv_nsec / 1e9;
}

static void reply(uint64_t id, int error, void *body, size_t bytes) {
    struct fuse_out_header head = {sizeof head + bytes, -error, id};
    (void)!writev(fuse, (struct iovec[]){{&head, sizeof head}, {body, bytes}}, 2);
}

// Each limit has the moment until which it is used up. A request is due after the later one.
static void hold(uint64_t id, uint64_t offset, uint32_t bytes, uint32_t is_read) {
    static double requests_paid, bytes_paid;
    static uint32_t merged_bytes;
    struct request *before = &held[(last - 1) % HELD_MAX];
    double time = now();
    int continues = first < last && before->is_read == is_read && before->offset + before->bytes == offset;
    if (continues && merged_bytes + bytes <= REQUEST_BYTES) {
        merged_bytes += bytes;
    } else {
        merged_bytes = bytes;
        requests_paid = fmax(requests_paid, time - burst_seconds) + (iops ? 1 / iops : 0);
    }
    bytes_paid = fmax(bytes_paid, time - burst_seconds) + (mib_a_second ? bytes / (mib_a_second * 1048576) : 0);
    held[last++ % HELD_MAX] = (struct request){fmax(time, fmax(requests_paid, bytes_paid)) + latency_ms / 1e3, id, offset, bytes, is_read};
}

static void finish(struct request *r) {
    if (!r->is_read) reply(r->id, 0, &(struct fuse_write_out){.size = r->bytes}, sizeof(struct fuse_write_out));
    else if (pread(image, output, r->bytes, r->offset) == r->bytes) reply(r->id, 0, output, r->bytes);
    else reply(r->id, EIO, NULL, 0);
}

static void take(struct fuse_in_header *in) {
    struct fuse_read_in *r = (void *)(in + 1);
    struct fuse_write_in *w = (void *)(in + 1);
    switch (in->opcode) {
    case FUSE_INIT: {
        struct fuse_init_out out = {.major = 7, .minor = 31, .flags = FUSE_ASYNC_READ | FUSE_ASYNC_DIO | FUSE_BIG_WRITES | FUSE_MAX_PAGES,
                                    .max_background = IN_FLIGHT_MAX, .congestion_threshold = IN_FLIGHT_MAX,
                                    .max_write = REQUEST_BYTES, .max_pages = REQUEST_BYTES / PAGE_BYTES};
        return reply(in->unique, 0, &out, sizeof out);
    }
    case FUSE_GETATTR: {
        struct fuse_attr_out out = {.attr_valid = 1 << 30, .attr = {.ino = 1, .size = lseek(image, 0, SEEK_END), .mode = S_IFREG | 0600, .nlink = 1}};
        return reply(in->unique, 0, &out, sizeof out);
    }
    case FUSE_OPEN: return reply(in->unique, 0, &(struct fuse_open_out){.open_flags = FOPEN_DIRECT_IO}, sizeof(struct fuse_open_out));
    case FUSE_READ: return hold(in->unique, r->offset, r->size, 1);
    case FUSE_WRITE:
        if (pwrite(image, w + 1, w->size, w->offset) != w->size) return reply(in->unique, EIO, NULL, 0);
        return hold(in->unique, w->offset, w->size, 0);
    case FUSE_FORGET: case FUSE_BATCH_FORGET: case FUSE_INTERRUPT: return;
    default: return reply(in->unique, ENOSYS, NULL, 0);
    }
}

static void cover(const char *path) {
    char options[128];
    image = must(open(path, O_RDWR), path);
    fuse = must(open("/dev/fuse", O_RDWR | O_NONBLOCK), "/dev/fuse");
    sprintf(options, "fd=%d,rootmode=100000,user_id=0,group_id=0,max_read=%d", fuse, REQUEST_BYTES);
    must(mount("slow-disk", path, "fuse", 0, options), "mount");
    setsid(); // Ctrl-C must not take the disk from under its file system
    prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0);
    puts("mounted");
    fclose(stdout);
}

// The end of the input lifts all limits.
static void read_limits(struct pollfd *source) {
    char line[128];
    if (!fgets(line, sizeof line, stdin)) {
        source->fd = -1;
        strcpy(line, "0 0 0");
    }
    sscanf(line, "%lf %lf %lf", &iops, &mib_a_second, &latency_ms);
}

static void serve(void) {
    struct pollfd events[] = {{.fd = fuse, .events = POLLIN}, {.fd = STDIN_FILENO, .events = POLLIN}};
    setbuf(stdin, NULL);
    for (;;) {
        while (first < last && held[first % HELD_MAX].due <= now()) finish(&held[first++ % HELD_MAX]);
        if (read(fuse, input, sizeof input) > 0) {
            take((void *)input);
            continue;
        }
        if (errno == ENODEV) return;
        double wait = first < last ? fmax(0, held[first % HELD_MAX].due - now()) : 1;
        ppoll(events, 2, &(struct timespec){0, fmin(wait, 0.9) * 1e9}, NULL);
        if (events[1].revents) read_limits(&events[1]);
    }
}

static int loop_control(void) { return must(open("/dev/loop-control", O_RDWR), "/dev/loop-control"); }

static void remove_loop(int number) {
    int control = loop_control();
    for (int i = 0; i < REMOVE_TRIES; i++) {
        if (ioctl(control, LOOP_CTL_REMOVE, number) >= 0) return;
        usleep(100000);
    }
    fprintf(stderr, "slowdisk: loop%d is still in use. It frees its data when its last user ends.\n", number);
}

int main(int argc, char **argv) {
    if (argc == 4 && !strcmp(argv[1], "serve")) {
        burst_seconds = atof(argv[3]) / 1e3;
        cover(argv[2]);
        serve();
    } else if (argc == 2 && !strcmp(argv[1], "add")) {
        printf("%d\n", must(ioctl(loop_control(), LOOP_CTL_ADD, -1), "a new loop device"));
    } else if (argc == 3 && !strcmp(argv[1], "remove")) {
        remove_loop(atoi(argv[2]));
    } else {
        fputs("slowdisk serve IMAGE BURST-MS | add | remove NUMBER\n", stderr);
        return 64;
    }
    return 0;
}
