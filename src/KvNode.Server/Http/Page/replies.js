// A reply in the console, in the form that redis-cli prints.

// These commands answer with lines for people, so their replies get no quotes.
const REPORTS = /^(INFO|LOLWUT|CLIENT (LIST|INFO)|CLUSTER (NODES|INFO)|LATENCY (DOCTOR|GRAPH)|MEMORY (DOCTOR|MALLOC-STATS))( |$)/;

// The layout of megabytes would freeze the browser, so a long reply has pages.
async function* replyPages(panel, command, reply) {
    const block = panel.appendChild(make("pre", "", { className: reply instanceof Error ? "bad" : "" }));
    const isReport = reply instanceof Uint8Array && REPORTS.test(command);
    if (reply instanceof Uint8Array && reply.length > TEXT_BYTES) {
        panel.append(downloadButton("reply", () => [reply]));
    }
    let text = "";
    for (const piece of isReport ? Array.from(partsOf(reply), decode) : replyPieces(reply, "")) {
        if (text.length >= TEXT_BYTES) {
            block.append(text);
            text = "";
            yield;
        }
        text += piece;
    }
    block.append(text);
}

function* partsOf(octets) {
    while (octets.length > 0) {
        const part = firstPart(octets);
        yield part;
        octets = octets.subarray(part.length);
    }
}

// The margin stands before each line but the first.
function* replyPieces(reply, margin) {
    if (reply instanceof Uint8Array) {
        yield '"';
        for (const part of partsOf(reply)) {
            yield escapeWord(part);
        }
        yield '"';
    } else if (Array.isArray(reply) && reply.length > 0) {
        const width = `${reply.length}) `.length;
        for (const [i, item] of reply.entries()) {
            yield (i === 0 ? "" : `\n${margin}`) + `${i + 1}) `.padStart(width);
            yield* replyPieces(item, margin + " ".repeat(width));
        }
    } else {
        yield shortReply(reply);
    }
}

function shortReply(reply) {
    if (reply === null) {
        return "(nil)";
    }
    if (Array.isArray(reply)) {
        return "(empty array)";
    }
    if (reply instanceof Error) {
        return `(error) ${reply.message}`;
    }
    return typeof reply === "string" ? reply : `(integer) ${reply}`;
}
