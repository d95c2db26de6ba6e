// A JSON document, or the matches of a path in it.

// No command reads a range of a document's bytes, so a larger one is loaded only on request.
const JSON_BYTES_UNASKED = 1024 * 1024;

// Each path has pages of its own, so this generator has a single step.
async function* jsonPages(panel, read, size, fileName) {
    const path = make("input", "", { placeholder: "A path, such as $.items[0:10]", ariaLabel: "JSON path", autocomplete: "off", spellcheck: false });
    const result = make("div");
    function show(text) {
        const part = newPanel(result);
        return showPages(part, "this value", pathPages(part, read, text));
    }

    panel.append(size <= TEXT_BYTES ? "" : downloadButton(`${fileName}.json`, async () => [orGone(await read("JSON.GET", "."))]));
    panel.append(make("form", [path, make("button", "Select")], { className: "line", onsubmit: event => {
        event.preventDefault();
        show(path.value.trim() || ".");
    } }), result);
    if (size > JSON_BYTES_UNASKED) {
        result.append(oneTimeButton(`Load all ${bytes(size)}`, () => show(".")));
    } else {
        await show(".");
    }
}

async function* pathPages(panel, read, path) {
    const waiting = panel.appendChild(make("p", soft("Loading …")));
    const json = await read("JSON.GET", path).finally(() => waiting.remove());
    if (json === null) {
        panel.append(make("p", "The key has gone."));
        return;
    }
    const block = panel.appendChild(make("pre"));
    let text = "";
    for (const piece of indent(decode(json))) {
        if (text.length >= TEXT_BYTES) {
            addText(block, text);
            text = "";
            yield;
        }
        text += piece;
    }
    addText(block, text);
}

// Adds only white space to compact JSON. JSON.parse would round large integers, drop the ".0" of a double, and sort names that are numbers.
function* indent(json) {
    let depth = 0;
    let isInString = false;
    let isEscaped = false;
    let previous = "";
    const newLine = () => `\n${"  ".repeat(depth)}`;
    for (const letter of json) {
        if (isInString) {
            isInString = isEscaped || letter !== '"';
            isEscaped = !isEscaped && letter === "\\";
            yield letter;
            continue;
        }
        const isFirst = previous === "{" || previous === "[";
        if (letter === "}" || letter === "]") {
            depth--;
            yield isFirst ? letter : newLine() + letter;
        } else if (isFirst || previous === ",") {
            yield newLine() + letter;
        } else {
            yield letter === ":" ? ": " : letter;
        }
        if (letter === "{" || letter === "[") {
            depth++;
        }
        isInString = letter === '"';
        previous = letter;
    }
}
