// The client's part of the replicated Valkey. If the variable WAITAOF is not empty, "WAITAOF 1 1 0" follows each write in the same
// pipeline, and the write counts as done at its reply. Included after load.h.
//
// A replica reports its synced offset when the primary asks, and otherwise once a second. The primary asks only when a client
// begins to wait, and a replica that reads the question together with the write answers before its sync. So a write usually needs
// the question of a later write. If all clients wait at once, no later write comes, and all of them stall for up to a second.
// A busy primary with more clients would not stall, so one more client makes the primary ask whenever the replies stop.
#include <pthread.h>

enum { WAITAOF_REPLIES = 2, SILENCE_US = 2000, REMINDERS_IN_FLIGHT_MAX = 2 };

static int uses_waitaof;
static _Atomic size_t acknowledged; // the load counts its answered requests here

static void put_waitaof(struct connection *c) {
    if (uses_waitaof) put(c, "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n0\r\n");
}

// There is no third replica, so this WAIT always makes the primary ask. It ends after 1 ms, but an idle primary notices that only
// when the next one arrives.
static void *remind(void *connection) {
    struct connection *c = connection;
    for (size_t sent = 0;;) {
        size_t before = acknowledged;
        usleep(SILENCE_US);
        if (acknowledged != before) continue;
        receive(c);
        if (sent - c->replies >= REMINDERS_IN_FLIGHT_MAX) continue;
        put(c, "WAIT 3 1\r\n");
        send_out(c, 0);
        sent++;
    }
    return NULL;
}

static void set_up_waitaof(int port) {
    uses_waitaof = *(getenv("WAITAOF") ?: "");
    if (uses_waitaof && pthread_create(&(pthread_t){0}, NULL, remind, connect_all(port, 1, NO_POLLER))) fail("there is no room for a thread");
}
