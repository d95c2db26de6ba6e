# Writes of JSON for compression.sh, in RESP: a shop's orders with random ids, times, prices and words.
# Variables: command (SET or JSON.SET), bytes (the mean length of an order), keys, and phase (fresh or churn).
function draw(n) { return int(rand() * n) }

function word() { return words[1 + draw(word_count)] }

function uuid() { return sprintf("%04x%04x-%04x-4%03x-%04x-%06x%06x", draw(2^16), draw(2^16), draw(2^16), draw(2^12), draw(2^16), draw(2^24), draw(2^24)) }

function moment() { return sprintf("2025-%02d-%02dT%02d:%02d:%02dZ", 1 + draw(12), 1 + draw(28), draw(24), draw(60), draw(60)) }

function item() {
    return sprintf("{\"product_id\":%d,\"sku\":\"SKU-%06X\",\"title\":\"%s %s %s\",\"category\":\"%s\",\"quantity\":%d,", draw(1e7), draw(2^24), word(), word(), word(), word(), 1 + draw(5)) \
        sprintf("\"price\":{\"amount\":%d,\"currency\":\"EUR\"},\"in_stock\":%s,\"updated_at\":\"%s\"}", draw(50000), draw(5) ? "true" : "false", moment())
}

function order(   text) {
    text = sprintf("{\"id\":\"%s\",\"created_at\":\"%s\",\"customer\":{\"id\":\"%s\",\"email\":\"%s%d@example.com\"},\"items\":[%s", uuid(), moment(), uuid(), word(), draw(1000), item())
    while (length(text) < bytes - 115) text = text "," item()
    return text "],\"total\":" draw(1e6) "}"
}

function bulk(text) { return "$" length(text) "\r\n" text "\r\n" }

function store(key) { printf "%s", (command == "SET" ? "*3\r\n" bulk(command) bulk(key) : "*4\r\n" bulk(command) bulk(key) bulk("$")) bulk(order()) }

function shuffle(   i, j) {
    for (i = 0; i < keys; i++) {
        j = draw(i + 1)
        names[i] = names[j]
        names[j] = sprintf("order:%012d", i)
    }
}

BEGIN {
    word_count = split("black white green silver wooden cotton leather steel compact wireless organic classic outdoor kitchen garden travel " \
        "office winter summer portable lamp chair table jacket bottle cable speaker backpack blanket charger helmet kettle mirror notebook " \
        "pillow sandals scarf shelf towel umbrella wallet camera keyboard ceramic folding waterproof vintage premium", words, " ")
    srand(phase == "fresh" ? 1 : 2)
    shuffle()
    for (n = 0; n < keys; n++) store(names[n])
    if (phase == "fresh") exit
    shuffle()
    for (n = 0; n < keys; n++) {
        printf "*2\r\n%s%s", bulk("DEL"), bulk(names[n])
        store(names[(n + int(keys / 2)) % keys] "b")
    }
}
