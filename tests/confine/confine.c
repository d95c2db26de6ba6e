// Starts a program as systemd would start the service, and keeps the process id. tests/confine.sh makes the plan from the unit.
//
//   confine PLAN [ARGUMENT...]
//
// A plan has one step on each line: a verb of the table at the end, a blank, and its value. The steps run in their order, as root.
// Then the process gives up its rights, loads the filter, and runs the plan's words and the arguments.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "confine.h"

// No line of /etc/passwd has this id, as in a container.
#define USER 64920
#define TREES_MAX 32
#define WORDS_MAX 1024

static struct { int mount; const char *place; } trees[TREES_MAX];
static int tree_count;
static char *words[WORDS_MAX];
static int word_count;
static int record = STDERR_FILENO;

int must(long result, const char *what)
{
    if (result < 0) {
        fprintf(stderr, "confine: %s: %s\n", what, strerror(errno));
        _exit(EXIT_NOT_CONFINED);
    }
    return (int)result;
}

void require(int condition, const char *what)
{
    errno = EINVAL;
    must(condition ? 0 : -1, what);
}

// Cuts "PLACE REST" at its blank, and returns the rest.
static char *rest_of(char *value)
{
    char *blank = strchr(value, ' ');
    require(blank != NULL, value);
    *blank = '\0';
    return blank + 1;
}

static void make_directories(const char *path)
{
    char *part = strdup(path);
    for (char *slash = part; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        mkdir(part, 0755);
    }
    mkdir(part, 0755);
}

// A user namespace in which root's files belong to the user.
static int map_root_to_user(void)
{
    char path[64];
    int status;
    pid_t child = must(fork(), "fork");
    if (child == 0) {
        must(unshare(CLONE_NEWUSER), "a user namespace");
        raise(SIGSTOP);
        _exit(0);
    }

    require(waitpid(child, &status, WUNTRACED) == child && WIFSTOPPED(status), "a user namespace");
    for (const char *kind = "ug"; *kind; kind++) {
        snprintf(path, sizeof path, "/proc/%d/%cid_map", child, *kind);
        int map = open(path, O_WRONLY);
        dprintf(map, "0 %d 1\n", USER);
        close(map);
    }

    snprintf(path, sizeof path, "/proc/%d/ns/user", child);
    int namespace = open(path, O_RDONLY | O_CLOEXEC);
    kill(child, SIGKILL);
    waitpid(child, NULL, 0);
    return must(namespace, path);
}

// Takes a directory before later steps hide it or make it read-only.
static int take(const char *directory, const char *place)
{
    require(tree_count < TREES_MAX, "too many directories");
    trees[tree_count].place = place;
    return trees[tree_count++].mount = must(open_tree(AT_FDCWD, directory, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC), directory);
}

static void own(char *value)
{
    char *directory = rest_of(value);
    make_directories(directory);
    must(chown(directory, USER, USER), directory);
    take(directory, value);
}

static void writable(char *directory) { take(directory, directory); }

static void share(char *directory)
{
    struct mount_attr mapped = { .attr_set = MOUNT_ATTR_IDMAP, .userns_fd = map_root_to_user() };
    must(mount_setattr(take(directory, directory), "", AT_EMPTY_PATH, &mapped, sizeof mapped), "an id-mapped mount");
}

static void overlay(char *value)
{
    char *options, *directory = rest_of(value);
    must(asprintf(&options, "lowerdir=%s:%s", directory, value), "memory");
    must(mount("overlay", value, "overlay", MS_RDONLY, options), "an overlay");
}

static void read_only(char *place)
{
    struct mount_attr attributes = { .attr_set = MOUNT_ATTR_RDONLY };
    must(mount_setattr(AT_FDCWD, place, AT_RECURSIVE, &attributes, sizeof attributes), place);
}

static void empty(char *value)
{
    char *options = rest_of(value);
    if (access(value, F_OK) == 0) {
        must(mount("tmpfs", value, "tmpfs", MS_NOSUID | MS_NODEV, options), value);
    }
}

static void processes(char *options) { must(mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, options), "/proc"); }

static void attach(char *unused)
{
    (void)unused;
    for (int i = 0; i < tree_count; i++) {
        make_directories(trees[i].place);
        must(move_mount(trees[i].mount, "", AT_FDCWD, trees[i].place, MOVE_MOUNT_F_EMPTY_PATH), trees[i].place);
    }
}

// As systemd, it takes the hard limit if that is lower.
static void limit(int resource, rlim_t value)
{
    struct rlimit now;
    must(getrlimit(resource, &now), "getrlimit");
    now.rlim_cur = now.rlim_max = value < now.rlim_max ? value : now.rlim_max;
    must(setrlimit(resource, &now), "setrlimit");
}

