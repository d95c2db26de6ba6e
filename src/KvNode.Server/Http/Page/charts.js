// Load. The node keeps the last minutes, so the page asks only for the seconds that it lacks.

const SECONDS_KEPT = 600;
const STAGES = ["queue", "log-sync", "majority", "apply"];

let seconds = [];
let askedAt = -Infinity;

const secondsLacking = () => Math.min(SECONDS_KEPT, Math.ceil((Date.now() - askedAt) / 1000) + 2);

function addSeconds(timeline) {
    const figures = ([number, p50, p99, ...stages]) => ({ number, p50, p99, stages });
    const fresh = timeline.map(([at, rate, reads, writes]) => ({ at, rate, reads: figures(reads), writes: figures(writes) }));
    seconds = [...seconds.filter(second => second.at < (fresh[0]?.at ?? Infinity)), ...fresh];
    seconds = seconds.filter(second => second.at > seconds.at(-1).at - SECONDS_KEPT * 1000);
}

function showLoad() {
    update(element("rate"), seconds.length > 0 ? `${seconds.at(-1).rate.toLocaleString("en")} now` : "measuring …");
    draw("rate-chart", linearAxis(Math.max(...seconds.map(second => second.rate))), { first: second => second.rate });
    for (const kind of ["writes", "reads"]) {
        const busy = seconds.map(second => second[kind]).filter(figures => figures.number > 0);
        const newest = seconds.slice(-3).findLast(second => second[kind].number > 0)?.[kind];
        const line = name => second => second[kind].number > 0 ? second[kind][name] : null;
        for (const name of ["p50", "p99"]) {
            update(element(`${kind}-${name}`), `${name} ${newest ? duration(newest[name]) : "–"}`);
        }
        draw(`${kind}-chart`, logAxis(busy.map(each => each.p50), busy.map(each => each.p99)), { second: line("p99"), first: line("p50") });
        showStages(kind, busy);
    }
}

function showStages(kind, busy) {
    const sum = figure => busy.reduce((all, each) => all + each.number * figure(each), 0);
    const means = STAGES.map((_, i) => sum(each => each.stages[i]) / sum(() => 1));
    const whole = means.reduce((all, mean) => all + mean);
    update(element(`${kind}-stages`), ...busy.length === 0 ? [make("p", `No ${kind} in this time.`)] : [
        make("div", `The mean of ${duration(whole)}, by stage:`),
        bar(STAGES.map((name, i) => [name, means[i] / whole])),
        make("div", STAGES.map((name, i) => make("span", `${name} ${duration(means[i])}`, { className: `key ${name}` })), { className: "keys" })]);
}

// An axis has ticks, their labels, and the share of the height for a value.
function linearAxis(greatest) {
    const least = Math.max(greatest, 4) / 4;
    const step = [1, 2, 5, 10].map(factor => factor * 10 ** Math.floor(Math.log10(least))).find(each => each >= least);
    const ticks = Array.from({ length: Math.ceil(4 * least / step) + 1 }, (_, i) => i * step);
    return { ticks, label: tick => tick.toLocaleString("en", { notation: "compact" }), share: value => value / ticks.at(-1) };
}

// One slow second would flatten all others on a linear axis.
function logAxis(lows, highs) {
    const first = lows.length === 0 ? 2 : Math.floor(Math.log10(Math.min(...lows)));
    const last = Math.max(first + 2, Math.ceil(Math.log10(Math.max(1, ...highs))));
    const ticks = Array.from({ length: last - first + 1 }, (_, i) => 10 ** (first + i));
    return { ticks, label: duration, share: value => (Math.log10(value) - first) / (last - first) };
}

function shape(tag, attributes, text = "") {
    const made = document.createElementNS("http://www.w3.org/2000/svg", tag);
    Object.entries(attributes).forEach(([name, value]) => made.setAttribute(name, value));
    made.textContent = text;
    return made;
}

// Each line has a class, and a function that gives its value in a second, or null.
function draw(id, axis, lines) {
    const { width, height } = element(id).getBoundingClientRect();
    const [left, right, top, bottom] = [46, width - 2, 7, height - 20];
    const end = seconds.at(-1)?.at ?? 0;
    const length = Math.max(60, (end - (seconds[0]?.at ?? 0)) / 1000);
    const x = at => (right - (end - at) / (length * 1000) * (right - left)).toFixed(1);
    const y = value => (bottom - axis.share(value) * (bottom - top)).toFixed(1);
    const step = [30, 60, 120].find(each => length / each < 4) ?? 180;
    const times = Array.from({ length: Math.floor(length / step) + 1 }, (_, i) => i * step);
    const path = value => seconds.map((second, i) => {
        const isJoined = i > 0 && value(seconds[i - 1]) !== null && second.at - seconds[i - 1].at < PATIENCE_MS;
        return value(second) === null ? "" : `${isJoined ? "L" : "M"}${x(second.at)} ${y(value(second))}${isJoined ? "" : "m-1 0h2"}`;
    }).join("");
    update(element(id),
        ...axis.ticks.flatMap(tick => [
            shape("line", { x1: left, x2: right, y1: y(tick), y2: y(tick) }),
            shape("text", { x: left - 6, y: y(tick), dy: ".35em", "text-anchor": "end" }, axis.label(tick))]),
        ...times.flatMap(time => [
            shape("line", { x1: x(end - time * 1000), x2: x(end - time * 1000), y1: top, y2: bottom + 4 }),
            shape("text", { x: x(end - time * 1000), y: height - 3, "text-anchor": time === 0 ? "end" : "middle" },
                time === 0 ? "now" : step < 60 ? `−${time} s` : `−${time / 60} min`)]),
        ...Object.entries(lines).map(([name, value]) => shape("path", { d: path(value), class: name })));
}

addEventListener("resize", showLoad);
