// LD_PRELOAD: the lookup of a name that ends with ".silent.test" never returns, as when no name server answers.
// The names are in the domain "test", because .NET answers for the domain "invalid" without a lookup.
// Each such lookup writes a line to standard error. No packet leaves the machine for it.
// A name that ends with ".listed.test" has a file in the directory KVRESOLVER_NAMES: the seconds that its lookup takes, and its IP address.
// Without an address the lookup then fails, as after the timeouts of all name servers.
// The address "half" stands for SERVFAIL for IPv4 beside an empty answer for IPv6. glibc reports that failure only to a caller that asks for IPv4 alone.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found)
{
    if (name != NULL && strstr(name, ".silent.test") != NULL) {
        dprintf(STDERR_FILENO, "looking up %s\n", name);
        for (;;) {
            pause();
        }
    }

    __typeof__(getaddrinfo) *next = (__typeof__(getaddrinfo) *)dlsym(RTLD_NEXT, "getaddrinfo");
    if (name != NULL && strstr(name, ".listed.test") != NULL) {
        char path[4096], address[64];
        unsigned seconds = 0;
        snprintf(path, sizeof path, "%s/%s", getenv("KVRESOLVER_NAMES"), name);
        FILE *file = fopen(path, "re");
        if (file == NULL) {
            return EAI_NONAME;
        }

        int fields = fscanf(file, "%u %63s", &seconds, address);
        fclose(file);
        while (seconds > 0) {
            seconds = sleep(seconds);
        }

        if (fields == 2 && strcmp(address, "half") == 0) {
            return hints != NULL && hints->ai_family == AF_INET ? EAI_AGAIN : EAI_NODATA;
        }

        return fields == 2 ? next(address, service, hints, found) : EAI_AGAIN;
    }

    return next(name, service, hints, found);
}
