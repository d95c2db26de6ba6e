// What the user may do. The page offers only that, and does not try the rest, because each attempt would be a line in ACL LOG.

const NEEDED = {
    info: ["INFO"],
    load: ["LATENCY", "TIMELINE", "1"],
    slow: ["SLOWLOG", "GET"],
    indexes: ["FT._LIST"],
    shards: ["CLUSTER", "OVERVIEW"],
    slot: ["CLUSTER", "KEYSLOT", "key"],
    add: ["RAFT", "SERVER", "ADD", "address"],
    remove: ["RAFT", "SERVER", "REMOVE", "id"],
    transfer: ["RAFT", "TRANSFER", "id"],
    prefixes: ["MEMORY", "PREFIXES"],
    hotKeys: ["HOTKEYS", "GET"],
    record: ["HOTKEYS", "START", "METRICS", "1", "CPU"],
    stopRecording: ["HOTKEYS", "STOP"],
    list: ["KEYS", "*"],
    scan: ["SCAN", "0"],
    select: ["SELECT", "1"],
    name: ["CLIENT", "SETNAME", OWN_NAME],
};

// For each name above, whether the user may run its command.
let may = {};

// The cluster is one of several shards.
let isShard = false;

async function lookAtRights() {
    const reply = await postJson("permissions", Object.values(NEEDED));
    may = Object.fromEntries(Object.keys(NEEDED).map((name, i) => [name, reply.allowed[i]]));
    isShard = reply.is_shard;
    update(element("user"), reply.user === "default" ? "" : `User ${shorten(reply.user, 40)}`);
}

const mayRun = async (...command) => (await postJson("permissions", [command])).allowed[0];

const commandFor = right => NEEDED[right].slice(0, 2).join(" ");

// One line for all parts of the cluster's view that are missing.
function showLackingRights() {
    const parts = { info: "members and events", load: "load", slow: "slow commands", ...isShard ? { shards: "shards" } : { indexes: "indexes" } };
    const lacking = Object.keys(parts).filter(name => !may[name]).map(name => `${parts[name]} (${commandFor(name)})`);
    update(element("lacking"), note(lacking.length > 0, `You may not see: ${lacking.join(", ")}.`, "soft"));
}
