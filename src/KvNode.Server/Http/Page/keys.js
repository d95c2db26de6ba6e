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

// The list and the value that the view shows, as texts to compare.
let shownList = null;
let shownValue = null;

// Loads the parts that the place has changed. A person who comes back from another view gets fresh ones, unless they would lose their page of the list.
function updateKeys(isEntered) {
    const source = `${place.database} ${reachesAllShards()}`;
    const mayFind = may.list || may.scan;
    const list = `${source} ${mayFind} ${place.find}`;
    const value = `${source} ${place.key && toLinkText(place.key)}`;
    element("find").hidden = !mayFind;
    if (list !== shownList || (isEntered && element("keys").querySelectorAll("li").length <= PAGE_KEYS)) {
        shownList = list;
        showKeys(mayFind);
    }
    if (value !== shownValue || isEntered) {
        shownValue = value;
        element("keys").querySelectorAll("a").forEach(markIfOpen);
        showValue(place.database, place.key);
    }
}

function showKeys(mayFind) {
    const panel = newPanel(element("keys"), note(!mayFind, "You may not list the keys: that needs SCAN or KEYS.", "soft"));
    element("pattern").value = place.find;
    if (mayFind) {
        showPages(panel, "the keys", keyPages(panel, place), "More keys");
    }
}

// A call of SCAN may find nothing, or more than a page. So the search goes on until it has more than a page or ends, and keeps the rest for the next page.
async function* keyPages(panel, search) {
    const { database, find: text } = search;
    const list = panel.appendChild(make("ul"));
    const progress = panel.appendChild(make("p", "Searching …", { className: "soft" }));
    const { pattern, isPrefix } = readSearch(text);
    const batches = prefersScan(isPrefix) ? scanKeys(database, pattern) : listKeys(database, pattern);
    const found = [];
    let hasEnded = false;

    // A further page would be out of sight, so the list scrolls on by its own height.
    let nextTop = 0;
    try {
        // A newer search removes the panel, and that ends this one.
        for (let room = PAGE_KEYS; panel.isConnected;) {
            const keys = found.splice(0, room);
            list.append(...await keyItems(search, keys));
            room -= keys.length;
            if (nextTop > 0 && panel.isConnected) {
                element("keys").scrollTop = nextTop;
            }
            if (found.length > 0) {
                progress.hidden = true;
                yield;
                progress.hidden = false;
                room = PAGE_KEYS;
                nextTop = element("keys").scrollTop + element("keys").clientHeight - LIST_OVERLAP_PIXELS;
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
    const where = isShard ? ` in ${reachesAllShards() ? "all shards" : "this shard"}` : "";
    panel.append(note(true, list.childElementCount === 0 ? noKeysText(text, isPrefix) : `${count(list.childElementCount, "key")}${where}.`, "soft"));
}

// KEYS is in the ACL category @dangerous, so many users have only SCAN. Over shards KEYS is a snapshot, which steady writes to these keys can prevent.
const prefersScan = isPrefix => may.scan && (!isPrefix || !may.list || reachesAllShards());

function noKeysText(text, isPrefix) {
    if (text === "") {
        return "There are no keys.";
    }
    return isPrefix ? "No key has this prefix." : "No key matches this pattern.";
}

// Both generators yield batches of keys, and return the last one.
async function* listKeys(database, pattern) {
    for (let pivot = []; ;) {
        const [reply] = await runIn(database, ["KEYS", pattern, ...pivot, "LIMIT", `${PAGE_KEYS + 1}`]);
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

async function keyItems(search, keys) {
    if (keys.length === 0) {
        return [];
    }
    const facts = decode(await runIn(search.database, ...keys.flatMap(key => [["TYPE", key], ["PTTL", key]])));
    return keys.map((key, i) => keyItem(search, key, facts[2 * i], facts[2 * i + 1]));
}

function keyItem(search, key, type, left) {
    const name = make("span", nameOf(key), { className: "mono" });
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

element("find").addEventListener("submit", event => {
    event.preventDefault();
    shownList = null;
    go({ find: element("pattern").value });
});
