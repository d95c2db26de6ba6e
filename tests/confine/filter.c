// The system-call filter of a unit, as systemd.exec(5) describes it. A refused call stops until a watcher has recorded it, and then
// gets systemd's answer. So a test sees each refusal, also one that the program ignores.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <seccomp.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "confine.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define CALLS_MAX 1024
#define ALL 0xffffffff
#define SET_ID (S_ISUID | S_ISGID)
#define NAMESPACES (CLONE_NEWCGROUP | CLONE_NEWIPC | CLONE_NEWNET | CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWUSER | CLONE_NEWUTS)

// While a row's setting is on, its call passes only if the masked argument has the value, in this row or in another one of the call.
// A row without a mask lets nothing pass: a filter cannot read that call's arguments, and libraries take an older call after ENOSYS.
static struct { const char *setting, *call; unsigned argument, mask, value; int is_on; } conditions[] = {
    { "AF_UNIX", "socket", 0, ALL, AF_UNIX, 0 },
    { "AF_INET", "socket", 0, ALL, AF_INET, 0 },
    { "AF_INET6", "socket", 0, ALL, AF_INET6, 0 },
    { "AF_NETLINK", "socket", 0, ALL, AF_NETLINK, 0 },
    { "LockPersonality", "personality", 0, ALL, 0, 0 },
    { "MemoryDenyWriteExecute", "mmap", 2, PROT_EXEC, 0, 0 },
    { "MemoryDenyWriteExecute", "mmap", 2, PROT_WRITE, 0, 0 },
    { "MemoryDenyWriteExecute", "mprotect", 2, PROT_EXEC, 0, 0 },
    { "MemoryDenyWriteExecute", "pkey_mprotect", 2, PROT_EXEC, 0, 0 },
    { "MemoryDenyWriteExecute", "shmat", 2, SHM_EXEC, 0, 0 },
    { "RestrictNamespaces", "clone", 0, NAMESPACES, 0, 0 },
    { "RestrictNamespaces", "unshare", 0, NAMESPACES, 0, 0 },
    { "RestrictNamespaces", "clone3", 0, 0, 0, 0 },
    { "RestrictRealtime", "sched_setscheduler", 1, ALL, SCHED_OTHER, 0 },
    { "RestrictRealtime", "sched_setscheduler", 1, ALL, SCHED_BATCH, 0 },
    { "RestrictRealtime", "sched_setscheduler", 1, ALL, SCHED_IDLE, 0 },
    { "RestrictSUIDSGID", "chmod", 1, SET_ID, 0, 0 },
    { "RestrictSUIDSGID", "fchmod", 1, SET_ID, 0, 0 },
    { "RestrictSUIDSGID", "fchmodat", 2, SET_ID, 0, 0 },
    { "RestrictSUIDSGID", "mkdir", 1, SET_ID, 0, 0 },
    { "RestrictSUIDSGID", "mkdirat", 2, SET_ID, 0, 0 },
    { "RestrictSUIDSGID", "open", 1, O_CREAT, 0, 0 },
    { "RestrictSUIDSGID", "open", 2, SET_ID, 0, 0 },
    { "RestrictSUIDSGID", "openat", 2, O_CREAT, 0, 0 },
    { "RestrictSUIDSGID", "openat", 3, SET_ID, 0, 0 },
    { "RestrictSUIDSGID", "openat2", 0, 0, 0, 0 },
};

static const char *allowed[CALLS_MAX];
static size_t allowed_count;
static int refusal;

void filter_allow(char *call)
{
    require(allowed_count < CALLS_MAX, "too many calls");
    allowed[allowed_count++] = call;
}

void filter_narrow(char *setting)
{
    int is_known = 0;
    for (size_t i = 0; i < COUNT(conditions); i++) {
        if (strcmp(conditions[i].setting, setting) == 0) {
            is_known = conditions[i].is_on = 1;
        }
    }
    require(is_known, setting);
}

void filter_errno(char *name)
{
    refusal = strcmp(name, "EPERM") == 0 ? EPERM : strcmp(name, "ENOSYS") == 0 ? ENOSYS : 0;
    require(refusal != 0 || strcmp(name, "kill") == 0, name);
}

