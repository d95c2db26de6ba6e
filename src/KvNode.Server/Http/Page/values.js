// The value of one key, page by page.

const PAGE_ITEMS = 50;
const TEXT_BYTES = 16384;

// Each type has the command for its size, and a generator for showPages. That gets a panel, a function that runs a command on the key, and the size.
const types = {
    string: { size: ["STRLEN"], unit: "byte", pages: stringPages },
    list: { size: ["LLEN"], unit: "element", pages: tablePages(readList, "numbered") },
    set: { size: ["SCARD"], unit: "member", pages: tablePages(scanned("SSCAN", members => members.map(member => [member]))) },
    hash: { size: ["HLEN"], unit: "field", pages: tablePages(scanned("HSCAN", pairs)) },
    zset: { size: ["ZCARD"], unit: "member", pages: tablePages(readSortedSet) },
    stream: { size: ["XLEN"], unit: "entry", many: "entries", pages: tablePages(readStream) },
    "ReJSON-RL": { name: "JSON", size: ["JSON.DEBUG", "MEMORY"], unit: "byte", pages: jsonPages },
    "MBbloom--": { name: "Bloom filter", size: ["BF.CARD"], unit: "item", pages: tablePages(async read => ({ rows: pairs(await read("BF.INFO")).map(factRow), next: null })) },
    "TSDB-TYPE": { name: "time series", size: ["TS.INFO"], sizeOf: facts => facts[1], unit: "sample", pages: seriesPages },
};

const typeName = name => types[name]?.name ?? name;

async function showValue(database, key) {
    if (key === null) {
        element("value").replaceChildren(note(may.list || may.scan, "Choose a key to see its value.", "soft"));
        return;
    }
    const panel = newPanel(element("value"), make("h3", shorten(nameOf(key), 1000)));
    await showPages(panel, "this value", valuePages(panel, database, key));

    // In a narrow window the value is below the list.
    const { top } = panel.getBoundingClientRect();
    if (top > innerHeight / 2 || top < 0) {
        panel.scrollIntoView({ block: "start" });
    }
}

async function* valuePages(panel, database, key) {
    const [facts, mayDelete] = await Promise.all([runIn(database, ["TYPE", key], ["PTTL", key]), mayRun("DEL", key)]);
    const [name, left] = decode(facts);
    if (orThrow(name) === "none") {
        panel.append(make("p", "There is no such key."));
        return;
    }
    panel.prepend(mayDelete ? deleteButton(panel, database, key) : "");
    const type = types[name];
    if (!type) {
        panel.append(make("p", `This page does not show values of type ${name}.`));
        return;
    }

    // A user may have the right to the value without that to its size.
    const [answer] = await runIn(database, [...type.size, key]);
    const size = Array.isArray(answer) ? type.sizeOf(answer) : answer;
    const summary = soft(phrases(typeName(name), size >= 0 && count(size, type.unit, type.many), left > 0 && `expires in ${span(left)}`));
    panel.append(make("p", summary));
    homeOf(database, key).then(home => summary.append(home && `, ${home}`));
    const read = async (command, ...words) => orThrow((await runIn(database, [command, key, ...words.map(String)]))[0]);
    yield* type.pages(panel, read, size);
}

// At most TEXT_BYTES, and no part of a character.
function firstPart(octets) {
    let end = TEXT_BYTES;
    while (end > TEXT_BYTES - 3 && (octets[end] & 0xc0) === 0x80) {
        end--;
    }
    return octets.subarray(0, end);
}

// The block scrolls, so a further part would be out of sight.
function addText(block, text) {
    const seen = block.textContent === "" ? 0 : block.scrollHeight - block.clientHeight / 2;
    block.append(text);
    block.scrollTop = seen;
}

async function* stringPages(panel, read) {
    const block = panel.appendChild(make("pre"));
    for (let from = 0; ;) {
        const octets = await read("GETRANGE", from, from + TEXT_BYTES);
        const part = firstPart(octets);
        addText(block, decode(part));
        if (part.length === octets.length) {
            return;
        }
        from += part.length;
        yield;
    }
}

// readPage gives the rows at a position, and the next position, or null behind the last row.
function tablePages(readPage, className = "") {
    return async function* (panel, read) {
        const body = make("tbody");
        panel.append(make("table", body, { className }));
        for (let position; ;) {
            const { rows, next } = await readPage(read, position);
            body.append(...rows.map(cells => make("tr", cells.map(cell => make("td", [cell].flat().flatMap(cellPart), { className: "mono" })))));
            if (next === null) {
                return;
            }
            position = next;
            yield;
        }
    };
}

// The layout of megabytes would freeze the browser.
function cellPart(part) {
    if (!(part instanceof Uint8Array) || part.length <= TEXT_BYTES) {
        return decode(part);
    }
    const first = firstPart(part);
    const rest = part.subarray(first.length);
    return [decode(first), make("button", `More (${bytes(rest.length)} left)`, {
        className: "more note", onclick: event => event.currentTarget.replaceWith(...[cellPart(rest)].flat()) })];
}

// A range asks for one more row than it shows.
const pageOf = (rows, next) => ({ rows: rows.slice(0, PAGE_ITEMS), next: rows.length > PAGE_ITEMS ? next : null });

async function readList(read, from = 0) {
    const elements = await read("LRANGE", from, from + PAGE_ITEMS);
    return pageOf(elements.map((each, i) => [from + i, each]), from + PAGE_ITEMS);
}

async function readSortedSet(read, from = 0) {
    const members = pairs(await read("ZRANGE", from, from + PAGE_ITEMS, "WITHSCORES"));
    return pageOf(members.map(([member, score]) => [score, member]), from + PAGE_ITEMS);
}

async function readStream(read, from = "-") {
    const entries = await read("XRANGE", from, "+", "COUNT", PAGE_ITEMS + 1);
    const rows = entries.map(([id, fields]) => [id, pairs(fields).flatMap(([name, value]) => [name, ": ", value, "\n"])]);
    return pageOf(rows, decode(entries.at(-1)?.[0]));
}

const factRow = ([name, value]) => [name, value ?? "none"];

function scanned(command, rowsOf) {
    return async (read, cursor = "0") => {
        const [reply, items] = await read(command, cursor, "COUNT", PAGE_ITEMS);
        const next = decode(reply);
        return { rows: rowsOf(items), next: next === "0" ? null : next };
    };
}
