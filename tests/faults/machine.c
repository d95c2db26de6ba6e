/* An LD_PRELOAD library that makes this machine look like another one.
 *
 *   KVMACHINE_NAME=host KVMACHINE_FIRST=a KVMACHINE_SECOND=b   the name resolves to these two IPv4 addresses, in this order
 *   KVMACHINE_PAGE=bytes                                       LMDB takes this for the size of a page, as many arm64 kernels have it
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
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
