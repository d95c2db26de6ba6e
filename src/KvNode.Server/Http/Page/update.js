// Changes a part of the page in place. The page draws most parts anew every two seconds, and new nodes would take away the focus and the
// selection, and lose a click whose button was pressed before. So a node that is there stays, and takes the content of its new twin.
// Twins have the same tag and the same `identity`. A row that can move needs one, or the focus on one member's button would pass to another's.

const kindOf = node => `${node.nodeName} ${node.identity ?? ""}`;

function update(parent, ...content) {
    const present = Map.groupBy(parent.childNodes, kindOf);
    const wanted = content.map(part => {
        const fresh = part instanceof Node ? part : new Text(part);
        const twin = present.get(kindOf(fresh))?.shift();
        return twin ? updateNode(twin, fresh) : fresh;
    });
    [...present.values()].flat().forEach(node => node.remove());
    putInOrder(parent, wanted);
}

function updateNode(node, fresh) {
    if (node instanceof Text) {
        updateText(node, fresh.data);
        return node;
    }
    node.getAttributeNames().filter(name => !fresh.hasAttribute(name)).forEach(name => node.removeAttribute(name));
    for (const { name, value } of fresh.attributes) {
        if (name === "style") {
            // The content security policy forbids setting the attribute.
            node.style.cssText = value;
        } else if (node.getAttribute(name) !== value) {
            node.setAttribute(name, value);
        }
    }
    node.onclick = fresh.onclick;
    update(node, ...fresh.childNodes);
    return node;
}

// Only the letters that differ are replaced, so a selection before or after them stays.
function updateText(node, text) {
    const old = node.data;
    if (old === text) {
        return;
    }
    const most = Math.min(old.length, text.length);
    let head = 0;
    while (head < most && old[head] === text[head]) {
        head++;
    }
    let tail = 0;
    while (head + tail < most && old.at(-1 - tail) === text.at(-1 - tail)) {
        tail++;
    }
    node.replaceData(head, old.length - head - tail, text.slice(head, text.length - tail));
}

// A node that moves loses the focus and the selection. So the others move around such a node.
function putInOrder(parent, nodes) {
    let next = parent.firstChild;
    for (const node of nodes) {
        if (node === next || (isInUse(node) && next?.compareDocumentPosition(node) === Node.DOCUMENT_POSITION_FOLLOWING)) {
            next = node.nextSibling;
        } else {
            parent.insertBefore(node, next);
        }
    }
}

const isInUse = node => node.contains(document.activeElement) || node.contains(getSelection().anchorNode);