// The limit on data counts the stacks of all threads in full, and pages that are never used. So it is twice the node's own limit.
static void memory(char *size)
{
    char *unit;
    setenv("KVNODE_MEMORY", size, 0);
    rlim_t count = strtoul(getenv("KVNODE_MEMORY"), &unit, 10);
    require(strcmp(unit, "mb") == 0 || strcmp(unit, "gb") == 0, "KVNODE_MEMORY must end in mb or gb");
    limit(RLIMIT_DATA, 2 * count << (*unit == 'm' ? 20 : 30));
}

static void files(char *count) { limit(RLIMIT_NOFILE, strtoul(count, NULL, 10)); }

static void mask(char *octal) { umask(strtoul(octal, NULL, 8)); }

static void set(char *assignment) { must(putenv(assignment), assignment); }

static void unset(char *name) { must(strcmp(name, "*") == 0 ? clearenv() : unsetenv(name), name); }

static void directory(char *path) { must(chdir(path), path); }

static void record_in(char *path) { record = must(open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644), path); }

static void word(char *text)
{
    require(word_count < WORDS_MAX - 1, "too many arguments");
    words[word_count++] = text;
}

static const struct { const char *verb; void (*run)(char *value); } steps[] = {
    { "own", own },               // PLACE DIRECTORY: the directory becomes the user's, and appears at the place
    { "writable", writable },     // DIRECTORY: stays writable, for those who have the right
    { "share", share },           // DIRECTORY: the same, and the user sees root's files there as its own
    { "overlay", overlay },       // PLACE DIRECTORY: adds the directory's files to the place
    { "read-only", read_only },   // PLACE: with all mounts below it
    { "empty", empty },           // PLACE OPTIONS: a new tmpfs
    { "processes", processes },   // OPTIONS: a new /proc
    { "attach", attach },         // mounts the directories of own, writable and share
    { "memory", memory },         // SIZE: unless KVNODE_MEMORY is set
    { "files", files },           // COUNT: the limit on open files
    { "mask", mask },             // OCTAL: the umask
    { "set", set },               // NAME=VALUE
    { "unset", unset },           // NAME, or * for all variables
    { "directory", directory },   // PATH: the working directory
    { "record", record_in },      // FILE: gets the refused calls instead of standard error. It is the first step
    { "allow", filter_allow },    // CALL
    { "narrow", filter_narrow },  // SETTING of a unit that limits the arguments of calls, or a family of sockets
    { "errno", filter_errno },    // NAME: a refused call fails with it. Without this step, or with "kill", it ends the process
    { "word", word },             // TEXT: the next word of the command
};

// Before the first mount, and after the record is open: a file that is open for writing keeps its mount writable.
static void leave_callers_mounts(void)
{
    static int has_left;
    if (!has_left++) {
        must(unshare(CLONE_NEWNS), "a mount namespace");
        must(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), "a mount namespace");
        must(chdir("/"), "/");
    }
}

static void run_step(char *line)
{
    char *value = rest_of(line);
    if (strcmp(line, "record") != 0) {
        leave_callers_mounts();
    }

    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        if (strcmp(line, steps[i].verb) == 0) {
            steps[i].run(value);
            return;
        }
    }
    require(0, line);
}

static void become_user(void)
{
    // Only a pipe's owner can open it again as /dev/stdin or /dev/fd/63.
    struct stat file;
    for (int descriptor = 0; descriptor < 64; descriptor++) {
        if (fstat(descriptor, &file) == 0 && S_ISFIFO(file.st_mode)) {
            (void)!fchown(descriptor, USER, USER);
        }
    }

    for (int capability = 0; prctl(PR_CAPBSET_DROP, capability) == 0; capability++) {
    }
    must(setgroups(0, NULL), "setgroups");
    must(setgid(USER), "setgid");
    must(setuid(USER), "setuid");
}

int main(int count, char **arguments)
{
    require(count >= 2, "usage: confine PLAN [ARGUMENT...]");
    FILE *plan = fopen(arguments[1], "re");
    must(plan ? 0 : -1, arguments[1]);
    char *here = get_current_dir_name();

    // Steps keep their values, so each line gets its own memory.
    size_t size = 0;
    for (char *line = NULL; getline(&line, &size, plan) > 0; line = NULL) {
        line[strcspn(line, "\n")] = '\0';
        if (*line != '#') {
            run_step(line);
        }
    }

    for (int i = 2; i < count; i++) {
        word(arguments[i]);
    }
    require(word_count > 0, "there is no command");

    // Without a directory in the plan, the command runs in the caller's, if it can see that.
    if (here && strcmp(get_current_dir_name(), "/") == 0) {
        (void)!chdir(here);
    }

    int watcher = filter_start_watcher(record);
    become_user();
    filter_load(watcher);
    must(execvp(words[0], words), words[0]);
}
