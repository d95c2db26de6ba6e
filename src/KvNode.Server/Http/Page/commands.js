// Every figure and every action is a command, with the rights of the page's user.
// A word is a text or bytes. A reply has bytes, so that a key that is not UTF-8 can be named again. A refused command's reply is an Error.

const OWN_NAME = "kvnode-page";

// The commands that the node's settings for HTTP forbid.
const forbidden = new Set();

// With this header a node runs a request at the shards that have its keys, and a list has the keys of all shards.
const ALL_SHARDS = { "KvNode-Shards": "all" };

// Every other request names this shard, because a node with a balancer port would reach all of them by default.
const THIS_SHARD = { "KvNode-Shards": "this" };

// Each request that may write has this header, so that it runs at most once. See RequestTickets.cs.
const TICKET = "KvNode-Ticket";
const ONCE = { [TICKET]: "new" };

// A balancer that picks one of 15 nodes at random misses the right one so often for one write in a thousand.
const TICKET_ATTEMPTS_MAX = 100;

const isDenied = reply => reply instanceof Error && (reply.message.startsWith("NOPERM") || reply.isForbidden === true);
const forbiddenError = name => Object.assign(new Error(`${name} is not allowed over HTTP`), { isForbidden: true });
const run = async (...commands) => decode(await runNamed(commands, {}));
const runOne = async (...command) => orThrow((await run(command))[0]);

function orThrow(reply) {
    if (reply instanceof Error) {
        throw reply;
    }
    return reply;
}

// The page's commands have a client name, by which it knows them in SLOWLOG. The connection may be a proxy's, so the name ends with the request.
async function runNamed(commands, headers) {
    if (!may.name) {
        return runAllowed(commands, headers);
    }
    const replies = await runAllowed([["CLIENT", "SETNAME", OWN_NAME], ...commands, ["CLIENT", "SETNAME", ""]], headers);
    return replies.slice(1, -1);
}

// The node runs nothing of a pipeline with a forbidden command, and does not name that command.
async function runAllowed(commands, headers) {
    const allowed = commands.filter(([name]) => !forbidden.has(name));
    try {
        const replies = allowed.length === 0 ? [] : await postPipeline(allowed, headers);
        return commands.map(command => allowed.includes(command) ? replies.shift() : forbiddenError(command[0]));
    } catch (failure) {
        if (!failure.isForbidden) {
            throw failure;
        }
    }
    if (allowed.length === 1) {
        forbidden.add(allowed[0][0]);
    }
    const replies = [];
    for (const command of commands) {
        // Two requests may take two connections, so one of them would keep the name.
        replies.push(...await runAllowed([command[0] === "CLIENT" ? ["CLIENT", "SETNAME", ""] : command], headers));
    }
    return replies;
}

const send = (path, body, options) =>
    fetch(location.origin + location.pathname + path, { method: "POST", body, ...options, headers: { ...THIS_SHARD, ...options.headers } });

const post = (path, body, options) => (options.headers[TICKET] ? sendOnce : send)(path, body, options);

// Only the node that has issued the ticket runs the request, so it is safe to send it until a balancer picks that node.
// A refusal without "accepted" may be the answer to a repeat by the browser, and then it says nothing about the first copy.
async function sendOnce(path, body, options) {
    const grant = await send("permissions", '[["PING"]]', options);
    if (!grant.ok) {
        return grant;
    }
    await grant.text();
    const headers = { ...options.headers, [TICKET]: grant.headers.get(TICKET) ?? "" };
    for (let attempt = 1; ; attempt++) {
        const response = await send(path, body, { ...options, headers });
        const verdict = response.headers.get(TICKET);
        if (response.ok || (verdict === "accepted" && response.status < 500)) {
            return response;
        }
        const failure = await errorOf(response);
        if (verdict !== "foreign" || attempt === TICKET_ATTEMPTS_MAX) {
            throw verdict === "spent" ? new Error("the connection broke before it came") : failure;
        }
    }
}

const noReply = reason => new Error(`No reply: ${reason}. The command may have run.`);

// Runs commands that change something, each at most once. A failure of the request leaves their outcome open.
const write = (database, commands, headers) => runInDatabase(database, commands, { ...headers, ...ONCE }).catch(failure => {
    throw noReply(failure.message);
});

async function errorOf(response) {
    const { error } = await response.json().catch(() => ({}));

    // A node that has no memory for a reply gives no reason.
    const mayBeTooLong = response.status === 503 && error === undefined;
    const message = error ?? `the node answers ${response.status}${mayBeTooLong ? ", perhaps because it has no memory for so long a reply" : ""}`;
    return Object.assign(new Error(message), { isForbidden: response.headers.has("KvNode-Forbidden"), mayBeTooLong });
}

// An integer has 64 bits, and a Number would round one above 2^53.
const keepExact = (_, value, context) => typeof value === "number" && !Number.isSafeInteger(value) ? BigInt(context.source) : value;

