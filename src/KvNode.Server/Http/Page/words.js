// The words of a line in the console, and the text of a word in a reply. Both have redis-cli's quoting.

const ESCAPES = { n: "\n", r: "\r", t: "\t", b: "\b", a: "\x07" };

// A word has a bare part, and may end with a quoted one. A space or the end of the line must follow.
const WORD = /[ \t]*([^ \t"']*)(?:"((?:\\.|[^\\"])*)"|'((?:\\'|\\(?!')|[^\\'])*)')?(?=[ \t]|$)[ \t]*/ys;

// Returns the bytes of each word, or null if the quotes are wrong.
function splitWords(line) {
    const words = [];
    for (WORD.lastIndex = 0; WORD.lastIndex < line.length;) {
        const match = WORD.exec(line);
        if (match === null) {
            return null;
        }
        const [, bare, inDouble = "", inSingle = ""] = match;
        words.push(Uint8Array.from([...toBytes(bare + inSingle.replaceAll("\\'", "'")), ...unescapeWord(inDouble)]));
    }
    return words;
}

// The split leaves the escapes at the odd places.
const unescapeWord = text => text.split(/(\\x[\da-fA-F]{2}|\\.)/su).flatMap((part, i) => {
    if (i % 2 === 0) {
        return [...toBytes(part)];
    }
    const letters = part.slice(1);
    return letters.length === 3 ? parseInt(letters.slice(1), 16) : [...toBytes(ESCAPES[letters] ?? letters)];
});

// The text between double quotes that gives these bytes again. Unlike redis-cli, it leaves UTF-8 readable.
function escapeWord(octets, escaped = /["\\\p{Cc}\p{Cf}]/gu) {
    return utf8Of(octets)?.replace(escaped, letter => Array.from(toBytes(letter), escapeByte).join("")) ?? Array.from(octets, escapeByte).join("");
}

// Letters that look like a space or like nothing.
const UNSEEN = /[[\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}]--[ ]]/v;
const ESCAPED_IN_NAME = new RegExp(`["\\\\]|${UNSEEN.source}`, "gv");

// The name of a key, a field or a member. Different names must look different, so one that could pass for another gets the console's quotes.
function nameOf(octets) {
    const text = utf8Of(octets);
    if (text !== null && text !== text.normalize()) {
        return `"${Array.from(octets, escapeByte).join("")}"`;
    }
    const isPlain = text !== null && !/^$|^[ "]| $| {2}/.test(text) && !UNSEEN.test(text);
    return isPlain ? text : `"${escapeWord(octets, ESCAPED_IN_NAME)}"`;
}

// Long names often differ only at their ends.
function shortName(octets, length = 100) {
    const name = nameOf(octets);
    return name.length > length ? `${name.slice(0, length / 2)} … ${name.slice(-length / 2)}`.toWellFormed() : name;
}

function escapeByte(octet) {
    const letter = String.fromCharCode(octet);
    if (letter === '"' || letter === "\\") {
        return `\\${letter}`;
    }
    if (octet >= 32 && octet < 127) {
        return letter;
    }
    const name = Object.keys(ESCAPES).find(each => ESCAPES[each] === letter);
    return name ? `\\${name}` : `\\x${hex(octet)}`;
}
