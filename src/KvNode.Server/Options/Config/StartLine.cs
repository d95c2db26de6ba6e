namespace KvNode.Server.Options;

/// <summary>The arguments, variables and files from which a node has its options.</summary>
internal sealed record StartLine(string[] Arguments, Func<string, string?> Environment, SettingFiles Files)
{
    /// <inheritdoc cref="CommandLine.Variables"/>
    public IReadOnlyList<string> Variables { get; init; } = [];

    /// <summary>The result of the next start, if a file had these bytes then.</summary>
    public Invocation ParseWith(string fullPath, byte[] bytes) => new CommandLine(Environment, Files.With(fullPath, bytes)) { Variables = Variables }.Parse(Arguments);
}
