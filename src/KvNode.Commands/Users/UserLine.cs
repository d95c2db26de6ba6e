namespace KvNode.Commands.Users;

/// <summary>A line <c>user NAME RULE ...</c> of an ACL file or of a configuration file.</summary>
/// <param name="source"><c>file:line</c>, for messages.</param>
/// <param name="words">The words after <c>user</c>: the name, and then the rules.</param>
internal sealed class UserLine(string source, IReadOnlyList<byte[]> words)
{
    public string Source { get; } = source;

    public IReadOnlyList<byte[]> Words { get; } = words;
}
