// The cluster's last events, newest first.

const EVENTS_SHOWN = 6;
const SHARD_CHANGES = { join: "joined", removal: "was removed", fail: "stopped serving keys", ok: "serves keys again" };

let showsAllEvents = false;

function eventText(event, members) {
    switch (event.kind) {
        case "election":
            return `${event.addr} became the leader of term ${event.term}.`;
        case "join":
            return `${event.addr} joined.`;
        case "removal":
            return `${event.addr} was removed.`;
        case "repair":
            return event.done === "1" ? `${event.addr} repaired its store from another member.` : `${event.addr} began to repair its store.`;
        case "loss":
            return lossText(event, members);
        case "cut":
            return `${event.addr} found damage in its Raft log, and set the damaged files aside. ${caughtUpText(event)} Check its disk.`;
        case "aside":
            return `${event.addr} set its former files aside, and joined as a new member. ${caughtUpText(event)}`;
        case "shard":
            return `The shard of ${event.addr} ${event.change === "move" ? `got ${count(event.slots, "slot")}` : SHARD_CHANGES[event.change] ?? "changed"}.`;
        default:
            return `${event.addr} compacted its store from ${phrases(bytes(event.old_bytes))} to ${phrases(bytes(event.new_bytes))}.`;
    }
}

// An observer had no leader, so it may have been the one that was cut off.
function lossText(event, members) {
    const what = event.done === "1" ? `did not answer for ${span(Math.max(1000, event.silent_ms))}` : "stopped answering";
    const observer = members.find(member => member.id === event.seen_by)?.addr ?? "a former member";
    return event.seen_by ? `${event.addr} ${what}, as seen by ${observer} without a leader.` : `${event.addr} ${what}.`;
}

function caughtUpText(event) {
    return event.done === "1" ? "It has caught up." : "It has not caught up yet.";
}

function eventClass(event) {
    if (event.change === "fail") {
        return "bad";
    }
    if (event.kind === "loss") {
        return event.done === "1" ? "warn" : "bad";
    }
    return ["repair", "cut", "aside"].includes(event.kind) ? "warn" : "";
}

function showEvents(info, members) {
    const events = readLines(info, "event");
    element("no-events").hidden = events.length > 0;
    element("more-events").hidden = events.length <= EVENTS_SHOWN;
    update(element("events"), ...events.map((event, i) => make("tr", [
        make("td", withAddresses(eventText(event, members)), { className: eventClass(event) }),
        make("td", ago(info, event.unix_ms), { className: "number soft", title: new Date(Number(event.unix_ms)).toLocaleString() })],
        { identity: `${event.unix_ms} ${event.kind} ${event.addr}`, hidden: i >= EVENTS_SHOWN && !showsAllEvents })));
}

element("more-events").addEventListener("click", event => {
    showsAllEvents = !showsAllEvents;
    event.currentTarget.textContent = showsAllEvents ? "Fewer events" : "Earlier events";
    Array.from(element("events").rows).slice(EVENTS_SHOWN).forEach(row => row.hidden = !showsAllEvents);
});
