// Shows a directory through FUSE and makes each read of it take a fixed time, as on a network disk.
//
//   slowread DIRECTORY MOUNT-POINT MICROSECONDS
//
// Files are cached once, above the delay, so mmap, mincore and fadvise work as on a disk: below it reads and writes are direct.
// A read holds no thread while it waits, so a thousand can be in flight. Writes and syncs get no delay. Needs root and libfuse3.
// It unmounts when its parent ends.
#define _GNU_SOURCE
#define FUSE_USE_VERSION 35
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <linux/aio_abi.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { IN_FLIGHT_MAX = 1024, PAGE_BYTES = 4096, CACHE_SECONDS = 86400, BATCH_NS = 50000, THREADS_IDLE_MAX = 16 };

// A file or directory that the kernel knows. Its address is its number in FUSE. Files have both descriptors.
struct node {
    struct node *next;
    int buffered, direct;
    ino_t inode;
    uint64_t lookups;
};

struct pending_read {
    struct pending_read *next;
    fuse_req_t request;
    int64_t due_ns;
    char *buffer;
    size_t skipped_bytes, bytes; // the part of the buffer that was asked for
    int64_t result;
    int is_submitted, is_done;
    struct iocb job;
};

static struct node root, *nodes;
static pthread_mutex_t nodes_lock = PTHREAD_MUTEX_INITIALIZER, reads_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t has_reads = PTHREAD_COND_INITIALIZER;
static struct pending_read *reads, **reads_end = &reads; // in the order in which they are due
static aio_context_t disk;
static int64_t delay_ns;

static int64_t now_ns(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * 1000000000LL + t.tv_nsec;
}

static struct node *node_of(fuse_ino_t number) { return number == FUSE_ROOT_ID ? &root : (struct node *)number; }

static int fd_of(fuse_ino_t number) { return node_of(number)->buffered; }

static void reply_status(fuse_req_t request, int result) { fuse_reply_err(request, result < 0 ? errno : 0); }

static void on_read(fuse_req_t request, fuse_ino_t number, size_t bytes, off_t offset, struct fuse_file_info *file) {
    struct pending_read *read = malloc(sizeof *read);
    size_t skipped = offset % PAGE_BYTES, whole = (skipped + bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
    *read = (struct pending_read){NULL, request, now_ns() + delay_ns, aligned_alloc(PAGE_BYTES, whole), skipped, bytes};
    read->job = (struct iocb){.aio_data = (uintptr_t)read, .aio_lio_opcode = IOCB_CMD_PREAD, .aio_fildes = node_of(number)->direct,
                              .aio_buf = (uintptr_t)read->buffer, .aio_nbytes = whole, .aio_offset = offset - skipped};
    pthread_mutex_lock(&reads_lock);
    *reads_end = read;
    reads_end = &read->next;
    pthread_mutex_unlock(&reads_lock);
    pthread_cond_signal(&has_reads);
}

static struct pending_read *take_read(void) {
    pthread_mutex_lock(&reads_lock);
    while (!reads) pthread_cond_wait(&has_reads, &reads_lock);
    struct pending_read *read = reads;
    if (!(reads = read->next)) reads_end = &reads;
    pthread_mutex_unlock(&reads_lock);
    return read;
}

// Hands the disk a read and those behind it in one call, which costs far less than a call for each.
static void submit(struct pending_read *first) {
    struct iocb *jobs[IN_FLIGHT_MAX] = {&first->job};
    long count = 1;
    pthread_mutex_lock(&reads_lock);
    for (struct pending_read *read = reads; read && count < IN_FLIGHT_MAX; read = read->next) jobs[count++] = &read->job;
    pthread_mutex_unlock(&reads_lock);
    count = syscall(SYS_io_submit, disk, count, jobs);
    for (long i = 0; i < count; i++) ((struct pending_read *)jobs[i]->aio_data)->is_submitted = 1;
    if (count > 0) return;
    first->result = -errno;
    first->is_done = 1;
}

static void collect_results(void) {
    static struct io_event events[IN_FLIGHT_MAX];
    long count = syscall(SYS_io_getevents, disk, 1, IN_FLIGHT_MAX, events, NULL);
    for (long i = 0; i < count; i++) {
        struct pending_read *read = (struct pending_read *)events[i].data;
        read->result = events[i].res;
        read->is_done = 1;
    }
}

// One wake-up answers all reads that are nearly due, which saves processor time.
static void *answer_reads(void *unused) {
    prctl(PR_SET_TIMERSLACK, 1000);
    for (;;) {
        struct pending_read *read = take_read();
        if (!read->is_submitted) submit(read);
        if (read->due_ns > now_ns() + BATCH_NS)
            clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &(struct timespec){read->due_ns / 1000000000, read->due_ns % 1000000000}, NULL);
        while (!read->is_done) collect_results();
        size_t got = read->result > (int64_t)read->skipped_bytes ? read->result - read->skipped_bytes : 0;
        if (read->result < 0) fuse_reply_err(read->request, -read->result);
        else fuse_reply_buf(read->request, read->buffer + read->skipped_bytes, got < read->bytes ? got : read->bytes);
        free(read->buffer);
        free(read);
    }
    return NULL;
}

