/* An LD_PRELOAD library that makes this machine look like another one.
 *
 *   KVMACHINE_NAME=host KVMACHINE_FIRST=a KVMACHINE_SECOND=b   the name resolves to these two IPv4 addresses, in this order
 *   KVMACHINE_PAGE=bytes                                       LMDB takes this for the size of a page, as many arm64 kernels have it
 *   KVMACHINE_CACHE=own                                        as on ZFS, only a page fault fills the page cache
 *   KVMACHINE_CACHE=refused, =full, =empty                     mincore fails, says that all is cached (gVisor), or that nothing is
 *   KVMACHINE_READS=file                                       gets one byte for each request to read ahead
 *   KVMACHINE_PROC=directory                                   its files stand in for those of /proc/self with the same names
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

typedef int resolver(const char *, const char *, const struct addrinfo *, struct addrinfo **);

int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **found)
{
    resolver *real = (resolver *)dlsym(RTLD_NEXT, "getaddrinfo");
    const char *name = getenv("KVMACHINE_NAME");
    if (!name || !host || strcmp(host, name) != 0) return real(host, service, hints, found);

    int error = real(getenv("KVMACHINE_FIRST"), service, hints, found);
    if (error) return error;
    struct addrinfo *last = *found;
    while (last->ai_next) last = last->ai_next;
    return real(getenv("KVMACHINE_SECOND"), service, hints, &last->ai_next);
}

/* Only LMDB is told so: .NET maps memory by the true size. */
long sysconf(int name)
{
    long (*real)(int) = (long (*)(int))dlsym(RTLD_NEXT, "sysconf");
    const char *page = getenv("KVMACHINE_PAGE");
    Dl_info caller;
    if (name == _SC_PAGESIZE && page && dladdr(__builtin_return_address(0), &caller) && strstr(caller.dli_fname, "liblmdb")) return atol(page);
    return real(name);
}

static int open_plainly(const char *path, int flags, mode_t mode)
{
    return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}

int mincore(void *start, size_t bytes, unsigned char *pages)
{
    const char *cache = getenv("KVMACHINE_CACHE");
    size_t size = (size_t)getpagesize(), count = (bytes + size - 1) / size;
    if (!cache) return (int)syscall(SYS_mincore, start, bytes, pages);
    if (!strcmp(cache, "refused")) return errno = EPERM, -1;
    memset(pages, !strcmp(cache, "full"), count);
    if (strcmp(cache, "own")) return 0;

    /* The highest bit of a page's entry says that the process has it in its page table. */
    int table = open_plainly("/proc/self/pagemap", O_RDONLY | O_CLOEXEC, 0);
    for (size_t i = 0; i < count; i++) {
        uint64_t entry;
        pages[i] = pread(table, &entry, sizeof entry, (off_t)(((uintptr_t)start / size + i) * sizeof entry)) == sizeof entry && entry >> 63;
    }

    close(table);
    return 0;
}

int posix_fadvise(int fd, off_t offset, off_t bytes, int advice)
{
    int (*real)(int, off_t, off_t, int) = (int (*)(int, off_t, off_t, int))dlsym(RTLD_NEXT, "posix_fadvise");
    const char *reads = getenv("KVMACHINE_READS");
    if (reads && advice == POSIX_FADV_WILLNEED) {
        int log = open_plainly(reads, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
        syscall(SYS_write, log, ".", 1);
        close(log);
    }

    /* The store begins cold: else one page fault may map megabytes. */
    if (getenv("KVMACHINE_CACHE") && advice == POSIX_FADV_RANDOM) real(fd, 0, 0, POSIX_FADV_DONTNEED);
    return real(fd, offset, bytes, advice);
}

int open64(const char *path, int flags, ...)
{
    static const char self[] = "/proc/self/";
    const char *proc = getenv("KVMACHINE_PROC");
    char other[4096];
    va_list rest;
    va_start(rest, flags);
    mode_t mode = (flags & (O_CREAT | O_TMPFILE)) ? va_arg(rest, mode_t) : 0;
    va_end(rest);
    if (proc && !strncmp(path, self, sizeof self - 1)) {
        snprintf(other, sizeof other, "%s/%s", proc, path + sizeof self - 1);
        if (access(other, R_OK) == 0) path = other;
    }

    return open_plainly(path, flags | O_LARGEFILE, mode);
}
