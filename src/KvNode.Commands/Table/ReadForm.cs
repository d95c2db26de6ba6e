using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table;

/// <summary>Redis has a second name for some writes, which only reads. A write that turns out to change nothing runs under that name, and
/// needs no log entry.</summary>
internal static class ReadForm
{
    private const string Suffix = "_RO";

    public static byte[] NameOf(CommandSpec write) => Encoding.ASCII.GetBytes(write.Name + Suffix);

    /// <summary>Null: the command is no write's read form.</summary>
    public static byte[]? NameOfWrite(CommandSpec read) =>
        read.Name.EndsWith(Suffix, StringComparison.Ordinal) ? Encoding.ASCII.GetBytes(read.Name[..^Suffix.Length]) : null;

    /// <summary>The same arguments behind the name of the read.</summary>
    public static byte[] Rename(CommandSpec spec, CommandArgs args) => args.Behind(1, NameOf(spec));
}
