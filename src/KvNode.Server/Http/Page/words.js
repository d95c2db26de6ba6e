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
function escapeWord(octets) {
    try {
        const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(octets);
        return text.replace(/["\\\p{Cc}\p{Cf}]/gu, letter => Array.from(toBytes(letter), escapeByte).join(""));
    } catch {
        return Array.from(octets, escapeByte).join("");
    }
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
