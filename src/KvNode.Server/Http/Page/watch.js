// The page looks every two seconds while somebody can see it.

const LOOK_MS = 2000;
const PATIENCE_MS = 5000;

async function look() {
    // The request to a frozen node does not fail. It only waits.
    const patience = setTimeout(showSilence, PATIENCE_MS, `no reply for ${span(PATIENCE_MS)}`);
    try {
        const now = Date.now();
        const [text, slow, timeline] = await run(["INFO", "default", "events"], ["SLOWLOG", "GET", "64"], ["LATENCY", "TIMELINE", `${secondsLacking()}`]);
        const info = isDenied(text) ? {} : readInfo(orThrow(text));
        showInfo(info, problem("the members, the events, the feeds and this node's figures", text));
        lookAtShards(info.shard_id);
        lookAtIndexes(info);
        showSlow(info, slow);
        element("charts").hidden = timeline instanceof Error;
        element("no-load").replaceChildren(problem("the load", timeline));
        addSeconds(timeline instanceof Error ? [] : timeline);
        askedAt = now;
        showLoad();
    } catch (failure) {
        showSilence(failure.message);
    } finally {
        clearTimeout(patience);
    }
}

function showInfo(info, denial) {
    element("no-info").replaceChildren(denial);
    element("members-section").hidden = Boolean(denial);
    element("node-section").hidden = Boolean(denial);
    element("events-section").hidden = Boolean(denial);
    showShardNotes(info);
    showFeeds(info);
    showDatabases(info);
    if (denial) {
        element("state").className = "";
        element("state").textContent = "The node answers.";
        return;
    }
    const members = readMembers(info);
    showState(info, members);
    showMembers(info, members);
    showFacts(info, members);
    showEvents(info);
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

// The sections above the keys grow with the first look, and would push a linked key out of sight.
showKeys();
const opening = openLink();
Promise.all([opening, watch()]).then(() => readLink() && element("value").scrollIntoView({ block: "start" }));
