namespace KvNode.Server.Options;

/// <summary>Finds the value of a flag that the parser has not seen: in its variable, in a file, or among Redis's directives.</summary>
internal sealed class FlagSources(Func<string, string?> environment)
{
    /// <summary>Of the line that is being parsed; null for none.</summary>
    public ConfigFile? File { get; set; }

    /// <returns>Null: the flag has its default.</returns>
    public (string Source, string Text)? ValueOf(ISetting setting)
    {
        var line = File?.ValueOf(setting.Flag);
        if (line?.Origin != ConfigOrigin.Argument && environment(setting.Variable) is { Length: > 0 } text)
        {
            return (setting.Variable, text);
        }

        return line is var (source, value, _) ? (source, value) : null;
    }
}
