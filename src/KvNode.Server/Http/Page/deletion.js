// The deletion of the key whose value is shown, and of all keys of a search.

const DELETIONS_AT_ONCE = 200;

const inDatabase = database => database === "" ? "" : ` in database ${database}`;

// After another error than a refusal, such as a lost connection, the node may have run the command.
const deletionProblem = (subject, failure) => make("p",
    isDenied(failure) ? `You may not delete ${subject}: ${failure.message.replace(/^NOPERM /, "")}` : `The deletion is not confirmed. ${failure.message}`,
    { className: "bad", role: "alert" });

const deleteButton = (panel, database, key) => make("button", "Delete", { className: "delete", onclick: () => deleteKey(panel, database, key) });

async function deleteKey(panel, database, key) {
    const at = { ...place, database };
    if (!await ask(`Delete the key ${shortName(key, 200)}${inDatabase(database)}? This cannot be undone.`, "Delete")) {
        return;
    }
    const [reply] = await writeAt(at, ["DEL", key]).catch(failure => [failure]);
    panel.querySelector("[role=alert]")?.remove();
    if (reply instanceof Error) {
        panel.querySelector("h3").after(deletionProblem("this key", reply));
        return;
    }
    panel.replaceChildren(panel.querySelector("h3"), make("p", reply === 0 ? "The key had gone already." : "The key is deleted."));
    dropKeyItem(database, key);
}

// The list of all keys has no such button. A person who means all of them types the pattern *.
async function offerDeletion(list, search) {
    const isAllowed = search.find !== "" && await mayRun("PDEL", readSearch(search.find).pattern).catch(() => false);
    if (isAllowed && list.isConnected) {
        Object.assign(element("delete-all"), { hidden: false, onclick: () => deleteMatches(search) });
    }
}

// A new search, a second click and Cancel remove the panel, and that ends the count.
async function deleteMatches(search) {
    const progress = make("span", "Counting …", { className: "soft" });
    const panel = newPanel(element("deletion"), make("p", [progress, " ", make("button", "Cancel", { onclick: () => panel.remove() })]));
    let matches = 0;
    try {
        for await (const keys of matchesOf(search)) {
            if (!panel.isConnected) {
                return;
            }
            matches += keys.length;
            progress.textContent = `Counting … ${count(matches, "key")}`;
        }
    } catch (failure) {
        panel.replaceChildren(make("p", `Nothing is deleted, because the keys cannot be counted: ${failure.message}`, { className: "bad", role: "alert" }));
        return;
    }
    panel.replaceChildren();
    const pattern = toBytes(readSearch(search.find).pattern);
    const what = `${count(matches, "key")} that ${matches === 1 ? "matches" : "match"} ${shortName(pattern, 200)}${inDatabase(search.database)}${inShards(search)}`;
    if (matches > 0 && !await ask(`Delete ${what}? This cannot be undone.`, `Delete ${count(matches, "key")}`)) {
        return;
    }

    // The outcome must show, even if the person has begun another search by then.
    panel.replaceChildren(note(true, "Deleting …", "soft"));
    const outcome = matches === 0 ? [note(true, "The keys had gone already.")] : await runDeletion(search, pattern);
    element("deletion").replaceChildren(...outcome);
    updateKeys(true);
}

async function* matchesOf(search) {
    const nextBatch = keyBatches(search, SCAN_COUNT_MAX);
    for (let batch; !batch?.isLast;) {
        batch = await nextBatch();
        yield batch.keys;
    }
}

// Returns the lines that tell the outcome. PDEL is atomic, so shards refuse it for keys that are spread over them. Those go one by one.
async function runDeletion(search, pattern) {
    let deleted = 0;
    const tally = () => note(true, `${count(deleted, "key is", "keys are")} deleted.`);
    try {
        const [reply] = await writeAt(search, ["PDEL", pattern]);
        if (!reply?.message?.startsWith("CROSSSLOT")) {
            deleted = orThrow(reply);
            return [tally()];
        }
        for await (const keys of matchesOf(search)) {
            while (keys.length > 0) {
                const replies = await writeAt(search, ...keys.splice(0, DELETIONS_AT_ONCE).map(key => ["DEL", key]));
                deleted += replies.filter(each => each === 1).length;
                replies.forEach(orThrow);
            }
        }
        return [tally()];
    } catch (failure) {
        return [deleted > 0 ? tally() : "", deletionProblem("these keys", failure)];
    }
}
