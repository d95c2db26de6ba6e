// The list of keys.

const PAGE_KEYS = 20;

// The button covers the last row of the list, and the row before that one stays in sight.
const LIST_OVERLAP_PIXELS = 72;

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

// The search for a prefix, whatever letters it has.
const searchFor = prefix => /[*?[]/.test(prefix) ? prefix.replace(/[*?[\\]/g, "\\$&") : prefix;

// The list and the value that the view shows, as texts to compare.
let shownList = null;
let shownValue = null;

// The rows that the person has asked for, and how far they have scrolled. A list that is hidden forgets its own position.
const extent = { rows: PAGE_KEYS, top: 0 };

// Loads the parts that the place has changed. With `mayBeOld` it also loads the others again, and the list keeps its length and its position.
function updateKeys(mayBeOld) {
    const source = `${place.database} ${reachesAllShards()}`;
    const mayFind = may.list || may.scan;
    const list = `${source} ${mayFind} ${place.find}`;
    const value = `${source} ${place.key && toLinkText(place.key)}`;
    element("find").hidden = !mayFind;
    if (list !== shownList) {
        shownList = list;
        element("pattern").value = place.find;
        element("deletion").replaceChildren();
        Object.assign(extent, { rows: PAGE_KEYS, top: 0 });
        showKeys(mayFind);
    } else if (mayBeOld) {
        showKeys(mayFind);
    }
    if (value !== shownValue || mayBeOld) {
        shownValue = value;
        element("keys").querySelectorAll("a").forEach(markIfOpen);
        showValue(place.database, place.key);
    }
}

function showKeys(mayFind) {
    const panel = newPanel(element("keys"), note(!mayFind, "You may not list the keys: that needs SCAN or KEYS.", "soft"));
    element("delete-all").hidden = true;
    if (mayFind) {
        showPages(panel, "the keys", keyPages(panel, place), "More keys");
    }
}

// A call of SCAN may find nothing, or more than a page. So the search goes on until it has more than a page or ends, and keeps the rest for the next page.
async function* keyPages(panel, search) {
    const list = panel.appendChild(make("ul"));
    const progress = panel.appendChild(make("p", "Searching …", { className: "soft searching" }));
    const { isPrefix } = readSearch(search.find);
    const nextBatch = keyBatches(search, Math.min(extent.rows + 1, SCAN_COUNT_MAX));
    const found = [];
    let hasEnded = false;
    let nextTop = extent.top;
    try {
        // A newer search removes the panel, and that ends this one.
        for (let room = extent.rows; panel.isConnected;) {
            const keys = found.splice(0, room);
            list.append(...yield* persist(() => keyItems(search, keys)));
            room -= keys.length;
            if (keys.length > 0 && list.childElementCount === keys.length) {
                offerDeletion(panel, search);
            }
            if (nextTop > 0 && panel.isConnected) {
                element("keys").scrollTop = nextTop;
            }
            if (found.length > 0) {
                yield;
                room = PAGE_KEYS;
                extent.rows += PAGE_KEYS;

                // A further page would be out of sight, so the list scrolls on by its own height.
                nextTop = element("keys").scrollTop + element("keys").clientHeight - LIST_OVERLAP_PIXELS;
            } else if (hasEnded) {
                break;
            } else {
                const batch = yield* persist(nextBatch);
                found.push(...batch.keys);
                hasEnded = batch.isLast;
            }
        }
    } finally {
        progress.remove();
    }
    panel.append(note(true, list.childElementCount === 0 ? noKeysText(search.find, isPrefix) : `${count(list.childElementCount, "key")}${inShards(search)}.`, "soft"));
}

const inShards = search => isShard ? ` in ${reachesAllShards(search) ? "all shards" : "this shard"}` : "";

// KEYS is in the ACL category @dangerous, so many users have only SCAN. Over shards KEYS is a snapshot, which steady writes to these keys can prevent.
const prefersScan = isPrefix => may.scan && (!isPrefix || !may.list || reachesAllShards());

function noKeysText(text, isPrefix) {
    if (text === "") {
        return "There are no keys.";
    }
    return isPrefix ? "No key has this prefix." : "No key matches this pattern.";
}

// Returns a function that gives the next batch of a search: { keys, isLast }. After a failure it asks for the same batch again.
function keyBatches(search, size) {
    const { pattern, isPrefix } = readSearch(search.find);
    const read = async (...command) => orThrow((await runAt(search, command))[0]);
    return prefersScan(isPrefix) ? scanKeys(read, pattern, size) : listKeys(read, pattern, size);
}

function listKeys(read, pattern, size) {
    let pivot = [];
    return async () => {
        const keys = await read("KEYS", pattern, ...pivot, "LIMIT", `${size}`);
        pivot = ["PIVOT", keys.at(-1)];
        return { keys, isLast: keys.length < size };
    };
}

// SCAN walks only the keys with the pattern's literal prefix. Unlike KEYS it does so in short calls, however rare the matches are.
function scanKeys(read, pattern, size) {
    let cursor = "0";
    return async () => {
        const [next, keys] = await read("SCAN", cursor, "MATCH", pattern, "COUNT", `${size}`);
        cursor = decode(next);
        if (keys.length < PAGE_KEYS) {
            size = Math.min(4 * size, SCAN_COUNT_MAX);
        }
        return { keys, isLast: cursor === "0" };
    };
}

async function keyItems(search, keys) {
    if (keys.length === 0) {
        return [];
    }
    const facts = decode(await runAt(search, ...keys.flatMap(key => [["TYPE", key], ["PTTL", key]])));
    return keys.map((key, i) => keyItem(search, key, facts[2 * i], facts[2 * i + 1]));
}

function keyItem(search, key, type, left) {
    const name = make("span", shortName(key, 120), { className: "mono" });
    if (isDenied(type)) {
        return make("li", make("div", [name, soft(phrases("no access"))], { className: "soft" }));
    }
    const facts = phrases(typeof type === "string" && typeName(type), left > 0 && `${span(left)} left`);
    const anchor = make("a", [name, soft(facts)], { href: linkTo({ ...search, key }), onclick: event => openKey(event, key) });
    markIfOpen(anchor);
    return make("li", anchor);
}

const markIfOpen = anchor => anchor.setAttribute("aria-current", anchor.hash === linkTo({ ...place, view: "keys" }));

// The browser would ignore a click on the open key, which must load its value again.
function openKey(event, key) {
    if (event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) {
        return;
    }
    event.preventDefault();
    shownValue = null;
    go({ key });
}

// The list keeps its other keys, so that a person can go on where they were.
function dropKeyItem(database, key) {
    const link = linkTo({ ...place, view: "keys", database, key });
    Array.from(element("keys").querySelectorAll("a")).find(anchor => anchor.hash === link)?.parentElement.remove();
}

element("keys").addEventListener("scroll", ({ currentTarget: list }) => {
    if (place.view === "keys" && !list.querySelector(".searching:last-child")) {
        extent.top = list.scrollTop;
    }
});

element("find").addEventListener("submit", event => {
    event.preventDefault();
    shownList = null;
    go({ find: element("pattern").value });
});
