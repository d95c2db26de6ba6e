// A time series: its plot, and its newest samples.

const PLOT_POINTS = 300n;

// A timestamp may be any number, such as a counter. Only those from 1973 to the year 5000 are shown as dates. The Swedish form is 2027-01-31 12:00:00.
const isDate = time => time >= 1e11 && time < 1e14;
const timeText = time => isDate(time) ? new Date(Number(time)).toLocaleString("sv") : `${time}`;
const valueText = value => value.toLocaleString("en", { maximumSignificantDigits: 5, notation: isPlain(value) ? "standard" : "scientific" });
const isPlain = value => value === 0 || (Math.abs(value) >= 1e-3 && Math.abs(value) < 1e7);

// The plot has the averages of equal buckets, so the length of its reply does not depend on the series.
async function* seriesPages(panel, read) {
    const [first] = await read("TS.RANGE", "-", "+", "COUNT", 1);
    const [last] = await read("TS.GET");
    if (first && last > first[0]) {
        const bucket = (BigInt(last) - BigInt(first[0]) - 1n) / PLOT_POINTS + 1n;
        const means = await read("TS.RANGE", first[0], "+", "ALIGN", "start", "AGGREGATION", "avg", bucket);
        const points = means.map(([time, value]) => [time, Number(decode(value))]).filter(([, value]) => Number.isFinite(value));
        if (points.length > 0) {
            panel.append(plot(points), make("p", soft(`Averages of ${bucket.toLocaleString("en")} ms each. Below are the newest samples.`)));
        }
    }
    yield* tablePages(readSamples)(panel, read);
}

// All positions are percentages, so the plot follows the window's width.
function plot(points) {
    const [times, values] = [0, 1].map(part => points.map(point => point[part]));

    // Large timestamps that are close to each other would be the same Number.
    const offsetOf = time => Number(BigInt(time) - BigInt(times[0]));
    const [low, high] = [Math.min(...values), Math.max(...values)];
    const share = (number, least, greatest) => 100 * (number - least) / (greatest - least || 1);
    const line = shape("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" });
    line.append(shape("polyline", {
        points: points.map(([time, value]) => `${share(offsetOf(time), 0, offsetOf(times.at(-1)))},${100 - share(value, low, high)}`).join(" "),
        "vector-effect": "non-scaling-stroke" }));
    const picture = shape("svg", { class: "series", role: "img", "aria-label": `Values from ${low} to ${high}` });
    for (const tick of new Set([low, low / 2 + high / 2, high])) {
        const y = `${100 - share(tick, low, high)}%`;
        picture.append(shape("line", { x1: 0, x2: "100%", y1: y, y2: y }), shape("text", { x: -6, y, dy: ".35em", "text-anchor": "end" }, valueText(tick)));
    }
    picture.append(
        line,
        shape("text", { x: 0, y: "100%", dy: "1.5em" }, timeText(times[0])),
        shape("text", { x: "100%", y: "100%", dy: "1.5em", "text-anchor": "end" }, timeText(times.at(-1))));
    return picture;
}

async function readSamples(read, size, to = "+") {
    const samples = await read("TS.REVRANGE", "-", to, "COUNT", size);
    const rows = samples.map(([time, value]) => [time, isDate(time) ? timeText(time) : "", value]);
    const oldest = samples.at(-1)?.[0];
    return rangeOf(rows, size, oldest > 0 ? BigInt(oldest) - 1n : null);
}
