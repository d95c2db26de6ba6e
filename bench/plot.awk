# Draws latency over time as SVG: awk -f bench/plot.awk name=KvNode TIMELINE name=Valkey TIMELINE
# A timeline is what native/paced.c writes. The plot shows its worst latencies, in colours that suit light and dark pages.
BEGIN {
    FS = ","
    split("#e8590c #2f81f7 #2da44e #a371f7", colour, " ")
    grey = "#7d8590"
    width = 720; height = 260; left = 62; right = width - 16; top = 34; bottom = height - 26
    low = 0; high = 2 # powers of ten
}

function log10(ms) { return log(ms < 0.1 ? 0.1 : ms) / log(10) }
function x(second) { return left + (right - left) * second / last }
function y(power) { return bottom - (bottom - top) * (power - low) / (high - low) }
function text(at_x, at_y, anchor, words) { printf "<text x=\"%.0f\" y=\"%.0f\" text-anchor=\"%s\">%s</text>\n", at_x, at_y, anchor, words }

FNR == 1 { names[++lines] = name }
{
    points[lines] = FNR; seconds[lines, FNR] = $1; powers[lines, FNR] = log10($3)
    if ($1 + 0.25 > last) last = $1 + 0.25
    while (log10($3) > high) high++
    if ($3 < 1) low = -1
}

END {
    printf "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" height=\"%d\" viewBox=\"0 0 %d %d\"", width, height, width, height
    printf " font-family=\"sans-serif\" font-size=\"13\" fill=\"%s\">\n<title>Latency over time</title>\n", grey
    text(left, 18, "start", "Worst latency in each 250 ms")
    for (power = low; power <= high; power++) {
        printf "<path d=\"M%d %.0fH%d\" stroke=\"%s\" stroke-opacity=\"0.35\"/>\n", left, y(power), right, grey
        text(left - 8, y(power) + 4, "end", power < 3 ? 10 ^ power " ms" : 10 ^ (power - 3) " s")
    }
    step = last <= 12 ? 1 : last <= 120 ? 10 : 60 * int(last / 600 + 1)
    for (second = 0; second <= last; second += step) text(x(second), bottom + 19, "middle", second " s")
    legend = right
    for (line = lines; line >= 1; line--) {
        printf "<polyline fill=\"none\" stroke=\"%s\" stroke-width=\"1.5\" stroke-linejoin=\"round\" points=\"", colour[line]
        for (i = 1; i <= points[line]; i++) printf "%s%.1f,%.0f", (i > 1 ? " " : ""), x(seconds[line, i] + 0.125), y(powers[line, i])
        print "\"/>"
        legend -= 8 * length(names[line]) + 36
        printf "<path d=\"M%d 14h18\" stroke=\"%s\" stroke-width=\"3\"/>\n", legend + 12, colour[line]
        text(legend + 36, 18, "start", names[line])
    }
    print "</svg>"
}
