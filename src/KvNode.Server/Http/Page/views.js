// The views. The address always names the place that the page shows, so a bookmark or the Back button leads there again.

const VIEWS = { cluster: "Cluster", usage: "Usage", keys: "Keys", console: "Console" };

let place = FIRST_PLACE;

// A link opens any view, which then says what the user may not do.
function isOffered(view) {
    const hasCluster = may.info || may.load || may.slow || !element("indexes-section").hidden;
    const hasUsage = may.info || may.slow || may.prefixes || may.hotKeys;
    return view === place.view || { cluster: hasCluster, usage: hasUsage, keys: may.list || may.scan, console: true }[view];
}

function firstView() {
    if (may.info) {
        return "cluster";
    }
    return may.list || may.scan ? "keys" : "console";
}

function go(changes) {
    const next = { ...place, ...changes };
    if (linkTo(next) !== location.hash) {
        history.pushState(null, "", linkTo(next));
    }
    showPlace(next);
}

function openAddress() {
    const next = readLink(location.hash, place);
    showPlace({ ...next, view: next.view || firstView() });
}

function showPlace(next) {
    const isEntered = next.view !== place.view;
    const isFirst = place.view === "";
    place = next;
    document.body.dataset.view = place.view;
    document.title = [place.view === "keys" && place.key !== null && shortName(place.key), VIEWS[place.view], "KvNode"].filter(part => part).join(" · ");
    Object.keys(VIEWS).forEach(view => element(`${view}-view`).hidden = view !== place.view);
    showTabs();
    showSource();
    if (place.view === "keys") {
        updateKeys(isEntered);
    } else if (place.view === "usage") {
        updateUsage(isEntered);
    } else if (place.view === "console" && isEntered) {
        element("command").focus();
    } else if (place.view === "cluster" && isEntered && !isFirst) {
        showLoad();
        look();
    }
}

function showTabs() {
    for (const view of Object.keys(VIEWS)) {
        Object.assign(element(`${view}-tab`), { href: linkTo({ ...place, view }), hidden: !isOffered(view), ariaCurrent: view === place.view ? "page" : null });
    }
}

addEventListener("hashchange", () => place.view && openAddress());
