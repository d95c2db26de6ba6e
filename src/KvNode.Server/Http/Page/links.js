// The link of a key: "#key=user:1", or "#db=3&key=%ff" with a database. A browser never sends this part of an address, and opening it only reads.

// The other bytes of a key are percent-encoded.
const PLAIN_IN_LINK = /[\w:./@-]/;

function linkTo(database, key) {
    const name = Array.from(key, octet => PLAIN_IN_LINK.test(String.fromCharCode(octet)) ? String.fromCharCode(octet) : `%${hex(octet)}`).join("");
    return database === "" ? `#key=${name}` : `#db=${database}&key=${name}`;
}

// Anybody can write a link. The database becomes the first word of a request's path, where any text but a number would be a command.
function readLink() {
    const [, database = "", name] = /^#(?:db=(\d+)&)?key=(.*)$/.exec(location.hash) ?? [];
    return name === undefined ? null : { database, key: fromPercents(name) };
}

async function openLink() {
    const link = readLink();
    element("keys").querySelectorAll("a").forEach(markIfOpen);
    if (link === null) {
        element("value").replaceChildren(make("p", soft("Choose a key to see its value.")));
        return;
    }
    chooseDatabase(link.database);
    await showValue(link.database, link.key);
}

const markIfOpen = anchor => anchor.setAttribute("aria-current", anchor.hash === location.hash);

// The browser would ignore a click on the open key, which must load its value again.
function followLink(event) {
    if (event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) {
        return;
    }
    event.preventDefault();
    if (event.currentTarget.hash !== location.hash) {
        history.pushState(null, "", event.currentTarget.hash);
    }
    openLink();
}

function closeLink() {
    history.replaceState(null, "", "#");
    openLink();
}

addEventListener("hashchange", openLink);
