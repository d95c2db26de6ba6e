// The list of keys.

const PAGE_KEYS = 20;

// The most keys that one call of SCAN looks at.
const SCAN_COUNT_MAX = 5000;

// A text without *, ? and [ is a prefix, and its backslashes are ordinary characters. A pattern whose wildcards are all escaped is a prefix too.
function readSearch(text) {
    if (!/[*?[]/.test(text)) {
        return { pattern: `${text.replaceAll("\\", "\\\\")}*`, isPrefix: true };
    }
    const isPrefix = !/[*?[]/.test(text.replace(/\\./gs, ""));
    return { pattern: isPrefix ? `${text}*` : text, isPrefix };
}

function showKeys() {
    const panel = newPanel(element("keys"));
    showPages(panel, "the keys", keyPages(panel, chosenDatabase(), element("pattern").value), "More keys");
}

// A call of SCAN may find nothing, or more than a page. So the search goes on until it has more than a page or ends, and keeps the rest for the next page.
async function* keyPages(panel, database, text) {
    const list = panel.appendChild(make("ul"));
    const progress = panel.appendChild(make("p", "Searching …", { className: "soft" }));
    const { pattern, isPrefix } = readSearch(text);
    const batches = isPrefix ? listKeys(database, pattern) : scanKeys(database, pattern);
    const found = [];
    let hasEnded = false;
    try {
        // A newer search removes the panel, and that ends this one.
        for (let room = PAGE_KEYS; panel.isConnected;) {
            const keys = found.splice(0, room);
            list.append(...await keyItems(database, keys));
            room -= keys.length;
            if (found.length > 0) {
                progress.hidden = true;
                yield;
                progress.hidden = false;
                room = PAGE_KEYS;
            } else if (hasEnded) {
                break;
            } else {
                const batch = await batches.next();
                found.push(...batch.value);
                hasEnded = batch.done;
            }
        }
    } finally {
        progress.remove();
    }
    panel.append(note(list.childElementCount === 0, noKeysText(text, isPrefix), "soft"));
}

function noKeysText(text, isPrefix) {
    if (text === "") {
        return "There are no keys.";
    }
    return isPrefix ? "No key has this prefix." : "No key matches this pattern.";
}

// Both generators yield batches of keys, and return the last one. KEYS is in the ACL category @dangerous, so many users have only SCAN.
async function* listKeys(database, pattern) {
    for (let pivot = []; ;) {
        const [reply] = await runIn(database, ["KEYS", pattern, ...pivot, "LIMIT", `${PAGE_KEYS + 1}`]);
        if (reply instanceof Error && pivot.length === 0 && (isDenied(reply) || reply.message.startsWith("ERR unknown command"))) {
            return yield* scanKeys(database, pattern);
        }
        if (orThrow(reply).length <= PAGE_KEYS) {
            return reply;
        }
        yield reply;
        pivot = ["PIVOT", reply.at(-1)];
    }
}

// SCAN walks only the keys with the pattern's literal prefix. Unlike KEYS it does so in short calls, however rare the matches are.
async function* scanKeys(database, pattern) {
    let cursor = "0";
    for (let size = PAGE_KEYS + 1; ;) {
        const [reply] = await runIn(database, ["SCAN", cursor, "MATCH", pattern, "COUNT", `${size}`]);
        const [next, keys] = orThrow(reply);
        cursor = decode(next);
        if (cursor === "0") {
            return keys;
        }
        yield keys;
        if (keys.length < PAGE_KEYS) {
            size = Math.min(4 * size, SCAN_COUNT_MAX);
        }
    }
}

async function keyItems(database, keys) {
    if (keys.length === 0) {
        return [];
    }
    const facts = decode(await runIn(database, ...keys.flatMap(key => [["TYPE", key], ["PTTL", key]])));
    return keys.map((key, i) => keyItem(database, key, facts[2 * i], facts[2 * i + 1]));
}

function keyItem(database, key, type, left) {
    const facts = phrases(isDenied(type) && "no access", typeof type === "string" && typeName(type), left > 0 && `${span(left)} left`);
    const anchor = make("a", [make("span", nameOf(key), { className: "mono" }), soft(facts)], { href: linkTo(database, key), onclick: followLink });
    markIfOpen(anchor);
    return make("li", anchor);
}

// The list keeps its other keys, so that a person can go on where they were.
function dropKeyItem(database, key) {
    const link = linkTo(database, key);
    Array.from(element("keys").querySelectorAll("a")).find(anchor => anchor.hash === link)?.parentElement.remove();
}

element("find").addEventListener("submit", event => {
    event.preventDefault();
    showKeys();
});
