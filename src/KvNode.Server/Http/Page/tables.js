// The items of a collection, as a table with pages.

const PAGE_ITEMS = 50;

// A page ends early when its items have so many bytes.
const PAGE_BYTES = 8 * 1024 * 1024;

// The length at which one reply is aimed.
const BATCH_BYTES = 1024 * 1024;

// The most parts of one cell before its button, such as the fields of a stream's entry.
const CELL_PARTS = 800;

const bytesIn = row => row.flat().reduce((sum, part) => sum + (part.length ?? 0), 0);

// readRows gives about `size` rows at a position, and the next position, or null after the last row. A row is a list of cells.
function tablePages(readRows, className = "") {
    return async function* (panel, read) {
        const body = make("tbody");
        panel.append(make("table", body, { className }));
        const nextBatch = batchesOf(readRows, read);
        let [items, length] = [0, 0];
        for (let hasEnded = false; !hasEnded && panel.isConnected;) {
            const { rows, next } = yield* persist(nextBatch);
            hasEnded = next === null;
            for (const row of rows) {
                if (items === PAGE_ITEMS || length >= PAGE_BYTES) {
                    yield;
                    [items, length] = [0, 0];
                }
                body.append(make("tr", row.map(parts => cell(cellContent([parts].flat()), "mono"))));
                items++;
                length += bytesIn(row);
            }
        }
    };
}

// No command tells the length of an item, or reads a part of one, and fifty items may be gigabytes. So the first request is for one item,
// and each further one for at most three times as many as the last, as far as items like the last ones fit into a short reply.
function batchesOf(readRows, read) {
    let position;
    let size = 1;
    return async function nextBatch() {
        try {
            const batch = await readRows(read, size, position);
            const longest = batch.rows.reduce((most, row) => Math.max(most, bytesIn(row)), 1);
            position = batch.next;
            size = Math.min(3 * size, PAGE_ITEMS, Math.ceil(BATCH_BYTES / longest));
            return batch;
        } catch (failure) {
            if (!failure.mayBeTooLong || size === 1) {
                throw failure;
            }
            size = 1;
            return nextBatch();
        }
    };
}

// The layout of megabytes would freeze the browser, so the rest of a long cell waits behind a button.
function cellContent(parts) {
    const shown = parts.slice(0, CELL_PARTS).map(part => part instanceof Uint8Array && part.length > TEXT_BYTES ? longText(part) : decode(part));
    return parts.length > CELL_PARTS ? [...shown, restButton("More fields", () => cellContent(parts.slice(CELL_PARTS)))] : shown;
}

function longText(octets) {
    const save = downloadButton("item", () => [octets]);
    function from(rest) {
        const first = firstPart(rest);
        if (first.length === rest.length) {
            save.remove();
            return [decode(first)];
        }
        return [decode(first), restButton(`More (${bytes(rest.length - first.length)} left)`, () => from(rest.subarray(first.length)))];
    }
    return make("div", [...from(octets), save]);
}

const restButton = (label, rest) => make("button", label, { className: "more note", onclick: event => event.currentTarget.replaceWith(...rest()) });

// A field or a member. One that is too long to be compared by eye is shown as a value.
const itemName = octets => octets.length > TEXT_BYTES ? octets : nameOf(octets);

// A range that has fewer rows than it may have is the last one.
const rangeOf = (rows, size, next) => ({ rows, next: rows.length < size ? null : next });

async function readList(read, size, from = 0) {
    const elements = await read("LRANGE", from, from + size - 1);
    return rangeOf(elements.map((each, i) => [from + i, each]), size, from + size);
}

async function readSortedSet(read, size, from = 0) {
    const members = pairs(await read("ZRANGE", from, from + size - 1, "WITHSCORES"));
    return rangeOf(members.map(([member, score]) => [score, itemName(member)]), size, from + size);
}

// The node refuses a range that begins after the greatest id.
const LAST_STREAM_ID = "18446744073709551615-18446744073709551615";

async function readStream(read, size, from = "-") {
    const entries = await read("XRANGE", from, "+", "COUNT", size);
    const rows = entries.map(([id, fields]) => [id, pairs(fields).flatMap(([name, value]) => [itemName(name), ": ", value, "\n"])]);
    const last = decode(entries.at(-1)?.[0]);
    return rangeOf(rows, size, last === LAST_STREAM_ID ? null : `(${last}`);
}

function scanned(command, rowsOf) {
    return async (read, size, cursor = "0") => {
        const [reply, items] = await read(command, cursor, "COUNT", size);
        const next = decode(reply);
        return { rows: rowsOf(items), next: next === "0" ? null : next };
    };
}

const readSet = scanned("SSCAN", members => members.map(member => [itemName(member)]));
const readHash = scanned("HSCAN", items => pairs(items).map(([field, value]) => [itemName(field), value]));
const readBloomFacts = async read => ({ rows: pairs(await read("BF.INFO")).map(([name, value]) => [name, value ?? "none"]), next: null });
