// The page looks every two seconds while somebody can see it. Only the cluster's view needs more than INFO.

const LOOK_MS = 2000;
const PATIENCE_MS = 5000;

async function look() {
    // The request to a frozen node does not fail. It only waits.
    const patience = setTimeout(showSilence, PATIENCE_MS, `no reply for ${span(PATIENCE_MS)}`);
    try {
        await lookAtRights();

        // The first look opens the address, because the rights choose the view and the shards choose the way to the keys.
        if (place.view === "") {
            openAddress();
        } else if (place.view === "keys") {
            updateKeys(false);
        }
        await lookAtNode(place.view === "cluster");
    } catch (failure) {
        showSilence(failure.message);
    } finally {
        clearTimeout(patience);
    }
}

async function lookAtNode(isClusterView) {
    const now = Date.now();
    const [text, slow, timeline] = await runSome(
        may.info && ["INFO", "default", "events"],
        may.slow && isClusterView && ["SLOWLOG", "GET", "64"],
        may.load && isClusterView && ["LATENCY", "TIMELINE", `${secondsLacking()}`]);
    const hasInfo = text !== undefined && !isDenied(text);
    const info = hasInfo ? readInfo(orThrow(text)) : {};
    showInfo(info, hasInfo);
    lookAtIndexes(info);
    showTabs();
    if (!isClusterView) {
        return;
    }
    showLackingRights();
    lookAtShards(info.shard_id);
    element("slow-section").hidden = slow === undefined;
    showSlow(info, slow ?? []);
    element("load-section").hidden = timeline === undefined;
    element("charts").hidden = timeline instanceof Error;
    element("no-load").replaceChildren(problem("the load", timeline));
    if (Array.isArray(timeline)) {
        addSeconds(timeline);
        askedAt = now;
        showLoad();
    }
}

// Runs the commands that are not false. The others have no reply.
async function runSome(...commands) {
    const replies = commands.some(command => command) ? await run(...commands.filter(command => command)) : [];
    return commands.map(command => command ? replies.shift() : undefined);
}

function showInfo(info, hasInfo) {
    ["members", "node", "events"].forEach(name => element(`${name}-section`).hidden = !hasInfo);
    showShardNotes(info);
    showFeeds(info);
    noteDatabases(info);
    if (!hasInfo) {
        element("state").className = "";
        element("state").textContent = "The node answers.";
        return;
    }
    const members = readMembers(info);
    showState(info, members);
    showMembers(info, members);
    showFacts(info, members);
    showEvents(info, members);
}

function showSilence(reason) {
    element("state").className = "bad";
    element("state").textContent = `The node does not answer: ${reason}`;
}

async function watch() {
    if (!document.hidden && !element("question").open) {
        await look();
    }
    setTimeout(watch, LOOK_MS);
}

watch();
