// All shards, and their moves of slots.

const SLOTS = 16384;

// Replies have this number for the keys that are not spread. It is none of Redis Cluster's slots, so the page says "anchor".
const ANCHOR_SLOT = SLOTS;

// INFO has these fields only while the cluster is one of several shards.
function showShardNotes(info) {
    element("shards-section").hidden = !(isShard && may.shards);
    update(element("members-title"), isShard ? "Members of this shard" : "Members");
    update(element("events-title"), isShard ? "Events in this shard" : "Events in the cluster");
    update(element("shard-notes"),
        note(info.trim_slots > 0, `This shard deletes the keys of ${count(info.trim_slots, "slot")} that it does not serve.`, "soft"),
        note(info.move_jobs_failed > 0, `${count(info.move_jobs_failed, "move of this shard has", "moves of this shard have")} failed. CLUSTER GETSLOTMIGRATIONS says why.`, "warn"),
        note(info.shard_slots_without_owner > 0, `${count(info.shard_slots_without_owner, "slot has", "slots have")} no shard.`, "bad"),
        note(info.shards_with_other_users_or_functions > 0, `${count(info.shards_with_other_users_or_functions, "shard has", "shards have")} other users or functions.`, "warn"));
}

// The node waits for a silent shard, so the rest of the page does not wait for this reply.
let isAskingShards = false;

async function lookAtShards(ownId) {
    if (!isShard || !may.shards || isAskingShards) {
        return;
    }
    isAskingShards = true;
    try {
        const shards = (await runOne("CLUSTER", "OVERVIEW")).map(fieldsOf);
        update(element("shards"), ...shards.map(shard => shardRow(shard, shard.id === ownId)));
        update(element("moves"), ...shards.flatMap(shard => shard.moves.map(fieldsOf).flatMap(move => moveLines(shard, move))));
    } catch (failure) {
        update(element("shards"));
        update(element("moves"), problem("the shards", failure));
    } finally {
        isAskingShards = false;
    }
}

// The slot and the shard of a key. They are an extra, so a failure gives "".
async function homeOf(database, key) {
    if (!isShard || !may.slot || !may.shards) {
        return "";
    }
    const [slot, shards] = await runInDatabase(database, [["CLUSTER", "KEYSLOT", key], ["CLUSTER", "OVERVIEW"]], {}).then(decode, () => []);
    const hasSlot = range => Number(range.split("-")[0]) <= slot && slot <= Number(range.split("-").at(-1));
    const owner = Array.isArray(shards) && shards.map(fieldsOf).find(shard => shard.slots !== "" && shard.slots.split(" ").some(hasSlot));
    if (!owner) {
        return "";
    }
    return phrases(slot === ANCHOR_SLOT ? `at the anchor shard ${owner.id}` : `slot ${slot} of shard ${owner.id}`);
}

const hasAnchor = slots => slots.split(" ").includes(`${ANCHOR_SLOT}`);
const rangesIn = slots => slots.split(" ").filter(range => range !== `${ANCHOR_SLOT}`);
const shortRanges = slots => rangesIn(slots).slice(0, 8).join(" ") + (rangesIn(slots).length > 8 ? " …" : "");

// A number that is not known is -1.
const shardRow = (shard, isOwn) => make("tr", [
    make("td", [shard.id, make("div", phrases(isOwn && "this shard", hasAnchor(shard.slots) && "anchor"), { className: "soft note" })], { className: "mono" }),
    make("td", shard.state === "fail" ? "down" : shard.state, { className: shard.state === "ok" ? "" : "bad" }),
    make("td", [
        make("div", [bar([["", shard["slot-count"] / SLOTS]]), phrases(count(shard["slot-count"], "slot"))], { className: "gauge first" }),
        make("div", shortRanges(shard.slots), { className: "soft", title: rangesIn(shard.slots).join(" ") })]),
    make("td", shard.keys < 0 ? "" : [
        make("div", phrases(count(shard.keys, "key"), bytes(shard.bytes))),
        shard["backup-age-ms"] < 0 ? make("div", "no backup", { className: "warn" })
            : make("div", `backup ${span(Math.max(1000, shard["backup-age-ms"]))} old`, { className: "soft" })]),
    make("td", [...shard.members.map(fieldsOf).map(shardMember), note(shard.problem, shard.problem, shard.state === "ok" ? "warn" : "bad")])],
    { identity: shard.id });

const shardMember = member => make("div", [make("span", address(member.address), { className: "mono" }), " ", make("span", phrases(
    member.role !== "unknown" && member.role,
    member.role !== "leader" && member.lag >= 0 && `${count(member.lag, "entry", "entries")} behind`,
    member["disk-free"] >= 0 && `${bytes(member["disk-free"])} free`), { className: member.role === "unreachable" || member.lag > 1000 ? "warn" : "soft" })],
    { identity: member.address });

const moveLines = (shard, move) => [
    note(true, `Slots ${shortRanges(move.slots)} move from shard ${shard.id} to ${move.target}: ${move.state}.`),
    move.percent < 0 ? "" : make("div", [bar([["", move.percent / 100]]), phrases(
        `${move.percent} %`, `${count(move["keys-sent"], "key")} sent`, move["seconds-left"] > 0 && `${span(move["seconds-left"] * 1000)} left`)], { className: "gauge first soft" }),
    note(move.message, move.message, "warn")];
