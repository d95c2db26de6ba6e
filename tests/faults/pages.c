/* An LD_PRELOAD library that gives a whole program pages of 16 KiB, on a kernel with pages of 4 KiB.
 *
 * KVMACHINE_PAGE of machine.c tells only a shared LMDB, and the native program has its LMDB inside. qemu's option -p is of no use either,
 * because it cuts the mapping of a file at the file's end. Here each mapping begins and ends at a large page, and the calls refuse
 * other addresses as such a kernel does. The C library's own mappings, such as stacks, keep their small pages.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { SMALL_PAGE = 4096, PAGE = 16384 };

static uintptr_t round_up(uintptr_t bytes)
{
    return (bytes + PAGE - 1) / PAGE * PAGE;
}

static int is_refused(uintptr_t address)
{
    if (address % PAGE == 0) return 0;
    errno = EINVAL;
    return 1;
}

long sysconf(int name)
{
    long (*real)(int) = (long (*)(int))dlsym(RTLD_NEXT, "sysconf");
    if (name == _SC_PAGESIZE) return PAGE;
    if (name == _SC_PHYS_PAGES || name == _SC_AVPHYS_PAGES) return real(name) / (PAGE / SMALL_PAGE);
    return real(name);
}

int getpagesize(void)
{
    return PAGE;
}

void *mmap(void *start, size_t bytes, int protection, int flags, int fd, off_t offset)
{
    int is_fixed = flags & (MAP_FIXED | MAP_FIXED_NOREPLACE);
    if (is_refused((uintptr_t)offset) || (is_fixed && is_refused((uintptr_t)start))) return MAP_FAILED;
    bytes = round_up(bytes);
    if (is_fixed) return (void *)syscall(SYS_mmap, start, bytes, protection, flags, fd, offset);

    /* A reservation of one more page contains a range that begins at a large page. */
    char *reserved = (char *)syscall(SYS_mmap, NULL, bytes + PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, (off_t)0);
    if (reserved == MAP_FAILED) return MAP_FAILED;
    char *first = (char *)round_up((uintptr_t)reserved);
    if (first != reserved) syscall(SYS_munmap, reserved, (size_t)(first - reserved));
    syscall(SYS_munmap, first + bytes, (size_t)(reserved + PAGE - first));

    void *mapped = (void *)syscall(SYS_mmap, first, bytes, protection, flags | MAP_FIXED, fd, offset);
    if (mapped == MAP_FAILED) syscall(SYS_munmap, first, bytes);
    return mapped;
}

void *mmap64(void *start, size_t bytes, int protection, int flags, int fd, off64_t offset)
{
    return mmap(start, bytes, protection, flags, fd, offset);
}

int munmap(void *start, size_t bytes)
{
    return is_refused((uintptr_t)start) ? -1 : (int)syscall(SYS_munmap, start, round_up(bytes));
}

int madvise(void *start, size_t bytes, int advice)
{
    return is_refused((uintptr_t)start) ? -1 : (int)syscall(SYS_madvise, start, round_up(bytes), advice);
}

/* The first small page answers for each large one. */
int mincore(void *start, size_t bytes, unsigned char *pages)
{
    if (is_refused((uintptr_t)start)) return -1;
    for (size_t i = 0; i < round_up(bytes) / PAGE; i++) {
        if (syscall(SYS_mincore, (char *)start + i * PAGE, (size_t)SMALL_PAGE, pages + i) != 0) return -1;
    }

    return 0;
}
