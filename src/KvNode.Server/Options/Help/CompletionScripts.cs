namespace KvNode.Server.Options;

/// <summary>The scripts of <c>kvnode completion</c>. They ask the program, so a saved one stays right after an upgrade.</summary>
internal static class CompletionScripts
{
    private const string Bash = """
        _kvnode() {
            local word line words=()
            # Bash makes three words of --flag=value.
            for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
                [[ $word == = ]] || words+=("$word")
            done
            COMPREPLY=()
            while IFS= read -r line; do
                COMPREPLY+=("${line%%$'\t'*}")
            done < <("${1/#\~/$HOME}" --complete "${words[@]}" "$2" 2>/dev/null)
        }
        complete -o default -F _kvnode kvnode
        """;

    private const string Zsh = """
        #compdef kvnode
        _kvnode() {
            local -a found
            found=(${(f)"$(${~words[1]} --complete "${(@)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null)"})
            if (( $#found )); then
                found=("${(@)found/$'\t'/:}")
                _describe kvnode found
            else
                compset -P '-*='
                _files
            fi
        }
        if [[ $funcstack[1] == _kvnode ]]; then
            _kvnode "$@"
        else
            compdef _kvnode kvnode
        fi
        """;

    private const string Fish = """
        function __kvnode_complete
            set -l words (commandline -opc)
            set -l word (commandline -ct)
            set -l program (string replace -r '^~' $HOME -- $words[1])
            set -e words[1]
            set -g __kvnode_found ($program --complete $words "$word" 2>/dev/null)
            set -q __kvnode_found[1]
        end
        complete -c kvnode -n __kvnode_complete -f -a '$__kvnode_found'
        """;

    public static string[] Shells => ["bash", "zsh", "fish"];

    /// <returns>Null for another shell.</returns>
    public static string? Of(string shell) => shell switch
    {
        "bash" => Bash,
        "zsh" => Zsh,
        "fish" => Fish,
        _ => null,
    };
}
