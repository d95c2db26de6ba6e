// The search indexes. These commands are reads: they wait for a leader, so the rest of the page does not wait for them.

const PAGE_INDEXES = 20;
const NAMES_SHOWN = 8;
const INDEXES_REST_MS = 10_000;

let indexesShown = PAGE_INDEXES;
let indexesDueAt = 0;
let isAskingIndexes = false;

async function lookAtIndexes(info) {
    // Among shards, only the anchor shard can have indexes.
    if (!may.indexes || (info.shard_id && !info.anchor_shard)) {
        showIndexes([], "");
        return;
    }
    if (isAskingIndexes || performance.now() < indexesDueAt) {
        return;
    }
    isAskingIndexes = true;
    indexesDueAt = performance.now() + INDEXES_REST_MS;
    try {
        const headers = isShard ? ALL_SHARDS : {};
        const all = orThrow((await runNamed([["FT._LIST"]], headers))[0]);
        const names = all.slice(0, indexesShown);
        const replies = names.length === 0 ? [] : decode(await runNamed(names.map(name => ["FT.INFO", name]), headers));
        const indexes = replies.map(reply => reply instanceof Error ? reply : fieldsOf(reply));
        if (indexes.some(index => index.indexing)) {
            indexesDueAt = 0;
        }

        // INFO counts only the keys of this node's shard.
        const keys = info.db0 && info.anchor_shard === info.shard_id && Number(readFields(info.db0).keys);
        showIndexes(names.map((name, i) => indexRow(name, indexes[i], keys)), all.length > names.length ? oneTimeButton("More indexes", showMoreIndexes) : "");
    } catch (failure) {
        showIndexes([], problem("the indexes", failure));
    } finally {
        isAskingIndexes = false;
    }
}

function showMoreIndexes() {
    indexesShown += PAGE_INDEXES;
    indexesDueAt = 0;
    look();
}

function showIndexes(lines, footer) {
    element("indexes-section").hidden = lines.length === 0 && !footer;
    element("indexes").parentElement.hidden = lines.length === 0;
    update(element("indexes"), ...lines);
    update(element("indexes-footer"), footer);
}

function indexRow(name, index, keys) {
    const title = make("td", shortName(name), { className: "mono" });
    const identity = nameOf(name);
    if (index instanceof Error) {
        return make("tr", [title, make("td", problem("this index", index), { colSpan: 4 })], { identity });
    }
    const { key_type: type, prefixes, filter } = fieldsOf(index.index_definition);
    const fields = index.attributes.map(fieldsOf).map(field => [code(field.attribute), soft(`\u00a0${field.type.toLowerCase()}`)]);
    return make("tr", [
        title,
        make("td", index.indexing ? "building" : "ready", { className: index.indexing ? "warn" : "" }),
        make("td", [documentsOf(index, keys), failuresOf(index)]),
        make("td", [soft(type === "JSON" ? "JSON at " : "hashes at "), ...firstFew(prefixes.map(keysAt)), filter ? make("div", [soft("if "), code(filter)]) : ""]),
        make("td", firstFew(fields))], { identity });
}

function firstFew(names) {
    const shown = names.slice(0, NAMES_SHOWN).flatMap(name => [", ", name]).slice(1).flat();
    return names.length > NAMES_SHOWN ? [...shown, soft(` and ${names.length - NAMES_SHOWN} more`)] : shown;
}

// The node does not count the keys of a prefix, so those of the database are the only bound of a backfill.
function documentsOf(index, keys) {
    const documents = count(index.num_docs, "document");
    if (!index.indexing || !keys) {
        return documents;
    }
    const most = Math.max(keys, index.num_docs);
    return make("div", [bar([["", index.num_docs / most]]), `${documents} of at most ${most.toLocaleString("en")}`], { className: "gauge second" });
}

function failuresOf(index) {
    const { "indexing failures": failures, "last indexing error key": key, "last indexing error": reason } = fieldsOf(index["Index Errors"]);
    return failures === 0 ? "" : make("div", [`${count(failures, "key")} left out. Last: `, code(key), ` (${shorten(reason, 200)})`], { className: "warn" });
}
