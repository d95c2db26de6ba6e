// The view Usage: who takes the space and the time.

const SLOWEST_READ = 256;
const SLOWEST_SHOWN = 10;

// The parts that follow the node. Each has its element's id, the right that it needs, and a function that makes its content from the reply.
const USAGE_PARTS = [
    { id: "namespaces", subject: "the namespaces", right: "info", command: ["INFO", "namespaces"], content: namespacesContent },
    { id: "users", subject: "the load by user", right: "info", command: ["INFO", "users"], content: usersContent },
    { id: "slowest", subject: "the slow commands", right: "slow", command: ["SLOWLOG", "GET", `${SLOWEST_READ}`, "WITHUSER"], content: slowestContent },
    { id: "hot-keys", subject: "hot keys", right: "hotKeys", command: ["HOTKEYS", "GET"], content: hotKeysContent },
];

// The parts whose request is under way. A node waits for a silent member, so no part waits for another.
const askedParts = new Set();

// A cluster with --cluster-mode adds up its members under this header even while it is the only shard. Any other cluster ignores it.
const shardsOfUsage = () => place.isOwnShard ? {} : ALL_SHARDS;
const runForUsage = async (...command) => orThrow((await runNamed([command], shardsOfUsage()))[0]);

function updateUsage(isEntered) {
    updatePrefixes(isEntered);
    showRecordButton();
    USAGE_PARTS.forEach(lookAtPart);
}

async function lookAtPart(part) {
    const { id, subject, right, command, content } = part;
    if (!may[right]) {
        update(element(id), lackNote(subject, right));
        return;
    }
    if (askedParts.has(part)) {
        return;
    }
    askedParts.add(part);
    const { isOwnShard } = place;
    const reply = await runForUsage(...command).catch(failure => failure);
    askedParts.delete(part);
    if (isOwnShard === place.isOwnShard) {
        update(element(id), ...reply instanceof Error ? [problem(subject, reply)] : content(reply));
    }
}

const lackNote = (subject, right) => note(true, `You may not see ${subject}: that needs the permission for ${commandFor(right)}.`, "soft");

// A title takes the alignment of its column. A narrow window shows it in each row instead.
function figuresTable(titles, rows, className) {
    for (const row of rows) {
        titles.forEach((title, i) => row.cells[i].dataset.title = title);
    }
    const head = titles.map((title, i) => make("th", title, { className: rows[0]?.cells[i].classList.contains("number") ? "number" : "" }));
    return make("table", [make("thead", make("tr", head)), make("tbody", rows)], { className: `figures ${className}` });
}

// A name over a bar that shows its share.
const rankedName = (name, share, color) => cell([name, make("div", bar([["", Math.min(1, share || 0)]]), { className: color })]);

// The fields of the lines kind_NAME, each with its name.
const namedLines = (info, kind) => Object.entries(info)
    .filter(([line]) => line.startsWith(`${kind}_`))
    .map(([line, fields]) => ({ ...readFields(fields), name: line.slice(kind.length + 1) }));

function namespacesContent(reply) {
    const spaces = namedLines(readInfo(decode(reply)), "namespace");
    if (spaces.length === 0) {
        return [make("p", ["None. A namespace counts the keys of one application, and can limit them. For example: ",
            code('CONFIG SET namespace-cache "cache:* maxmemory=2gb policy=allkeys-lru"')], { className: "soft" })];
    }
    return [
        figuresTable(["Namespace", "Size", "At its limit", "Keys", "Evicted keys", "Refused writes"], spaces.map(namespaceRow), "cards"),
        note(reachesAllShards(), "These are the sums of all shards. Each shard applies a limit to its own keys, so one may be full before the sum is.", "soft")];
}

function namespaceRow(space) {
    const hasLimit = space.maxmemory > 0;
    const full = space.bytes / space.maxmemory;
    const evicts = space.policy !== "noeviction";
    const size = hasLimit ? [bar([["", Math.min(1, full)]]), phrases(`${bytes(space.bytes)} of ${bytes(space.maxmemory)}`)] : [bytes(space.bytes)];
    const atLimit = evicts ? `evicts by ${space.policy}` : "refuses writes";
    return make("tr", [
        cell(space.name, "mono"),
        cell(make("div", [...size, space.counting === "1" ? soft("still counting") : ""], { className: `gauge ${hasLimit && !evicts && full > .9 ? "bad" : "first"}` })),
        cell(hasLimit ? atLimit : soft("no limit of its own")),
        cell(exact(space.keys), "number"),
        cell(exact(space.evicted_keys), "number"),
        cell(exact(space.refused_writes), space.refused_writes > 0 ? "number warn" : "number")], { identity: space.name });
}

// The slow log of all shards has an entry without a duration for each one that is silent.
const isGap = ([, , microseconds, words]) => microseconds === 0 && words[0].startsWith("(shard ");

// The node of a slow write's client has two entries for it: the write, and the commit that it has made slow.
function isCommitOfOther(entry, entries) {
    const isCommit = ([, , , words]) => words.at(-1).startsWith("(slow commit, cause apply:");
    const writeOf = ([, , , words, client]) => `${client} ${words.slice(0, 2)}`;
    return isCommit(entry) && entries.some(other => !isCommit(other) && writeOf(other) === writeOf(entry) && Math.abs(other[1] - entry[1]) <= 1);
}

// The longest come first, because the many commands that have waited for a slow one are newer than it.
function slowestContent(reply) {
    const entries = decode(reply).filter(isOfOthers);
    const slowest = entries.filter(entry => !isGap(entry) && !isCommitOfOther(entry, entries))
        .sort((first, second) => second[2] - first[2]).slice(0, SLOWEST_SHOWN);
    return [
        slowest.length === 0 ? note(true, "None in the slow log.", "soft") : figuresTable(["Command", "User", "Node", "Took", "When"], slowest.map(slowRow), "cards"),
        ...entries.filter(isGap).map(([, , , [text]]) => note(true, `Incomplete: ${text.slice(1, -1)}.`, "warn"))];
}

const slowRow = ([id, second, microseconds, words, , , node, user]) => make("tr", [
    cell(slowCommand(words, false), "mono"),
    cell(shorten(user, 40), "mono"),
    cell(address(node), "mono"),
    cell(duration(microseconds), "number"),
    cell(ago(lastSeen?.info ?? {}, second * 1000), "number soft")], { identity: `${id} ${node} ${microseconds}` });
