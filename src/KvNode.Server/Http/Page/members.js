// The members of this cluster, and the actions that change them.

function readMembers(info) {
    const details = [...readLines(info, "raft_probe"), ...readLines(info, "raft_place"), ...readLines(info, "raft_http")];
    const members = readLines(info, "raft_member").map(member => Object.assign(member, ...details.filter(each => each.id === member.id)));
    return members.sort((first, second) => first.addr.localeCompare(second.addr, "en", { numeric: true }));
}

const isMember = (info, members) => members.some(member => member.id === info.raft_node_id);
const isSilent = member => member.answers === "0" || member.role === "unreachable";

// The worst state wins, so each branch that can be "bad" comes before those that only warn.
function showState(info, members) {
    const voters = members.filter(member => member.voter === "1").length;
    let [kind, text] = ["good", `${count(members.length, "member")}, all in step. The leader is ${info.raft_leader}.`];
    const behind = members.filter(member => Number(member.lag) > 1000);
    const silent = members.filter(isSilent);
    const silence = silent.length === 0 ? "" : `${silent.map(member => member.addr).join(" and ")} ${silent.length === 1 ? "does" : "do"} not answer.`;
    const silentElsewhere = readLines(info, "shard").filter(shard => shard.id !== info.shard_id).reduce((sum, shard) => sum + (shard.members - shard.reachable), 0);
    const failedShards = info.shards_failed > 0 ? `${info.shards_failed} of ${info.shards} shards ${info.shards_failed === "1" ? "serves" : "serve"} no keys. ` : "";
    if (members.length > 0 && !isMember(info, members)) {
        [kind, text] = ["warn", "This node is not a member: it is joining the cluster, or leaving it."];
    } else if (!info.raft_leader && isShard) {
        [kind, text] = ["bad", `${failedShards}This shard has no leader: its keys cannot be written, and only old values can be read. ${silence}`];
    } else if (!info.raft_leader) {
        [kind, text] = ["bad", `No leader: nothing can be written, and only old values can be read. ${silence}`];
    } else if (info.write_refusal) {
        [kind, text] = ["bad", `Writes are refused: ${info.write_refusal}`];
    } else if (failedShards) {
        [kind, text] = ["bad", `${failedShards}${silence}`];
    } else if (silence) {
        [kind, text] = [2 * silent.filter(member => member.voter === "1").length >= voters ? "bad" : "warn", silence];
    } else if (silentElsewhere > 0) {
        [kind, text] = ["warn", `${count(silentElsewhere, "member of another shard does", "members of other shards do")} not answer.`];
    } else if (info.archive_error) {
        [kind, text] = ["warn", "The backup fails."];
    } else if (info.raft_role !== "leader") {
        text = `${count(members.length, "member")}. This node follows ${info.raft_leader}.`;
    } else if (behind.length > 0) {
        [kind, text] = ["warn", `${behind.map(member => member.addr).join(" and ")} ${behind.length === 1 ? "is" : "are"} behind the leader.`];
    } else if (members.length === 1) {
        [kind, text] = ["warn", "One member: its data is on one disk only."];
    } else if (voters === 2) {
        [kind, text] = ["warn", "Two voters: if one fails, the other must stop. Add a third."];
    }
    if (isShard && info.shards_failed === "0" && silentElsewhere === 0) {
        text = `This is ${info.shards === "1" ? "the only shard" : `one of ${info.shards} shards`}. ${text}`;
    }
    element("state").className = kind;
    update(element("state"), ...withAddresses(text));
}

function contactOf(info, member) {
    if (isSilent(member)) {
        return make("td", "does not answer", { className: "bad" });
    }

    // A match of 0 is a position that the leader does not know yet. INFO then counts the whole log as the lag.
    const parts = member.id === info.raft_node_id ? ["this node"] : [
        member.round_trip_usec && `round trip ${duration(member.round_trip_usec)}`,
        member.match > 0 && `${count(member.lag, "entry", "entries")} behind`];
    return make("td", phrases(...parts), { className: Number(member.lag) > 1000 ? "warn" : "soft" });
}

