// The change feeds. INFO has their keys and prefixes percent-encoded.

function showFeeds(info) {
    const feeds = readLines(info, "feed");
    element("feeds-section").hidden = feeds.length === 0;
    update(element("feeds"), ...feeds.map(feedRow));
}

function feedRow(feed) {
    const full = Math.min(1, Math.max(feed.length / feed.maxlen, feed.bytes / feed.maxbytes));
    const isWalking = feed.walking === "1";
    return make("tr", [
        make("td", [make("span", shortName(fromPercents(feed.key)), { className: "mono" }), feed.db === "0" ? "" : make("div", soft(`database ${feed.db}`))]),
        make("td", isWalking ? "reading TTLs" : "live", { className: isWalking ? "warn" : "" }),
        make("td", [
            make("div", [bar([["", full]]), phrases(count(feed.length, "entry", "entries"), bytes(feed.bytes))], { className: "gauge first" }),
            soft(`keeps ${count(feed.maxlen, "entry", "entries")} or ${bytes(feed.maxbytes)}`)]),
        make("td", [keysAt(decode(fromPercents(feed.prefix))), soft(feed.values === "1" ? " with values" : "")]),
        make("td", [code(feed.last_id), soft(feed.resets > 1 ? ` after ${count(feed.resets, "reset")}` : "")])],
        { identity: `${feed.db} ${feed.key}` });
}
