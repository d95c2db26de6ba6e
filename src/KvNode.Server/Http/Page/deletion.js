// The deletion of the key whose value is shown.

const deleteButton = (panel, database, key) => make("button", "Delete", { className: "delete", onclick: () => deleteKey(panel, database, key) });

async function deleteKey(panel, database, key) {
    const place = database === "" ? "" : ` in database ${database}`;
    if (!await ask(`Delete the key ${shorten(nameOf(key), 200)}${place}? This cannot be undone.`, "Delete")) {
        return;
    }
    const [reply] = await runIn(database, ["DEL", key]).catch(failure => [failure]);
    panel.querySelector("[role=alert]")?.remove();
    if (reply instanceof Error) {
        // After another error, such as a lost connection, the node may have run the command.
        const text = isDenied(reply) ? `You may not delete this key: ${reply.message.replace(/^NOPERM /, "")}` : `The deletion is not confirmed: ${reply.message}`;
        panel.querySelector("h3").after(make("p", text, { className: "bad", role: "alert" }));
        return;
    }
    panel.replaceChildren(panel.querySelector("h3"), make("p", reply === 0 ? "The key had gone already." : "The key is deleted."));
    dropKeyItem(database, key);
}
