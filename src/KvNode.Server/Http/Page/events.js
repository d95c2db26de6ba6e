// The cluster's last events, newest first.

const EVENTS_SHOWN = 6;

let showsAllEvents = false;

function eventText(event) {
    switch (event.kind) {
        case "election":
            return `${event.addr} became the leader of term ${event.term}.`;
        case "join":
            return `${event.addr} joined.`;
        case "removal":
            return `${event.addr} was removed.`;
        case "repair":
            return event.done === "1" ? `${event.addr} repaired its store from another member.` : `${event.addr} began to repair its store.`;
        default:
            return `${event.addr} compacted its store from ${phrases(bytes(event.old_bytes))} to ${phrases(bytes(event.new_bytes))}.`;
    }
}

function showEvents(info) {
    const events = readLines(info, "event");
    element("no-events").hidden = events.length > 0;
    element("more-events").hidden = events.length <= EVENTS_SHOWN;
    element("events").replaceChildren(...events.map((event, i) => make("tr", [
        make("td", withAddresses(eventText(event)), { className: event.kind === "repair" ? "warn" : "" }),
        make("td", ago(info, event.unix_ms), { className: "number soft", title: new Date(Number(event.unix_ms)).toLocaleString() })],
        { hidden: i >= EVENTS_SHOWN && !showsAllEvents })));
}

element("more-events").addEventListener("click", event => {
    showsAllEvents = !showsAllEvents;
    event.currentTarget.textContent = showsAllEvents ? "Fewer events" : "Earlier events";
    Array.from(element("events").rows).slice(EVENTS_SHOWN).forEach(row => row.hidden = !showsAllEvents);
});
