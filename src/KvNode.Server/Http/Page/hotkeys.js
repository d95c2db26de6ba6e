// A recording of hot keys. It belongs to the cluster, so the page also shows one that somebody else has begun.

const RECORDING_SECONDS = 10;
const HOT_KEYS = 8;

// Each metric has its list in the reply, and the total of which a key has a share.
const HOT_METRICS = [
    { title: "Time", list: "by-cpu-time-us", total: "all-commands-all-slots-us", format: duration, color: "first" },
    { title: "Traffic", list: "by-net-bytes", total: "net-bytes-all-commands-all-slots", format: bytes, color: "second" },
];

let isRecording = false;

function showRecordButton() {
    element("record").hidden = !(may.hotKeys && (isRecording ? may.stopRecording : may.record));
    update(element("record"), isRecording ? "Stop" : `Record for ${RECORDING_SECONDS} seconds`);
}

function hotKeysContent(reply) {
    const recording = reply && fieldsOf(reply[0]);
    isRecording = recording?.["tracking-active"] === 1;
    showRecordButton();
    if (!recording) {
        const how = may.record ? "It costs nothing while it is off." : `You may not begin one: that needs the permission for ${commandFor("record")}.`;
        return [note(true, `A recording finds the keys that take the most time and traffic, at all members. ${how}`, "soft")];
    }
    const length = recording["collection-duration-ms"];
    const state = isRecording ? `Recording, for ${span(length)} so far …`
        : `Recorded for ${span(length)}, ${ago(lastSeen?.info ?? {}, recording["collection-start-time-unix-ms"] + length)}.`;
    const tables = HOT_METRICS.filter(metric => recording[metric.list]?.length > 0).map(metric => hotKeysTable(recording, metric));
    return [
        note(true, state, "soft"),
        note(tables.length === 0 && !isRecording, "No command has named a key."),
        ...decode(recording["missing-members"] ?? []).map(gap => note(true, `Incomplete: ${gap}.`, "warn")),
        ...tables];
}

function hotKeysTable(recording, { title, list, total, format, color }) {
    const rows = pairs(recording[list]).map(([key, amount]) => {
        const share = Math.min(1, amount / recording[total]) || 0;
        const link = make("a", shortName(key), { className: "mono", href: linkTo({ ...place, view: "keys", find: "", key }) });
        return make("tr", [rankedName(link, share, color), cell(format(amount), "number"), cell(`${Math.round(100 * share)} %`, "number soft")], { identity: nameOf(key) });
    });
    return Object.assign(figuresTable(["Key", title, "Share"], rows, "ranking"), { identity: list });
}

element("record").addEventListener("click", async () => {
    const start = ["START", "METRICS", "2", "CPU", "NET", "COUNT", `${HOT_KEYS}`, "DURATION", `${RECORDING_SECONDS}`];
    const [reply] = await write("", [["HOTKEYS", ...isRecording ? ["STOP"] : start]], shardsOfUsage()).catch(failure => [failure]);
    update(element("record-problem"), note(reply instanceof Error, reply?.message, "bad"));
    updateUsage(false);
});