static int is_allowed(const char *call)
{
    for (size_t i = 0; i < allowed_count; i++) {
        if (strcmp(allowed[i], call) == 0) {
            return 1;
        }
    }
    return 0;
}

static void answer(int listener, int record)
{
    struct seccomp_notif *request;
    struct seccomp_notif_resp *response;
    require(seccomp_notify_alloc(&request, &response) == 0, "seccomp_notify_alloc");
    if (seccomp_notify_receive(listener, request) == 0) {
        const char *call = seccomp_syscall_resolve_num_arch(request->data.arch, request->data.nr) ?: "unknown";
        const __u64 *given = request->data.args;
        dprintf(record, "confine: refused %s (call %d) with %#llx, %#llx, %#llx\n", call, request->data.nr, given[0], given[1], given[2]);

        // An allowed call is refused for its arguments, and that never ends the process.
        int error = !is_allowed(call) ? refusal : strcmp(call, "socket") == 0 ? EAFNOSUPPORT : EPERM;
        if (error == 0) {
            kill(request->pid, SIGSYS);
        }
        *response = (struct seccomp_notif_resp){ .id = request->id, .error = -(error ?: ENOSYS) };
        seccomp_notify_respond(listener, response);
    }
    seccomp_notify_free(request, response);
}

// Sends a descriptor, or receives one if it is negative.
static int pass(int socket, int descriptor)
{
    union { char bytes[CMSG_SPACE(sizeof(int))]; struct cmsghdr header; } control = {
        .header = { .cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS },
    };
    struct iovec byte = { .iov_base = &(char){ 0 }, .iov_len = 1 };
    struct msghdr message = { .msg_iov = &byte, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control };
    memcpy(CMSG_DATA(&control.header), &descriptor, sizeof descriptor);
    require((descriptor < 0 ? recvmsg(socket, &message, 0) : sendmsg(socket, &message, 0)) == 1, "the filter's descriptor");
    memcpy(&descriptor, CMSG_DATA(&control.header), sizeof descriptor);
    return descriptor;
}

static void watch(int socket, int record)
{
    // It holds no pipe of the program open, and gets none of its signals.
    setsid();
    dup2(record, STDERR_FILENO);
    dup2(socket, STDIN_FILENO);
    close(STDOUT_FILENO);
    closefrom(3);
    struct pollfd listener = { .fd = pass(STDIN_FILENO, -1), .events = POLLIN };
    while (poll(&listener, 1, -1) < 0 || listener.revents & POLLIN) {
        answer(listener.fd, STDERR_FILENO);
    }
}

int filter_start_watcher(int record)
{
    int pair[2];
    must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair), "socketpair");
    pid_t child = must(fork(), "fork");
    if (child == 0) {
        // A grandchild, so that the program has no child.
        if (must(fork(), "fork") == 0) {
            watch(pair[1], record);
        }
        _exit(0);
    }

    waitpid(child, NULL, 0);
    close(pair[1]);
    return pair[0];
}

static void add_rules(scmp_filter_ctx filter, const char *call)
{
    // A group also names the calls of other processors.
    int number = seccomp_syscall_resolve_name(call), is_narrowed = 0;
    for (size_t i = 0; number >= 0 && i < COUNT(conditions); i++) {
        if (conditions[i].is_on && strcmp(conditions[i].call, call) == 0) {
            struct scmp_arg_cmp test = { conditions[i].argument, SCMP_CMP_MASKED_EQ, conditions[i].mask, conditions[i].value };
            int has_test = conditions[i].mask != 0;
            require(seccomp_rule_add_array(filter, has_test ? SCMP_ACT_ALLOW : SCMP_ACT_ERRNO(ENOSYS), number, has_test, &test) == 0, call);
            is_narrowed = 1;
        }
    }
    require(number < 0 || is_narrowed || seccomp_rule_add(filter, SCMP_ACT_ALLOW, number, 0) == 0, call);
}

void filter_load(int watcher)
{
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_NOTIFY);
    require(filter != NULL, "seccomp_init");
    for (size_t i = 0; i < allowed_count; i++) {
        add_rules(filter, allowed[i]);
    }
    require(seccomp_load(filter) == 0, "seccomp_load");
    pass(watcher, seccomp_notify_fd(filter));
}
