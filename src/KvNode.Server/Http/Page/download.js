// A value that is too long to read in the page is saved as a file.

const DOWNLOAD_PART_BYTES = 4 * 1024 * 1024;

// The browser reads the address of a file some time after the click.
const DOWNLOAD_KEPT_MS = 60_000;

// `load` gives the parts of the file.
const downloadButton = (name, load) => make("button", "Download", { className: "download note", onclick: event => download(event.currentTarget, name, load) });

async function download(button, name, load) {
    button.parentElement.querySelector(".download + [role=alert]")?.remove();
    button.disabled = true;
    try {
        const href = URL.createObjectURL(new Blob(await load(), { type: "application/octet-stream" }));
        make("a", "", { href, download: name }).click();
        setTimeout(URL.revokeObjectURL, DOWNLOAD_KEPT_MS, href);
    } catch (failure) {
        button.after(make("p", `Nothing was saved: ${failure.message}`, { className: "bad note", role: "alert" }));
    } finally {
        button.disabled = false;
    }
}

// One GET gives the string of one moment. If the node has no memory for that reply, the digest shows whether the parts are of one version.
async function wholeString(read) {
    try {
        return [orGone(await read("GET"))];
    } catch (failure) {
        if (!failure.mayBeTooLong) {
            throw failure;
        }
    }
    const digest = decode(orGone(await read("DIGEST")));
    const parts = [];
    for (let from = 0; parts.length === 0 || parts.at(-1).length === DOWNLOAD_PART_BYTES; from += DOWNLOAD_PART_BYTES) {
        parts.push(await read("GETRANGE", from, from + DOWNLOAD_PART_BYTES - 1));
    }
    if (decode(await read("DIGEST")) !== digest) {
        throw new Error("the value has changed during the download");
    }
    return parts;
}

function orGone(reply) {
    if (reply === null) {
        throw new Error("the key has gone");
    }
    return reply;
}
