// The page looks every two seconds while somebody can see it. Only the views Cluster and Usage need more than INFO.

const LOOK_MS = 2000;
const PATIENCE_MS = 5000;

// The last INFO that this node gave as a member, and when. The page shows it when the node can tell nothing newer.
let lastSeen = null;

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
        } else if (place.view === "usage") {
            updateUsage(false);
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
    update(element("no-load"), problem("the load", timeline));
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
    lookAtAnchorDatabases(info);
    document.body.classList.remove("silent");
    if (!hasInfo) {
        element("state").className = "";
        update(element("state"), "The node answers.");
        return;
    }
    const members = readMembers(info);

    // A node leaves its own list of members some seconds before it learns that the removal is final.
    const hasLeft = !isMember(info, members) && lastSeen?.info.raft_node_id === info.raft_node_id;
    if (info.raft_removed === "1" || hasLeft) {
        showRemoval(lastSeen ?? { info, members });
    } else {
        lastSeen = isMember(info, members) ? { info, members, time: new Date() } : null;
        showState(info, members);
        showMembers(info, members);
    }
    showFacts(info, members);
    showEvents(info, members);
}

function showRemoval({ info, members }) {
    element("state").className = "warn";
    update(element("state"), "This node was removed from the cluster, which goes on without it.", ...otherPages(info, members, " Open the page of "));
    showOldMembers(info, members, "a removed node hears nothing more from the cluster.", "removed");
}

function showSilence(reason) {
    const { info, members = [], time } = lastSeen ?? {};
    document.body.classList.add("silent");
    element("state").className = "bad";
    update(element("state"), `The node does not answer: ${reason}.`, ...otherPages(info, members, " Open the page of "));
    if (lastSeen) {
        showOldMembers(info, members, `it is from ${time.toLocaleString("sv")}, and so are the figures around it.`, "does not answer");
    }
}

async function watch() {
    if (!document.hidden && !element("question").open) {
        await look();
    }
    setTimeout(watch, LOOK_MS);
}

watch();
