// This node's facts and slow commands.

const SLOW_SHOWN = 5;

const nowOf = info => info.server_time_usec / 1000 || Date.now();
const ago = (info, unixMs) => `${span(Math.max(1000, nowOf(info) - unixMs))} ago`;

// A backup lies on the disk of the member that was asked for it. A silent member may have one that nobody knows of.
function diskBackupFact(info, members) {
    const [newest] = members.filter(member => member.last_backup_time > 0).sort((first, second) => second.last_backup_time - first.last_backup_time);
    if (newest) {
        const place = newest.id === info.raft_node_id ? "this node's disk" : `the disk of ${newest.addr}`;
        return ["Last backup", `${ago(info, newest.last_backup_time * 1000)}, on ${place}`];
    }
    const unknown = members.filter(member => member.last_backup_time === undefined).map(member => member.addr);
    return ["Last backup", unknown.length === 0 ? "none on any member's disk" : `not known for ${unknown.join(" and ")}, and none elsewhere`, "warn"];
}

// The archive's full backup if the node has --backup-to, else the newest on a member's disk.
function backupFacts(info, members) {
    if (info.archive_enabled !== "1") {
        return [diskBackupFact(info, members)];
    }
    const isLate = info.archive_age_ms < 0 || info.archive_age_ms > 60_000;
    const state = info.archive_age_ms < 0 ? "has nothing yet" : `complete until ${ago(info, nowOf(info) - info.archive_age_ms)}`;
    return [
        ["Last backup", info.archive_last_backup_time > 0 ? ago(info, info.archive_last_backup_time * 1000) : "none yet"],
        ["Archive", info.archive_error ? `${state}; ${info.archive_error}` : state, info.archive_error ? "bad" : isLate ? "warn" : ""]];
}

function scrubFacts(info, members) {
    const others = members.length > 1 ? `, on ${info.scrub_last_pass_members} of ${members.length} members` : "";
    const isPartial = info.scrub_last_pass_time > 0 && info.scrub_last_pass_members < members.length;
    const last = info.scrub_last_pass_time > 0 ? ago(info, info.scrub_last_pass_time * 1000) + others : "none yet";
    const facts = [["Last scrub", info.scrub_in_progress === "1" ? `${last}; a pass is running` : last, isPartial ? "warn" : ""]];
    if (info.store_health !== "ok") facts.push(["Store", `${info.store_health}: ${info.store_finding}`, "bad"]);
    if (info.store_last_repair_time > 0) facts.push(["Last repair", ago(info, info.store_last_repair_time * 1000), "warn"]);
    return facts;
}

function certificateFacts({ tls_certificate_days_left: days }) {
    return days === undefined ? []
        : [["Certificate", days < 0 ? "has expired" : `expires in ${span(days * 86_400_000)}`, days < 0 ? "bad" : days < 14 ? "warn" : ""]];
}

function showFacts(info, members) {
    const keys = Object.entries(info).filter(([name]) => /^db\d+$/.test(name)).map(([, text]) => Number(readFields(text).keys));
    const facts = [
        ["Version", `${info.kvnode_version}, speaks Redis ${info.redis_version}`],
        ["Running for", span(info.uptime_in_seconds * 1000)],
        ["Keys", keys.reduce((sum, each) => sum + each, 0).toLocaleString("en")],
        ["Clients", exact(info.connected_clients)],
        ["Memory", bytes(info.used_memory_rss)],
        ["On disk", `${bytes(info.store_file_bytes)} of data, ${bytes(info.raft_log_bytes)} of log`],
        ...backupFacts(info, members),
        ...scrubFacts(info, members),
        ...certificateFacts(info),
        ["A sync takes", `${duration(info.raft_log_sync_usec_avg)} on average, ${duration(info.raft_log_sync_usec_max)} at most`],
        ["Log", `term ${info.raft_term}, entry ${exact(info.raft_applied_index)}`],
    ];
    update(element("facts"), ...facts.flatMap(([name, value, className = ""]) => [make("dt", name, { identity: name }), make("dd", value, { className, identity: name })]));
}

// The node may add a last word, which tells the cause of a slow commit, or who has sent a write.
function slowCommand(words, showsSender = true) {
    const [, what, cause] = /^\((slow \w+), cause ([\w-]+): .*\)$/.exec(words.at(-1)) ?? [];
    const [, write, sender, outcome] = /^\((write|transaction.*?)( of user .* at node \S+?)(, (?:through|rolled back).*)?\)$/.exec(words.at(-1)) ?? [];
    const text = shorten((cause || write ? words.slice(0, -1) : words).join(" "));
    if (cause) {
        return [text, make("div", `${what}: ${cause}`, { className: `soft note key ${cause}`, title: words.at(-1) })];
    }
    const remark = [write, showsSender ? sender : "", outcome].join("");
    return [text, remark === "" || remark === "write" ? "" : make("div", remark, { className: "soft note" })];
}

// The command that ends the page's name is noted without it.
const isOfOthers = ([, , , words, , name]) => name !== OWN_NAME && words.join(" ") !== "CLIENT SETNAME ";

function showSlow(info, reply) {
    const entries = reply instanceof Error ? [] : reply;
    const others = entries.filter(isOfOthers).slice(0, SLOW_SHOWN);
    update(element("no-slow"), problem("the slow commands", reply) || note(others.length === 0, "None.", "soft"));
    update(element("slow"), ...others.map(([id, second, microseconds, words]) => make("tr", [
        make("td", slowCommand(words), { className: "mono" }),
        make("td", duration(microseconds), { className: "number" }),
        make("td", ago(info, second * 1000), { className: "number soft narrow-hidden" })], { identity: id })));
}
