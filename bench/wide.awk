# The tables of wide.sh, from lines of "load,family,class,server,nanoseconds". Needs median() of common.sh.
{
    key = $1 SUBSEP $4
    times[key, ++n[key]] = $5
    if (!($1 in family)) loads[++load_count] = $1
    family[$1] = $2
    class[$1] = $3 == "read" || $3 == "write" ? "single" : $3
}

function micros(load, server) { return median(times, load SUBSEP server) / 1000 }

function ratio(load, server) { return micros(load, server) / micros(load, "peer") }

# Sorts list[1] to list[count] by their rank, the highest first.
function sort(list, count, rank,   i, j, moved) {
    for (i = 2; i <= count; i++)
        for (j = i; j > 1 && rank[list[j - 1]] < rank[list[j]]; j--) { moved = list[j]; list[j] = list[j - 1]; list[j - 1] = moved }
}

function heading(title, columns, baseline_column,   cells, count) {
    if (has_baseline) columns = columns " | " baseline_column
    printf "%s## %s\n\n| %s |\n|", tables++ ? "\n" : "", title, columns
    for (count = split(columns, cells, "|"); count; count--) printf " --- |"
    print ""
}

function end_row(baseline_figure) { print has_baseline ? sprintf(" %.2f |", baseline_figure) : "" }

# The loads come worst first.
function add(group, load) {
    if (!members[group]++) worst[group] = load
    logs[group] += log(rank[load])
    if (has_baseline) baseline_logs[group] += log(ratio(load, "baseline"))
}

function print_mean(group, title) {
    if (!members[group]) return
    printf "| %s | %d | %.2f | `%s`, %.1f |", title, members[group], exp(logs[group] / members[group]), worst[group], rank[worst[group]]
    end_row(exp(baseline_logs[group] / members[group]))
}

function print_compared(   i, load) {
    sort(compared, compared_count, rank)
    heading("CPU time for a request, worst first", "load | family | class | KvNode, µs | " peer ", µs | ratio", "ratio of the baseline")
    for (i = 1; i <= compared_count; i++) {
        load = compared[i]
        printf "| `%s` | %s | %s | %.2f | %.2f | %.2f |", load, family[load], class[load], micros(load, "kvnode"), micros(load, "peer"), rank[load]
        end_row(has_baseline ? ratio(load, "baseline") : 0)
        add("all", load)
        add("class " class[load], load)
        add(family[load], load)
    }
    heading("Geometric means by family", "family | loads | ratio to " peer " | worst load", "ratio of the baseline")
    for (i = 1; i <= load_count; i++) if (!printed[family[loads[i]]]++) print_mean(family[loads[i]], family[loads[i]])
    heading("Geometric means by class", "class | loads | ratio to " peer " | worst load", "ratio of the baseline")
    print_mean("all", "all")
    print_mean("class reads", "reads, pipelined or of many elements")
    print_mean("class writes", "writes, pipelined or of many elements")
    print_mean("class single", "single requests")
    print_mean("class noop", "writes that change nothing")
}

function print_alone(   i, load) {
    sort(alone, alone_count, rank)
    heading("Loads without a peer", "load | family | µs | µs at ten times the size | growth", "µs of the baseline")
    for (i = 1; i <= alone_count; i++) {
        load = alone[i]
        printf "| `%s` | %s | %.2f | %.2f | %.1f |", load, family[load], micros(load, "kvnode"), micros(load, "larger"), rank[load]
        end_row(micros(load, "baseline"))
    }
}

END {
    for (i = 1; i <= load_count; i++) {
        load = loads[i]
        if (n[load, "peer"]) {
            compared[++compared_count] = load
            rank[load] = ratio(load, "kvnode")
        } else {
            alone[++alone_count] = load
            rank[load] = micros(load, "larger") / micros(load, "kvnode")
        }
    }
    if (compared_count) print_compared()
    if (alone_count) print_alone()
}
