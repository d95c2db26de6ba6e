// The address of a place in the page: "#cluster", "#usage?prefix=user:", "#console?db=3", "#keys?db=3&shard=this&find=user:*&key=user:1".
// A browser never sends this part of an address, and opening it only reads.

// The other bytes of a key or a search are percent-encoded.
const PLAIN_IN_LINK = /[\w:./@*-]/;

// Anybody can write a link. The database becomes the first word of a request's path, where any text but a number would be a command.
// The key is last, so a person can paste one as it is. Without a view, as in "#key=user:1", a link means the keys.
const LINK = /^#(?:(cluster|usage|keys|console)(?:\?|$))?(?:db=(\d+)(?:&|$))?(shard=this(?:&|$))?(?:prefix=([^&]*)$)?(?:find=([^&]*)(?:&|$))?(?:key=(.*))?$/;

const toLinkText = word => Array.from(toBytes(word), octet => PLAIN_IN_LINK.test(String.fromCharCode(octet)) ? String.fromCharCode(octet) : `%${hex(octet)}`).join("");

// The database is a number as text, or "" for the node's default one. The key is bytes, or null. The prefix of the view Usage is bytes.
const FIRST_PLACE = { view: "", database: "", isOwnShard: false, find: "", key: null, prefix: new Uint8Array() };

function linkTo({ view, database, isOwnShard, find, key, prefix }) {
    const source = [database !== "" && `db=${database}`, isOwnShard && "shard=this"];
    const search = [find !== "" && `find=${toLinkText(find)}`, key !== null && `key=${toLinkText(key)}`];
    const usage = [...source, prefix.length > 0 && `prefix=${toLinkText(prefix)}`];
    const fields = { cluster: [], usage, console: source, keys: [...source, ...search] }[view].filter(field => field);
    return fields.length === 0 ? `#${view}` : `#${view}?${fields.join("&")}`;
}

// A link has only the fields of its view. The others stay as they are, so a person finds the keys as they left them.
function readLink(link, present) {
    const [whole, name, database = "", shard, prefix = "", find = "", key] = LINK.exec(link) ?? [];
    const view = name ?? (whole?.length > 1 ? "keys" : "");
    const source = { view, database, isOwnShard: shard !== undefined };
    const keptKey = database === present.database ? present.key : null;
    switch (view) {
        case "keys":
            return { ...present, ...source, find: new TextDecoder("utf-8", { ignoreBOM: true }).decode(fromPercents(find)), key: key === undefined ? null : fromPercents(key) };
        case "console":
            return { ...present, ...source, key: keptKey };
        case "usage":
            return { ...present, ...source, key: keptKey, prefix: fromPercents(prefix) };
        default:
            return { ...present, view };
    }
}
