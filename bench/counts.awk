# The table of counts.sh, from lines "server,load,requests,instructions,system calls,bytes,context switches".
# With a tolerance, it compares each server with its "old-" twin, and exits with 1 if one costs more.
BEGIN {
    split("kvnode cluster valkey", servers, " ")
    split("one node,the leader of three,Valkey", titles, ",")
    split("%.0f %.3f %.0f %.3f", formats, " ")
    # A count near zero has no stable percentage, so it may also grow by this much. The smallest object of .NET has 24 bytes.
    split("0 0.01 12", slack, " ")
    # A thread sleeps only if its next event has not come yet, which the scheduler decides. So a round may have two more switches.
    slack[4] = 2 / clients
}

# Noise adds work, so the least count of a load is kept. An empty field was not counted.
{
    if (!seen[$2]++) loads[++load_count] = $2
    for (m = 1; m <= 4; m++)
        if ($(m + 3) != "" && (!runs[$1, $2, m]++ || $(m + 3) / $3 < cost[$1, $2, m])) cost[$1, $2, m] = $(m + 3) / $3
}

function compared(old, new, m,   text) {
    text = sprintf(formats[m] " → " formats[m], old, new)
    if (old > slack[m]) text = text sprintf(", %+.1f %%", 100 * (new / old - 1))
    if (new <= old * (1 + tolerance / 100) || new <= old + slack[m]) return text
    excesses++
    return "**" text "**"
}

function row(load, server, title,   m) {
    printf "| %s | %s |", load, title
    for (m = 1; m <= 4; m++) {
        if (tolerance == "") printf " " formats[m] " |", cost[server, load, m]
        else printf " %s |", compared(cost["old-" server, load, m], cost[server, load, m], m)
    }
    print ""
}

END {
    print "| load | server | instructions | system calls | allocated bytes | context switches |\n| --- | --- | --- | --- | --- | --- |"
    for (l = 1; l <= load_count; l++)
        for (s = 1; s <= 3; s++)
            if ((servers[s], loads[l], 1) in cost) row(loads[l], servers[s], titles[s])
    if (tolerance != "") printf "\nCounts more than %s %% above the baseline: %d\n", tolerance, excesses
    exit excesses > 0
}
