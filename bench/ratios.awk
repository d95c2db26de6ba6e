# Draws the last two columns of the table of values.sh as SVG bars, in colours that suit light and dark pages.
BEGIN {
    FS = " *[|] *"
    split("#e8590c #2f81f7", colour, " ")
    grey = "#7d8590"
    width = 860; left = 300; right = width - 44; top = 56; bar = 11; step = 30; most = 1.5
}

function x(ratio) { return left + (right - left) * ratio / most }
function text(at_x, at_y, anchor, words, size) {
    printf "<text x=\"%.0f\" y=\"%.0f\" text-anchor=\"%s\" font-size=\"%d\">%s</text>\n", at_x, at_y, anchor, size ? size : 13, words
}
function box(at_x, at_y, wide, fill) { printf "<rect x=\"%d\" y=\"%d\" width=\"%.0f\" height=\"%d\" fill=\"%s\"/>\n", at_x, at_y, wide, bar, fill }

NR > 2 {
    gsub(/[*]/, "")
    names[++rows] = $2
    for (i = 1; i <= 2; i++) for (ratios[rows, i] = $(NF - 3 + i); ratios[rows, i] + 0 > most;) most += 0.5
}

END {
    bottom = top + rows * step
    printf "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" height=\"%d\" viewBox=\"0 0 %d %d\"", width, bottom + 24, width, bottom + 24
    printf " font-family=\"sans-serif\" fill=\"%s\">\n<title>Throughput relative to Redis and Valkey</title>\n", grey
    text(left, 18, "start", "Throughput relative to the faster of Redis and Valkey, with appendfsync always")
    for (i = 1; i <= 2; i++) {
        box(left + 110 * (i - 1), 30, 18, colour[i])
        text(left + 110 * (i - 1) + 24, 40, "start", i == 1 ? "one node" : "three nodes on the same CPUs and disk")
    }
    for (ratio = 0; ratio <= most; ratio += 0.5) {
        printf "<path d=\"M%.0f %dV%d\" stroke=\"%s\" stroke-opacity=\"%s\"/>\n", x(ratio), top - 4, bottom, grey, ratio == 1 ? 1 : 0.25
        text(x(ratio), bottom + 16, "middle", ratio)
    }
    for (row = 1; row <= rows; row++) {
        y = top + (row - 1) * step
        text(left - 8, y + bar + 5, "end", names[row])
        for (i = 1; i <= 2; i++) {
            box(left, y, x(ratios[row, i]) - left, colour[i])
            text(x(ratios[row, i]) + 4, y + bar - 1, "start", ratios[row, i], 11)
            y += bar + 1
        }
    }
    print "</svg>"
}
