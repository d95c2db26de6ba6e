// The list of keys.

const PAGE_KEYS = 20;

const escapePattern = text => text.replace(/[\\*?[\]]/g, "\\$&");

// The choice appears when a database other than 0 has keys. An option stays, because somebody may have chosen it.
function showDatabases(info) {
    const choice = element("database");
    const known = Array.from(choice.options, option => option.value).slice(1);
    const numbers = new Set([...known, ...Object.keys(info).filter(name => /^db\d+$/.test(name)).map(name => name.slice(2))]);
    if (numbers.size > known.length) {
        const chosen = choice.value;
        choice.replaceChildren(choice.options[0], ...[...numbers].sort((first, second) => first - second).map(number => new Option(`Database ${number}`, number)));
        choice.value = chosen;
        choice.hidden = numbers.size === 1 && numbers.has("0");
    }
}

function showKeys() {
    const panel = newPanel(element("keys"));
    showPages(panel, "the keys", keyPages(panel, element("database").value, element("prefix").value), "More keys");
}

async function* keyPages(panel, database, prefix) {
    const list = panel.appendChild(make("ul"));
    for await (const [keys, hasMore] of findKeys(database, `${escapePattern(prefix)}*`)) {
        if (keys.length > 0) {
            const facts = decode(await runIn(database, ...keys.flatMap(key => [["TYPE", key], ["PTTL", key]])));
            list.append(...keys.map((key, i) => keyItem(database, key, facts[2 * i], facts[2 * i + 1])));
        }
        if (!hasMore) {
            break;
        }
        yield;
    }
    panel.append(note(list.childElementCount === 0, prefix ? "No key begins so." : "There are no keys.", "soft"));
}

// KEYS is in the ACL category @dangerous, so many users have only SCAN.
async function* findKeys(database, pattern) {
    for (let pivot = []; ;) {
        const [reply] = await runIn(database, ["KEYS", pattern, ...pivot, "LIMIT", `${PAGE_KEYS + 1}`]);
        if (reply instanceof Error && pivot.length === 0 && (isDenied(reply) || reply.message.startsWith("ERR unknown command"))) {
            return yield* scanKeys(database, pattern);
        }
        const keys = orThrow(reply).slice(0, PAGE_KEYS);
        yield [keys, reply.length > PAGE_KEYS];
        pivot = ["PIVOT", keys.at(-1)];
    }
}

async function* scanKeys(database, pattern) {
    for (let cursor = "0"; ;) {
        const [reply] = await runIn(database, ["SCAN", cursor, "MATCH", pattern, "COUNT", `${PAGE_KEYS}`]);
        const [next, keys] = orThrow(reply);
        cursor = decode(next);
        yield [keys, cursor !== "0"];
    }
}

function keyItem(database, key, type, left) {
    const facts = phrases(isDenied(type) && "no access", typeof type === "string" && typeName(type), left > 0 && `${span(left)} left`);
    return make("li", make("button", [make("span", nameOf(key), { className: "mono" }), soft(facts)], { onclick: event => {
        element("keys").querySelector("[aria-current]")?.removeAttribute("aria-current");
        event.currentTarget.setAttribute("aria-current", "true");
        showValue(database, key);
    } }));
}

element("database").addEventListener("change", () => {
    element("value").replaceChildren();
    showKeys();
});
element("find").addEventListener("submit", event => {
    event.preventDefault();
    showKeys();
});
