// The load by user. INFO has counters, and two looks give their rates.

const PAGE_USERS = 20;

// A longer time between two looks would give the mean of a time in which the person was elsewhere.
const RATE_MS_MAX = 30_000;

let usersShown = PAGE_USERS;

// The counters of the last look, its time, and a text that tells which nodes they are from.
let lastLoads = null;

function usersContent(reply) {
    const info = readInfo(decode(reply));
    const users = namedLines(info, "user").sort((first, second) => second.usec - first.usec);
    const now = { users: new Map(users.map(user => [user.name, user])), at: performance.now(), nodes: `${place.isOwnShard} ${info.uncounted_nodes}` };
    const before = lastLoads?.nodes === now.nodes && now.at - lastLoads.at < RATE_MS_MAX ? lastLoads : null;
    lastLoads = now;
    const rows = users.slice(0, usersShown).map(user => userRow(user, before?.users.get(user.name), (now.at - before?.at) / 1000));
    return [
        figuresTable(["User", "Connections", "Commands", "Time", "Received", "Sent", "Refused"], rows, "cards"),
        users.length > usersShown ? make("button", "More users", { className: "more", onclick: showMoreUsers }) : "",
        scopeOfUsers(info)];
}

function showMoreUsers() {
    usersShown += PAGE_USERS;
    updateUsage(false);
}

// A node counts its own clients. Only an answer for all nodes has the line uncounted_nodes.
function scopeOfUsers({ uncounted_nodes: uncounted }) {
    if (uncounted > 0) {
        return note(true, `Incomplete: the clients of ${count(uncounted, "node")} are not counted.`, "warn");
    }
    if (uncounted !== undefined) {
        return note(true, "These are the clients of all nodes, since each node's start.", "soft");
    }
    const others = lastSeen ? otherPages(lastSeen.info, lastSeen.members, " See also ") : [];
    return make("p", ["These are the clients of this node, since its start.", ...others], { className: "soft" });
}

function rateText(rate, format) {
    if (rate > 0 && rate < 1) {
        return `<\u00a0${format(1)}/s`;
    }

    // A counter falls when a node restarts, or after CONFIG RESETSTAT.
    return rate >= 0 ? `${format(Math.round(rate))}/s` : "–";
}

function userRow(user, earlier, seconds) {
    const increase = name => user[name] - earlier?.[name];

    // A node times only one fast command in 64, so a few commands may add no time.
    function figure(name, format) {
        const isSampled = name === "usec";
        const rate = isSampled && increase(name) === 0 && increase("commands") > 0 ? "no sample" : rateText(increase(name) / seconds, format);
        const total = isSampled && Number(user[name]) === 0 && user.commands > 0 ? "no sample yet" : `${format(user[name])} in all`;
        return cell([make("div", rate), make("div", soft(total))], "number");
    }

    return make("tr", [
        cell(shorten(user.name.replaceAll("%3A", ":")), "mono"),
        cell(exact(user.connections), "number"),
        figure("commands", exact),
        figure("usec", duration),
        figure("bytes_in", bytes),
        figure("bytes_out", bytes),
        cell(exact(user.refused), user.refused > 0 ? "number warn" : "number")], { identity: user.name });
}
