// The value of one key, page by page.

const TEXT_BYTES = 16384;

// Each type has the command for its size, and a generator for showPages. That gets a panel, a function that runs a command on the key, the size, and a name for a file.
const types = {
    string: { size: ["STRLEN"], unit: "byte", pages: stringPages },
    list: { size: ["LLEN"], unit: "element", pages: tablePages(readList, "numbered") },
    set: { size: ["SCARD"], unit: "member", pages: tablePages(readSet) },
    hash: { size: ["HLEN"], unit: "field", pages: tablePages(readHash) },
    zset: { size: ["ZCARD"], unit: "member", pages: tablePages(readSortedSet) },
    stream: { size: ["XLEN"], unit: "entry", many: "entries", pages: tablePages(readStream) },
    "ReJSON-RL": { name: "JSON", size: ["JSON.DEBUG", "MEMORY"], unit: "byte", pages: jsonPages },
    "MBbloom--": { name: "Bloom filter", size: ["BF.CARD"], unit: "item", pages: tablePages(readBloomFacts) },
    "TSDB-TYPE": { name: "time series", size: ["TS.INFO"], sizeOf: facts => facts[1], unit: "sample", pages: seriesPages },
};

const typeName = name => types[name]?.name ?? name;

async function showValue(database, key) {
    if (key === null) {
        element("value").replaceChildren(note(may.list || may.scan, "Choose a key to see its value.", "soft"));
        return;
    }
    const panel = newPanel(element("value"), make("h3", shortName(key, 1000)));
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
    yield* type.pages(panel, read, size, shortName(key));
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

async function* stringPages(panel, read, size, fileName) {
    // A user who may not learn the size gets the button for every string.
    panel.append(size <= TEXT_BYTES ? "" : downloadButton(fileName, () => wholeString(read)));
    const block = panel.appendChild(make("pre"));
    for (let from = 0; ;) {
        const octets = yield* persist(() => read("GETRANGE", from, from + TEXT_BYTES));
        const part = firstPart(octets);
        addText(block, decode(part));
        if (part.length === octets.length) {
            return;
        }
        from += part.length;
        yield;
    }
}