async function postJson(route, commands, headers = {}) {
    const body = JSON.stringify(commands.map(words => words.map(toBase64)));
    const response = await post(`${route}?arguments=base64`, body, { headers: { "Content-Type": "application/json", "Upstash-Encoding": "base64", ...headers } });
    if (!response.ok) {
        throw await errorOf(response);
    }
    return JSON.parse(await response.text(), keepExact);
}

async function postPipeline(commands, headers) {
    const replies = await postJson("pipeline", commands, headers);
    return replies.map(reply => "error" in reply ? new Error(reply.error) : fromBase64(reply.result));
}

// Runs commands on keys, at the shards that the person has chosen.
const runIn = (database, ...commands) => runAt({ ...place, database }, ...commands);

// The same for a place that the person may have left by now.
const runAt = (at, ...commands) => runInDatabase(at.database, commands, shardsOf(at));
const writeAt = (at, ...commands) => write(at.database, commands, shardsOf(at));
const shardsOf = at => reachesAllShards(at) ? ALL_SHARDS : {};

// The page's pipelines run in the default database, which is "" here. In another one each command is a request in Webdis's form.
function runInDatabase(database, commands, headers) {
    return database === "" ? runNamed(commands, headers) : Promise.all(commands.map(command => postPath(database, command, { headers })));
}

async function postPath(database, [name, ...words], options) {
    const response = await post("?strict=0", `${[database, name, ...words.map(toPercents)].join("/")}.raw`, options);
    if (!response.ok) {
        return response.status === 403 ? forbiddenError(name) : errorOf(response);
    }

    // The body has one text for each refusal of SELECT, and this header has the cause.
    const reply = readResp(new Uint8Array(await response.arrayBuffer()));
    const cause = response.headers.get("KvNode-Select-Error");
    return cause === null ? reply : Object.assign(new Error(decodeURIComponent(cause)), { isOfSelect: true });
}

function readResp(reply) {
    let at = 0;
    function next() {
        const end = reply.indexOf(13, at);
        const kind = String.fromCharCode(reply[at]);
        const line = decode(reply.subarray(at + 1, end));
        const number = Number(line);
        at = end + 2;
        switch (kind) {
            case "+":
                return line;
            case "-":
                return new Error(line);
            case ":":
                return Number.isSafeInteger(number) ? number : BigInt(line);
            case "*":
                return number < 0 ? null : Array.from({ length: number }, next);
        }
        if (number < 0) {
            return null;
        }
        at += number + 2;
        return reply.subarray(end + 2, at - 2);
    }
    return next();
}

const hex = octet => octet.toString(16).padStart(2, "0");
const toBytes = word => typeof word === "string" ? new TextEncoder().encode(word) : word;
const toBase64 = word => btoa(Array.from(toBytes(word), octet => String.fromCharCode(octet)).join(""));
const toPercents = word => Array.from(toBytes(word), octet => `%${hex(octet)}`).join("");
const fromPercents = text => fromLatin1(text.replace(/%([\da-f]{2})/gi, (_, digits) => String.fromCharCode(parseInt(digits, 16))));

function fromBase64(reply) {
    if (Array.isArray(reply)) {
        return reply.map(fromBase64);
    }
    return typeof reply !== "string" || reply === "OK" ? reply : fromLatin1(atob(reply));
}

function fromLatin1(text) {
    const octets = new Uint8Array(text.length);
    for (let i = 0; i < text.length; i++) {
        octets[i] = text.charCodeAt(i);
    }
    return octets;
}

// Null if the bytes are not UTF-8.
function utf8Of(octets) {
    try {
        return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(octets);
    } catch {
        return null;
    }
}

// Bytes that are not UTF-8 are shown with escapes, and so are invisible control characters.
function decode(reply) {
    if (Array.isArray(reply)) {
        return reply.map(decode);
    }
    if (!(reply instanceof Uint8Array)) {
        return reply;
    }
    return utf8Of(reply)?.replace(/[\0-\x08\v\f\x0e-\x1f]/g, control => `\\x${hex(control.charCodeAt(0))}`)
        ?? Array.from(reply, octet => octet >= 32 && octet < 127 ? String.fromCharCode(octet) : `\\x${hex(octet)}`).join("");
}

const pairs = items => items.flatMap((item, i) => i % 2 === 0 ? [[item, items[i + 1]]] : []);
const fieldsOf = map => Object.fromEntries(pairs(map).map(([name, value]) => [decode(name), value]));

function readInfo(text) {
    return Object.fromEntries(text.split("\r\n").filter(line => line.includes(":")).map(line => {
        const colon = line.indexOf(":");
        return [line.slice(0, colon), line.slice(colon + 1)];
    }));
}

const readFields = text => Object.fromEntries(text.split(",").map(pair => {
    const equals = pair.indexOf("=");
    return [pair.slice(0, equals), pair.slice(equals + 1)];
}));

// The fields of the lines name0, name1 and so on.
const readLines = (info, name) => Object.entries(info).filter(([line]) => new RegExp(`^${name}\\d+$`).test(line)).map(([, fields]) => readFields(fields));
