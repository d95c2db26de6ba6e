// LD_PRELOAD: the lookup of a name that ends with ".silent.invalid" never returns, as when no name server answers.
// Each such lookup writes a line to standard error. No packet leaves the machine for it.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found)
{
    if (name != NULL && strstr(name, ".silent.invalid") != NULL) {
        dprintf(STDERR_FILENO, "looking up %s\n", name);
        for (;;) {
            pause();
        }
    }

    __typeof__(getaddrinfo) *next = (__typeof__(getaddrinfo) *)dlsym(RTLD_NEXT, "getaddrinfo");
    return next(name, service, hints, found);
}