function diskOf(member) {
    if (!member.disk_size) {
        return make("td", "not known", { className: "soft" });
    }
    const [used, free, size] = [member.disk_used, member.disk_free, member.disk_size].map(Number);
    const full = 1 - free / size;
    const isNearlyFull = full > .9;

    // Other files may fill most of the disk. So the bar has only the two numbers beside it: the node's files, and the room that is left for them.
    const parts = [bar([["", used / (used + free)]]), phrases(`uses ${bytes(used)}`, `${bytes(free)} free`, isNearlyFull && `disk ${Math.round(100 * full)} % full`)];
    return make("td", make("div", parts, { className: `gauge ${isNearlyFull ? "bad" : "first"}`, title: `The bar shows how much of the space that the node can have is in use. The whole disk has ${bytes(size)}.` }));
}

// The same view at another member. The address comes from that member, so it is checked like any other text.
function pageLink(member, text) {
    return /^https?:\/\//.test(member.url) ? make("a", text, { href: `${member.url}${location.pathname}${linkTo(place)}` }) : "";
}

// Links to the pages of the other members, with a text before them.
function otherPages(info, members, text) {
    const links = members.filter(member => member.id !== info.raft_node_id).map(member => pageLink(member, address(member.addr))).filter(link => link);
    return links.length === 0 ? [] : [text, ...links.flatMap(link => [", ", link]).slice(1), "."];
}

// A node that is silent or removed cannot tell the present roles, and takes no commands for the cluster.
function showOldMembers(info, members, reason, ownState) {
    element("add").hidden = true;
    update(element("members-age"), note(true, `This table is old: ${reason}`, "warn"));
    update(element("zone-note"));
    update(element("members"), ...members.map(member => {
        const isOwn = member.id === info.raft_node_id;
        return make("tr", [
            addressOf(member),
            cell(member.role === "unreachable" ? "not known" : `was ${roleOf(member)}`, "soft"),
            isOwn ? cell(phrases("this node", ownState), "bad") : cell("not known", "soft"),
            diskOf(member),
            cell(make("div", isOwn ? "" : pageLink(member, "Open its page") || soft("no HTTP port"), { className: "actions" }))], { identity: member.id });
    }));
}

const addressOf = member => cell([address(member.addr), member.zone ? make("div", `zone ${member.zone}`, { className: "soft note" }) : ""], "mono");
const roleOf = member => member.role === "leader" ? "leader" : member.voter === "1" ? "follower" : "learner";

function showMembers(info, members) {
    element("add").hidden = !may.add;
    update(element("members-age"));
    update(element("zone-note"), note(info.raft_critical_zone, `The loss of zone ${info.raft_critical_zone} would cost the quorum.`, "warn"));
    update(element("members"), ...members.map(member => {
        const isFollower = member.role !== "leader";
        const actions = make("div", [], { className: "actions" });
        if (may.transfer && isFollower && member.voter === "1" && !isSilent(member)) {
            actions.append(make("button", "Make leader", { identity: "transfer", onclick: () => act(
                `Make ${member.addr} the leader? Writes wait for a moment.`, "Make leader", `${member.addr} leads now.`, ["RAFT", "TRANSFER", member.id]) }));
        }
        if (may.remove && members.length > 1) {
            actions.append(make("button", "Remove", { identity: "remove", onclick: () => act(
                `Remove ${member.addr} from the cluster? It keeps its files, but gets no more writes.`, "Remove", `${member.addr} is no member any more.`,
                ["RAFT", "SERVER", "REMOVE", member.id]) }));
        }
        return make("tr", [
            addressOf(member),
            cell(roleOf(member)),
            contactOf(info, member),
            diskOf(member),
            make("td", actions)], { identity: member.id });
    }));
}

async function act(text, yes, done, command) {
    if (!await ask(text, yes)) {
        return;
    }
    const outcome = element("outcome");
    outcome.className = "soft";
    outcome.textContent = "Working …";
    try {
        orThrow((await write("", [command], {}))[0]);
        outcome.replaceChildren(...withAddresses(done));
    } catch (failure) {
        outcome.className = "bad";
        outcome.replaceChildren(...withAddresses(failure.message));
    }
    await look();
}

element("add").addEventListener("submit", async event => {
    event.preventDefault();
    const added = element("add-address").value.trim();
    await act(`Add ${added}? It must be an empty node. It votes when it has all data.`, "Add", `${added} is a member.`, ["RAFT", "SERVER", "ADD", added]);
});
