#!/usr/bin/env bash
# Prints the icon of the NuGet packages, a PNG of 128 by 128 pixels: three linked nodes, of which the leader is filled.
# It needs no graphics tool. awk draws the pixels, and gzip computes the checksums of the chunks.
set -euo pipefail

bytes() { # digits
    # shellcheck disable=SC2001
    printf '%b' "$(sed 's/../\\x&/g' <<<"$1")"
}

# A chunk is its length, its type, its data, and the CRC-32 of type and data. The trailer of gzip has that CRC, with its low byte first.
chunk() { # type digits
    local body crc
    body=$(printf '%s' "$1" | od -An -tx1 | tr -d ' \n')$2
    read -ra crc < <(bytes "$body" | gzip | tail -c 8 | od -An -tx1)
    bytes "$(printf '%08x' $((${#2} / 2)))$body${crc[3]}${crc[2]}${crc[1]}${crc[0]}"
}

# 16 shades from the blue of the background to white.
palette() {
    awk 'BEGIN { for (i = 0; i < 16; i++) printf "%02x%02x%02x", int(22 + 233 * i / 15), int(66 + 189 * i / 15), int(120 + 135 * i / 15) }'
}

# A zlib stream with one uncompressed block. Each row is a filter byte and 128 shades.
pixels() {
    awk '
        function min(a, b) { return a < b ? a : b }
        function max(a, b) { return a > b ? a : b }
        function to_node(x, y, n) { return sqrt((x - X[n]) ^ 2 + (y - Y[n]) ^ 2) }
        function to_link(x, y, n, m,    dx, dy, along) {
            dx = X[m] - X[n]; dy = Y[m] - Y[n]
            along = max(0, min(1, ((x - X[n]) * dx + (y - Y[n]) * dy) / (dx * dx + dy * dy)))
            return sqrt((x - X[n] - along * dx) ^ 2 + (y - Y[n] - along * dy) ^ 2)
        }
        # The distance to the edge of the white figure; negative inside it.
        function to_figure(x, y,    n, distance) {
            distance = 128
            for (n = 0; n < 3; n++) distance = min(distance, min(to_node(x, y, n) - 18, to_link(x, y, n, (n + 1) % 3) - 3.5))
            return max(distance, 11 - min(to_node(x, y, 1), to_node(x, y, 2)))
        }
        function put(byte) { printf "%02x", byte; low = (low + byte) % 65521; high = (high + low) % 65521 }
        BEGIN {
            X[0] = 64; Y[0] = 35; X[1] = 31; Y[1] = 92; X[2] = 97; Y[2] = 92
            size = 128 * 129; low = 1
            printf "780101%02x%02x%02x%02x", size % 256, int(size / 256), 255 - size % 256, 255 - int(size / 256)
            for (y = 0.5; y < 128; y++) {
                put(0)
                for (x = 0.5; x < 128; x++) put(int(15 * max(0, min(1, 0.5 - to_figure(x, y))) + 0.5))
            }
            printf "%04x%04x", high, low
        }'
}

bytes 89504e470d0a1a0a
# Width, height, 8 bits a pixel, a palette, and no interlacing.
chunk IHDR 00000080000000800803000000
chunk PLTE "$(palette)"
chunk IDAT "$(pixels)"
chunk IEND ""
