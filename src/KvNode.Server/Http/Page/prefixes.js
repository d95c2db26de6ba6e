// The largest prefixes, level by level. A measurement may keep the node busy for a second, so it is made on request, and not at each look.

const PAGE_PREFIXES = 15;

// All that the node lists. The shares are those of their sum.
const PREFIXES_MAX = 1001;

// The measurement that the view shows, as a text to compare.
let shownPrefixes = null;

function updatePrefixes(mayBeOld) {
    const wanted = `${place.database} ${reachesAllShards()} ${may.prefixes} ${toLinkText(place.prefix)}`;
    if (wanted === shownPrefixes && !mayBeOld) {
        return;
    }
    shownPrefixes = wanted;
    element("measure").hidden = !may.prefixes;
    update(element("prefix-path"), may.prefixes && place.prefix.length > 0 ? prefixPath(place) : "");
    const panel = newPanel(element("prefixes"), may.prefixes ? "" : lackNote("the prefixes", "prefixes"));
    if (may.prefixes) {
        showPages(panel, "the prefixes", prefixPages(panel, place), "More prefixes");
    }
}

// The way back: a link for each shorter prefix that ends with a colon.
function prefixPath(at) {
    const colon = ":".charCodeAt(0);
    const ends = [0, ...at.prefix.keys().filter(i => at.prefix[i] === colon || i === at.prefix.length - 1).map(i => i + 1)];
    const steps = ends.map((end, i) => {
        const name = i === 0 ? "All keys" : make("span", shortName(at.prefix.subarray(ends[i - 1], end)), { className: "mono" });
        return end === at.prefix.length ? name : make("a", name, { href: linkTo({ ...at, prefix: at.prefix.subarray(0, end) }) });
    });

    // A search is a text, so it cannot name other bytes.
    const text = utf8Of(at.prefix);
    const toKeys = text && (may.list || may.scan) ? make("a", "List these keys", { href: linkTo({ ...at, view: "keys", find: searchFor(text), key: null }) }) : "";
    return make("p", [make("span", steps.flatMap(step => [soft(" › "), step]).slice(1)), toKeys], { className: "path" });
}

async function* prefixPages(panel, at) {
    const waiting = panel.appendChild(note(true, "Measuring …", "soft"));
    const [reply] = await runAt(at, ["MEMORY", "PREFIXES", at.prefix, "COUNT", `${PREFIXES_MAX}`]).finally(() => waiting.remove());
    const groups = orThrow(reply).map(fieldsOf);
    if (groups.length === 0) {
        panel.append(make("p", noKeysText(decode(at.prefix), true), { className: "soft" }));
        return;
    }
    const [keys, size] = ["keys", "bytes"].map(name => groups.reduce((sum, group) => sum + group[name], 0));
    const whole = `${count(keys, "key")} with ${bytes(size)}${inShards(at)}`;
    const summary = groups.every(group => group.exact) ? `${whole}.` : `About ${whole}. A figure with ≈ is an estimate.`;
    const rows = groups.map(group => prefixRow(at, group, size));
    const table = figuresTable(["Prefix", "Keys", "Size"], rows.splice(0, PAGE_PREFIXES), "ranking");
    panel.append(note(true, summary, "soft"), table);
    while (rows.length > 0) {
        yield;
        table.tBodies[0].append(...rows.splice(0, PAGE_PREFIXES));
    }
}

// The group with the very prefix that was asked for has the keys that are in no other group.
function prefixRow(at, { prefix, keys, bytes: size, exact: isExact }, whole) {
    const isRest = prefix.length === at.prefix.length;
    const name = isRest ? soft("the remaining keys") : make("a", shortName(prefix), { className: "mono", href: linkTo({ ...at, prefix }) });
    const sign = isExact ? "" : "≈\u00a0";
    return make("tr", [rankedName(name, size / whole, isRest ? "queue" : "first"), cell(sign + exact(keys), "number"), cell(sign + bytes(size), "number")]);
}

element("measure").addEventListener("click", () => updatePrefixes(true));
