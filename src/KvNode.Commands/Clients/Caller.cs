namespace KvNode.Commands.Clients;

/// <summary>A user without its rights, for rows and contexts. Rights are sets of rows, so only code above the table can name them.</summary>
/// <remarks>Every caller is a <c>User</c>.</remarks>
internal abstract class Caller(string name)
{
    /// <summary>One character for each byte.</summary>
    public string Name { get; } = name;
}
