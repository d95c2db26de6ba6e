// The source of the keys and of their usage, and the target of the console: a database, and on shards either all of them or this node's.

// An option stays, because somebody may have chosen it.
const knownDatabases = new Set();

const reachesAllShards = ({ isOwnShard } = place) => isShard && !isOwnShard;

function noteDatabases(info) {
    Object.keys(info).filter(name => /^db\d+$/.test(name)).forEach(name => knownDatabases.add(name.slice(2)));
    showSource();
}

// Only the anchor shard has further databases, and INFO at a data port tells of one shard. The node may wait for a silent shard, so the page does not.
let isAskingDatabases = false;

async function lookAtAnchorDatabases(info) {
    if (!info.anchor_shard || info.anchor_shard === info.shard_id || place.view === "cluster" || isAskingDatabases) {
        return;
    }
    isAskingDatabases = true;
    const [text] = await runNamed([["INFO", "keyspace"]], ALL_SHARDS).then(decode, failure => [failure]);
    isAskingDatabases = false;
    if (typeof text === "string") {
        noteDatabases(readInfo(text));
    }
}

// The choice of a database appears when one other than 0 has keys.
function showSource() {
    const choice = element("database");
    if (place.database !== "") {
        knownDatabases.add(place.database);
    }
    if (knownDatabases.size >= choice.options.length) {
        const numbers = [...knownDatabases].sort((first, second) => first - second);
        choice.replaceChildren(choice.options[0], ...numbers.map(number => new Option(`Database ${number}`, number)));
    }
    choice.value = place.database;
    choice.hidden = place.database === "" && !(may.select && [...knownDatabases].some(number => number !== "0"));
    Object.assign(element("shard"), { value: place.isOwnShard ? "this" : "all", hidden: !isShard });
    element("source").hidden = place.view === "cluster";
    update(element("prompt"), promptText());
}

function promptText({ database, isOwnShard } = place) {
    const source = phrases(database, isShard && isOwnShard && "this shard");
    return source === "" ? ">" : `[${source}]>`;
}

const chooseDatabase = database => go({ database, key: null, prefix: FIRST_PLACE.prefix });

element("database").addEventListener("change", event => chooseDatabase(event.currentTarget.value));
element("shard").addEventListener("change", event => go({ isOwnShard: event.currentTarget.value === "this" }));