// Only the end of a file is no whole page.
static void on_write(fuse_req_t request, fuse_ino_t number, const char *data, size_t bytes, off_t offset, struct fuse_file_info *file) {
    size_t whole = offset % PAGE_BYTES ? 0 : bytes / PAGE_BYTES * PAGE_BYTES;
    ssize_t written = 0;
    if (whole) {
        char *aligned = memcpy(aligned_alloc(PAGE_BYTES, whole), data, whole);
        written = pwrite(node_of(number)->direct, aligned, whole, offset);
        free(aligned);
    }
    if (written == (ssize_t)whole && whole < bytes) {
        ssize_t rest = pwrite(fd_of(number), data + whole, bytes - whole, offset + whole);
        written = rest < 0 ? rest : written + rest;
    }
    if (written < 0) fuse_reply_err(request, errno);
    else fuse_reply_write(request, written);
}

// Counts a lookup of a name. Returns -1 and leaves errno if that fails.
static int find(fuse_ino_t parent, const char *name, struct fuse_entry_param *entry) {
    *entry = (struct fuse_entry_param){.attr_timeout = CACHE_SECONDS, .entry_timeout = CACHE_SECONDS};
    if (fstatat(fd_of(parent), name, &entry->attr, AT_SYMLINK_NOFOLLOW)) return -1;
    pthread_mutex_lock(&nodes_lock);
    struct node *node = nodes;
    while (node && node->inode != entry->attr.st_ino) node = node->next;
    if (!node) {
        int is_file = S_ISREG(entry->attr.st_mode);
        int buffered = openat(fd_of(parent), name, is_file ? O_RDWR : S_ISDIR(entry->attr.st_mode) ? O_RDONLY : O_PATH | O_NOFOLLOW);
        if (buffered >= 0) {
            node = malloc(sizeof *node);
            *node = (struct node){nodes, buffered, is_file ? openat(fd_of(parent), name, O_RDWR | O_DIRECT) : -1, entry->attr.st_ino, 0};
            nodes = node;
        }
    }
    if (node) node->lookups++;
    pthread_mutex_unlock(&nodes_lock);
    entry->ino = (uintptr_t)node;
    return node ? 0 : -1;
}

static void on_lookup(fuse_req_t request, fuse_ino_t parent, const char *name) {
    struct fuse_entry_param entry;
    if (find(parent, name, &entry)) fuse_reply_err(request, errno);
    else fuse_reply_entry(request, &entry);
}

// Answers a request that has made a name.
static void reply_made(fuse_req_t request, int result, fuse_ino_t parent, const char *name) {
    if (result < 0) fuse_reply_err(request, errno);
    else on_lookup(request, parent, name);
}

static void on_forget(fuse_req_t request, fuse_ino_t number, uint64_t lookups) {
    struct node *node = node_of(number), **link = &nodes;
    pthread_mutex_lock(&nodes_lock);
    int is_unused = node != &root && (node->lookups -= lookups) == 0;
    if (is_unused) {
        while (*link != node) link = &(*link)->next;
        *link = node->next;
    }
    pthread_mutex_unlock(&nodes_lock);
    if (is_unused) {
        close(node->buffered);
        close(node->direct);
        free(node);
    }
    fuse_reply_none(request);
}

static void on_getattr(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file) {
    struct stat status;
    if (fstat(fd_of(number), &status)) fuse_reply_err(request, errno);
    else fuse_reply_attr(request, &status, CACHE_SECONDS);
}

// Owners and times stay as the directory below has them.
static void on_setattr(fuse_req_t request, fuse_ino_t number, struct stat *wanted, int fields, struct fuse_file_info *file) {
    if ((fields & FUSE_SET_ATTR_MODE && fchmod(fd_of(number), wanted->st_mode)) ||
        (fields & FUSE_SET_ATTR_SIZE && ftruncate(fd_of(number), wanted->st_size)))
        fuse_reply_err(request, errno);
    else on_getattr(request, number, file);
}

static void on_open(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file) {
    file->keep_cache = 1;
    fuse_reply_open(request, file);
}

static void on_create(fuse_req_t request, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *file) {
    struct fuse_entry_param entry;
    file->keep_cache = 1;
    if (mknodat(fd_of(parent), name, mode, 0) || find(parent, name, &entry)) fuse_reply_err(request, errno);
    else fuse_reply_create(request, &entry, file);
}

static void on_opendir(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file) {
    if ((file->fh = (uintptr_t)fdopendir(openat(fd_of(number), ".", O_RDONLY)))) fuse_reply_open(request, file);
    else fuse_reply_err(request, errno);
}

