using System.Text;

namespace KvNode.Commands.Table;

/// <summary>Redis has a second name for some writes, which only reads. A write that turns out to change nothing runs under that name, and
/// needs no log entry.</summary>
internal static class ReadForm
{
    private const string Suffix = "_RO";

    /// <summary>The read that a command is which does not store its result; null: it stores it.</summary>
    /// <param name="spec">A command that can do both.</param>
    /// <param name="args">Its arguments.</param>
    public static byte[]? Of(CommandSpec spec, CommandArgs args) => KeyPositions.NextTarget(spec, args) > 0 ? null : Rename(spec, args);

    /// <summary>The same arguments behind the name of the read.</summary>
    public static byte[] Rename(CommandSpec spec, CommandArgs args) => args.Behind(1, Encoding.ASCII.GetBytes(spec.Name + Suffix));
}
