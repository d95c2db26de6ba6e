namespace KvNode.Server.Options;

/// <summary>The flags, variables and lines of a node that concern the whole cluster.</summary>
/// <param name="Values">By name, as CONFIG GET would show them.</param>
/// <param name="Source">The Redis of <c>replicaof</c>; null for none.</param>
internal sealed record WantedSettings(IReadOnlyDictionary<string, string> Values, WantedSource? Source)
{
    public static WantedSettings None { get; } = new(new Dictionary<string, string>(StringComparer.Ordinal), Source: null);

    /// <summary>The values as they were typed, with one character for each byte. Only they show whether a namespace's line names its keys.</summary>
    public IReadOnlyDictionary<string, string> Typed { get; init; } = new Dictionary<string, string>(StringComparer.Ordinal);

    /// <summary>The names whose values come from a file; null without a file.</summary>
    public IReadOnlySet<string>? OfFiles { get; init; }

    /// <summary>The rule with the hash of the password of <c>default</c>, if the command line begins with <c>redis-server</c>. Else null.</summary>
    public string? Password { get; init; }
}

internal sealed record WantedSource(string Host, int Port)
{
    public string Address => $"{Host}:{Port}";
}