static void on_readdir(fuse_req_t request, fuse_ino_t number, size_t bytes, off_t offset, struct fuse_file_info *file) {
    char buffer[PAGE_BYTES];
    size_t used = 0, room = bytes < sizeof buffer ? bytes : sizeof buffer;
    seekdir((DIR *)file->fh, offset);
    for (struct dirent *entry; (entry = readdir((DIR *)file->fh));) {
        struct stat status = {.st_ino = entry->d_ino, .st_mode = DTTOIF(entry->d_type)};
        size_t needed = fuse_add_direntry(request, buffer + used, room - used, entry->d_name, &status, entry->d_off);
        if (needed > room - used) break;
        used += needed;
    }
    fuse_reply_buf(request, buffer, used);
}

static void on_releasedir(fuse_req_t request, fuse_ino_t number, struct fuse_file_info *file) { reply_status(request, closedir((DIR *)file->fh)); }

static void on_mkdir(fuse_req_t request, fuse_ino_t parent, const char *name, mode_t mode) {
    reply_made(request, mkdirat(fd_of(parent), name, mode), parent, name);
}

static void on_link(fuse_req_t request, fuse_ino_t number, fuse_ino_t parent, const char *name) {
    reply_made(request, linkat(fd_of(number), "", fd_of(parent), name, AT_EMPTY_PATH), parent, name);
}

static void on_unlink(fuse_req_t request, fuse_ino_t parent, const char *name) { reply_status(request, unlinkat(fd_of(parent), name, 0)); }

static void on_rmdir(fuse_req_t request, fuse_ino_t parent, const char *name) { reply_status(request, unlinkat(fd_of(parent), name, AT_REMOVEDIR)); }

static void on_rename(fuse_req_t request, fuse_ino_t source, const char *source_name, fuse_ino_t target, const char *target_name, unsigned flags) {
    reply_status(request, renameat2(fd_of(source), source_name, fd_of(target), target_name, flags));
}

static void on_fsync(fuse_req_t request, fuse_ino_t number, int is_data_only, struct fuse_file_info *file) {
    reply_status(request, is_data_only ? fdatasync(fd_of(number)) : fsync(fd_of(number)));
}

static void on_fallocate(fuse_req_t request, fuse_ino_t number, int mode, off_t offset, off_t bytes, struct fuse_file_info *file) {
    reply_status(request, fallocate(fd_of(number), mode, offset, bytes));
}

static void on_statfs(fuse_req_t request, fuse_ino_t number) {
    struct statvfs status;
    if (fstatvfs(root.buffered, &status)) fuse_reply_err(request, errno);
    else fuse_reply_statfs(request, &status);
}

static void on_init(void *unused, struct fuse_conn_info *connection) {
    connection->want |= FUSE_CAP_WRITEBACK_CACHE;
    connection->want &= ~(FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_ATOMIC_O_TRUNC | FUSE_CAP_HANDLE_KILLPRIV);
    connection->max_background = connection->congestion_threshold = IN_FLIGHT_MAX;
}

static const struct fuse_lowlevel_ops operations = {
    .init = on_init, .lookup = on_lookup, .forget = on_forget, .getattr = on_getattr, .setattr = on_setattr, .open = on_open,
    .create = on_create, .read = on_read, .write = on_write, .fsync = on_fsync, .fsyncdir = on_fsync, .fallocate = on_fallocate,
    .opendir = on_opendir, .readdir = on_readdir, .releasedir = on_releasedir, .mkdir = on_mkdir, .rmdir = on_rmdir,
    .link = on_link, .unlink = on_unlink, .rename = on_rename, .statfs = on_statfs,
};

int main(int argc, char **argv) {
    if (argc != 4 || atol(argv[3]) < 1) {
        fputs("slowread DIRECTORY MOUNT-POINT MICROSECONDS\n", stderr);
        return 64;
    }
    delay_ns = atol(argv[3]) * 1000;
    if ((root.buffered = open(argv[1], O_RDONLY | O_DIRECTORY)) < 0) return perror(argv[1]), 66;
    if (syscall(SYS_io_setup, 4 * IN_FLIGHT_MAX, &disk)) return perror("io_setup"), 71;
    struct rlimit files;
    getrlimit(RLIMIT_NOFILE, &files);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max});
    struct fuse_args options = FUSE_ARGS_INIT(2, ((char *[]){argv[0], "-onoatime,fsname=slowread"}));
    struct fuse_session *session = fuse_session_new(&options, &operations, sizeof operations, NULL);
    if (!session || fuse_set_signal_handlers(session) || prctl(PR_SET_PDEATHSIG, SIGTERM) || fuse_session_mount(session, argv[2])) return 71;
    pthread_create(&(pthread_t){0}, NULL, answer_reads, NULL);
    fuse_session_loop_mt(session, &(struct fuse_loop_config){.max_idle_threads = THREADS_IDLE_MAX});
    fuse_session_unmount(session);
    return 0;
}
