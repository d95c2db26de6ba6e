// The console. Each line is one request with the user's own rights. Only a typed line runs: no link can fill the console.

const ENTRIES_MAX = 100;
const INPUT_ROWS_MAX = 8;

const SUBSCRIBING = new Set(["SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "MONITOR"]);

// A blocked pop would take its element later, maybe when nobody looks at the page. Each has a twin that answers at once.
const BLOCKING = new Set(["BLPOP", "BRPOP", "BRPOPLPUSH", "BLMOVE", "BLMPOP", "BZPOPMIN", "BZPOPMAX", "BZMPOP"]);

const OF_ONE_SHARD = /works only at a data port.*/;

// The lines stay in memory only, because one may have a password. The last one is the line that is being typed.
const typedLines = [""];
let recalled = 0;

// Commands run one after the other, in the order in which they were typed.
let lastCommand = Promise.resolve();

// The database and the shard of the last line. A line that waits keeps its target when the person chooses another one in the page.
// Lines that follow each other share one target, so that a SELECT holds for the lines that wait behind it.
let lastTarget = null;

const isChosen = target => target?.database === place.database && target.isOwnShard === place.isOwnShard;

// Returns why the console does not send a command, or "". The words are texts in upper case.
function objectionTo([name, ...words]) {
    // The name goes into the request's path as it is, where a number is a database and a slash begins an argument.
    if (!/^[\w.:-]+$/.test(name) || /^\d+$/.test(name)) {
        return `ERR unknown command '${shorten(name)}'`;
    }
    if (name === "HELP") {
        return "Type a command as in redis-cli. COMMAND DOCS NAME describes one, and CLEAR empties the console.";
    }
    if (SUBSCRIBING.has(name)) {
        return `${name} never ends, and the console shows one reply. Use redis-cli.`;
    }
    if (BLOCKING.has(name)) {
        return `${name} blocks, and the console does not wait. Use ${name.slice(1)}, or redis-cli.`;
    }
    const isStreamRead = name === "XREAD" || name === "XREADGROUP";
    if ((isStreamRead && hasBlockOption(words)) || (name === "TS.READ" && words.includes("BLOCK", 2))) {
        return `${name} blocks with BLOCK, and the console does not wait. Leave it out, or use redis-cli.`;
    }
    return "";
}

// A group, a consumer or a stream may have the name BLOCK too.
function hasBlockOption(words) {
    for (let i = 0; i < words.length && words[i] !== "STREAMS"; i += words[i] === "GROUP" ? 3 : 1) {
        if (words[i] === "BLOCK") {
            return true;
        }
    }
    return false;
}

// A request names its database, so SELECT only changes the target of later lines. PING shows whether the node admits the user there.
async function select(words, target, signal) {
    if (words.length !== 2 || !/^\d{1,9}$/.test(words[1])) {
        return new Error("ERR SELECT takes the number of a database");
    }
    const database = `${Number(words[1])}`;
    const reply = await postPath(database, ["PING"], { signal, headers: shardsOf(target) });
    if (reply?.isOfSelect) {
        return reply;
    }
    const isShown = target === lastTarget && isChosen(target);
    target.database = database;
    if (isShown) {
        chooseDatabase(database);
    }
    return "OK";
}

async function replyTo(words, upper, target, signal) {
    const objection = objectionTo(upper);
    if (objection) {
        return new Error(objection);
    }
    if (upper[0] === "SELECT") {
        return select(upper, target, signal);
    }

    // All shards together appear as one Redis, which has no CLUSTER.
    const headers = { ...ONCE, ...upper[0] === "CLUSTER" ? {} : shardsOf(target) };
    const reply = await postPath(target.database, [decode(words[0]), ...words.slice(1)], { signal, headers });
    if (reply instanceof Error && OF_ONE_SHARD.test(reply.message)) {
        return new Error(reply.message.replace(OF_ONE_SHARD, 'would cover one shard only. Choose "This shard" above'));
    }
    if (reply?.isForbidden) {
        return new Error(`${reply.message}: it needs a connection of its own, or the settings for HTTP forbid it. Use redis-cli.`);
    }
    return reply;
}

// The lines of one text share `text`. Its refusal, if it has one, keeps the rest of them from running.
async function runLine(line, entry, target, text) {
    entry.firstChild.prepend(`${promptText(target)} `);
    const words = splitWords(line);
    if (words === null || text.refusal) {
        const reason = words === null ? "Invalid argument(s): a quote is not closed, or no space follows it" : `Not run: ${text.refusal}.`;
        return showPages(entry, "the reply", replyPages(entry, "", new Error(reason)));
    }
    const upper = words.map(word => decode(word).toUpperCase());
    const request = new AbortController();
    const waiting = entry.appendChild(make("p", [soft("Waiting … "), make("button", "Stop waiting", { onclick: () => request.abort() })], { className: "waiting" }));
    showLastEntry();
    const reply = await replyTo(words, upper, target, request.signal)
        .catch(failure => noReply(request.signal.aborted ? "you stopped waiting" : failure.message));
    waiting.remove();

    // The rest would run in a wrong database, or outside its transaction.
    if (reply instanceof Error && (upper[0] === "SELECT" || upper[0] === "MULTI")) {
        text.refusal = `the ${upper[0]} before it has failed`;
    }
    return showPages(entry, "the reply", replyPages(entry, upper.slice(0, 2).join(" "), reply));
}

// A long reply is shown from its beginning.
function showLastEntry() {
    element("transcript").scrollTop = element("transcript").lastChild?.offsetTop ?? 0;
}

// A quote that spans lines would turn the inside of a value into commands.
function enterText(lines) {
    if (!isChosen(lastTarget)) {
        lastTarget = { database: place.database, isOwnShard: place.isOwnShard };
    }
    const text = { refusal: lines.some(line => splitWords(line) === null) ? "another line has a wrong quote" : "" };
    lines.forEach(line => enter(line, lastTarget, text));
}

function enter(line, target, text) {
    const transcript = element("transcript");
    if (line.trim().toUpperCase() === "CLEAR") {
        transcript.replaceChildren();
        return;
    }
    const entry = transcript.appendChild(make("div", make("div", shorten(line, 1000), { className: "typed" })));
    if (transcript.childElementCount > ENTRIES_MAX) {
        transcript.firstChild.remove();
    }
    lastCommand = lastCommand.then(() => runLine(line, entry, target, text)).then(endLine, reportError);
}

// The person may have gone to the keys while the command was under way.
function endLine() {
    showLastEntry();
    if (place.view === "keys") {
        updateKeys(true);
    }
}

function remember(line) {
    if (line !== typedLines.at(-2)) {
        typedLines.splice(-1, 1, line, "");
        typedLines.splice(0, typedLines.length - 1 - ENTRIES_MAX);
    }
    recalled = typedLines.length - 1;
}

function fitInput() {
    element("command").rows = Math.min(element("command").value.split("\n").length, INPUT_ROWS_MAX);
}

function showInput(text) {
    element("command").value = text;
    fitInput();
}

// Within a text of several lines, the arrows move the caret.
function recall(event) {
    const { value, selectionStart } = event.currentTarget;
    const step = { ArrowUp: -1, ArrowDown: 1 }[event.key];
    const passed = step < 0 ? value.slice(0, selectionStart) : value.slice(selectionStart);
    if (step === undefined || passed.includes("\n") || typedLines[recalled + step] === undefined) {
        return;
    }
    event.preventDefault();
    if (recalled === typedLines.length - 1) {
        typedLines[recalled] = value;
    }
    recalled += step;
    showInput(typedLines[recalled]);
}

element("command").addEventListener("input", fitInput);

// The input is a text area, because a browser joins the lines that are pasted into a plain one.
element("command").addEventListener("keydown", event => {
    if (event.key === "Enter" && !event.shiftKey && !event.isComposing) {
        event.preventDefault();
        element("console").requestSubmit();
    } else {
        recall(event);
    }
});

element("console").addEventListener("submit", event => {
    event.preventDefault();
    const lines = element("command").value.split("\n").filter(line => line.trim() !== "");
    showInput("");
    if (lines.length > 0) {
        remember(lines.join("\n"));
        enterText(lines);
    }
});
