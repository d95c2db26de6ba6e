// The parts of which all sections are made. Text enters the page only as text nodes, never as markup.

const element = id => document.getElementById(id);

function make(tag, content = "", properties = {}) {
    const made = Object.assign(document.createElement(tag), properties);
    [content].flat().forEach(part => made.append(part));
    return made;
}

// INFO has its numbers as texts, and they may be too large for a Number.
const exact = number => (/^\d+$/.test(number) ? BigInt(number) : Number(number)).toLocaleString("en");

const count = (number, one, many = one + "s") => `${exact(number)} ${Number(number) === 1 ? one : many}`;

function bytes(number) {
    const units = ["B", "KB", "MB", "GB", "TB"];
    let unit = 0;
    for (number = Number(number); number >= 1024 && unit < units.length - 1; unit++) {
        number /= 1024;
    }
    return `${number >= 100 || unit === 0 ? Math.round(number) : number.toFixed(1)} ${units[unit]}`;
}

// A larger unit begins at two, because "1 hour" would stand for up to 119 minutes.
function span(number) {
    const ms = Number(number);
    const units = [["day", 86_400_000], ["hour", 3_600_000], ["minute", 60_000], ["second", 1000]];
    const [name, length] = units.find(([name, length]) => ms >= (name === "second" ? length : 2 * length)) ?? ["ms", 1];
    return name === "ms" ? `${Math.round(ms)} ms` : count(Math.floor(ms / length), name);
}

function duration(length) {
    const microseconds = Number(length);
    const [number, unit] = microseconds < 995 ? [microseconds, "µs"] : microseconds < 995_000 ? [microseconds / 1e3, "ms"] : [microseconds / 1e6, "s"];
    return `${Number(number).toLocaleString("en", { maximumSignificantDigits: number < 100 ? 2 : 3 })}\u00a0${unit}`;
}

// An address moves to the next line as a whole. Only a host that is longer than a line breaks, and never the port.
function address(text) {
    const colon = Math.max(0, text.lastIndexOf(":"));
    return make("span", [text.slice(0, colon), make("span", text.slice(colon), { className: "port" })], { className: "address", identity: text });
}

const withAddresses = text => text.split(/(\S+:\d+\b[.,?]?)/).map((part, i) => i % 2 === 1 ? address(part) : part);

// Each part is [class, share of the whole].
const bar = parts => make("div", parts.map(([className, share]) => {
    const part = make("span", "", { className });
    part.style.width = `${100 * share}%`;
    return part;
}), { className: "bar" });

// A line breaks between these only.
const phrases = (...parts) => parts.filter(part => part).map(part => part.replaceAll(" ", "\u00a0")).join(", ");

const note = (isSo, text, className = "") => isSo ? make("p", withAddresses(text), { className }) : "";

// Says why a part of the page is missing, if the reply is an error.
function problem(subject, reply) {
    if (!(reply instanceof Error)) {
        return "";
    }
    if (isDenied(reply)) {
        return make("p", `You may not see ${subject}: ${reply.message.replace(/^NOPERM /, "")}`, { className: "warn" });
    }
    const [, other] = /^(?:TRY|MOVED \d+) (\S+)$/.exec(reply.message) ?? [];
    if (other) {
        return note(true, `This node redirects reads to ${other}. Open that node's page to see ${subject}.`, "soft");
    }
    return make("p", `Cannot show ${subject}: ${reply.message}`, { className: "bad" });
}

const shorten = (text, length = 100) => text.length > length ? `${text.slice(0, length)} …` : text;
const soft = text => make("span", text, { className: "soft" });
const code = text => make("span", shorten(text), { className: "mono" });
const keysAt = prefix => prefix === "" ? "all keys" : code(`${prefix}*`);
const cell = (content, className = "") => make("td", content, { className });

const oneTimeButton = (label, action) => make("button", label, { className: "more", onclick: event => {
    event.currentTarget.remove();
    action();
} });

// A question may come at any time, for example when a count ends. It waits for the answers to the earlier ones, because all share one dialog.
let lastAnswer = Promise.resolve();

function ask(text, yes) {
    lastAnswer = lastAnswer.then(() => showQuestion(text, yes));
    return lastAnswer;
}

// The next question appears under the pointer, so the second click of a double click must not answer it.
element("question-yes").addEventListener("click", event => {
    if (event.detail > 1) {
        event.preventDefault();
    }
});

function showQuestion(text, yes) {
    const question = element("question");
    element("question-text").replaceChildren(...withAddresses(text));
    element("question-yes").textContent = yes;
    question.returnValue = "";
    question.showModal();
    return new Promise(answer => question.addEventListener("close", () => answer(question.returnValue === "yes"), { once: true }));
}
