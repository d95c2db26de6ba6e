# Turns a unit into a plan for confine.c. The input is the output of "systemd-analyze syscall-filter", then the unit and its drop-ins.
# A setting that this file does not know is an error, so no line of the unit goes untried by mistake.
#   package     the directory with the package's files
#   state       the directory behind StateDirectory= and RuntimeDirectory=, or nothing
#   run         the setting with the command, such as ExecStart, or nothing for a command of the caller

function fail(text) {
    print "confine: " text >"/dev/stderr"
    failed = 1
    exit 78
}

function mark(name, is_allowed,    members, count, i) {
    if (name !~ /^@/) {
        calls[name] = is_allowed
        return
    }
    if (!(name in groups)) fail("systemd has no group " name)
    count = split(groups[name], members, " ")
    for (i = 1; i <= count; i++) mark(members[i], is_allowed)
}

function each(verb, list,    items, count, i, lines) {
    count = split(list, items, " ")
    for (i = 1; i <= count; i++) lines = lines verb " " items[i] "\n"
    return lines
}

function filter(list,    is_allowed, names, count, i) {
    is_allowed = !sub(/^~/, "", list)
    if (!has_filter++) {
        if (!is_allowed) fail("the first SystemCallFilter= must be a list of allowed calls")
        mark("@default", 1)
    }
    count = split(list, names, " ")
    for (i = 1; i <= count; i++) mark(names[i], is_allowed)
}

function variables_in(path,    line, lines) {
    sub(/^-/, "", path)
    if (path ~ /^\/etc\//) path = package path
    while ((getline line <path) > 0) if (line ~ /^[A-Za-z_]+[A-Za-z_0-9]*=/) lines = lines "set " line "\n"
    return lines
}

# Blanks divide words, except between double quotes.
function print_words(command,    word) {
    gsub(/\$MAINPID/, ENVIRON["MAINPID"], command)
    while (match(command, /"[^"]*"|[^ ]+/)) {
        word = substr(command, RSTART, RLENGTH)
        command = substr(command, RSTART + RLENGTH)
        gsub(/"/, "", word)
        print "word " word
    }
}

FNR == NR {
    if (/^@/) groups[group = $1] = ""
    else if (/^ +[@a-z_]/) groups[group] = groups[group] " " $1
    next
}
/^\[/ { section = $0 }
section != "[Service]" || !/^[A-Z]/ { next }
{
    key = value = $0
    sub(/=.*/, "", key)
    sub(/^[^=]*=/, "", value)
}

key == "StateDirectory" { if (state) taken = taken "own /var/lib/" value " " state "/data\n"; next }
key == "RuntimeDirectory" { if (state) taken = taken "own /run/" value " " state "/run\n"; next }
key == "ReadWritePaths" { taken = taken each("writable", value); next }
$0 == "ProtectSystem=strict" { protected = "read-only /\n"; next }
$0 == "PrivateTmp=yes" { hidden = hidden "empty /tmp mode=1777\nempty /var/tmp mode=1777\n"; next }
$0 == "ProtectHome=yes" { hidden = hidden "empty /home mode=755\nempty /root mode=755\n"; next }
key == "ProtectProc" { hidden = hidden "processes hidepid=" value "\n"; next }

key == "WorkingDirectory" { service = service "directory " value "\n"; next }
key == "UMask" { service = service "mask " value "\n"; next }
key == "LimitNOFILE" { service = service "files " value "\n"; next }
key == "Environment" { service = service each("set", value); next }
key == "EnvironmentFile" { files = files variables_in(value); next }
key ~ /^Exec(Start|Reload)$/ { commands[key] = value; next }

key == "SystemCallFilter" { filter(value); next }
key == "SystemCallErrorNumber" { rules = rules "errno " value "\n"; next }
key == "RestrictAddressFamilies" { rules = rules each("narrow", value); next }
/^(LockPersonality|MemoryDenyWriteExecute|Restrict(Namespaces|Realtime|SUIDSGID))=yes$/ { rules = rules "narrow " key "\n"; next }

# These hold anyway for a user without rights, on a read-only root and under a list of allowed calls.
/^(User=kvnode|Group=kvnode|CapabilityBoundingSet=|NoNewPrivileges=yes|SystemCallArchitectures=native|PrivateDevices=yes)$/ { next }
/^Protect(Clock|ControlGroups|Hostname|KernelLogs|KernelModules|KernelTunables)=yes$/ { next }

# These say what systemd does before and after the process.
key ~ /^(Type|NotifyAccess|StateDirectoryMode|RemoveIPC|Restart|RestartSec|RestartPreventExitStatus)$/ { next }

{ fail("tests/confine/plan.awk cannot imitate " $0) }

END {
    if (failed) exit 78
    printf "%soverlay /usr %s/usr\n%s", taken, package, protected
    printf "empty /var/lib mode=755\nempty /run mode=755\n%sattach all\n%s", hidden, rules
    for (call in calls) if (calls[call]) print "allow " call
    if (run) {
        printf "unset *\nset PATH=/usr/sbin:/usr/bin\nset INVOCATION_ID=1\n%s%s", service, files
        print_words(commands[run])
    } else {
        printf "%s", each("unset", "HOME USER LOGNAME XDG_CACHE_HOME XDG_CONFIG_HOME XDG_DATA_HOME DOTNET_ROOT KVNODE_DEB")
    }
}
