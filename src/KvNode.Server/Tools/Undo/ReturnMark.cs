using System.Globalization;
using System.IO.Hashing;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Tools;

/// <summary>Marks the writes by which <c>kvnode restore --into</c> gives a lost key its old value under its own name.</summary>
/// <remarks>The tool corrects such a key if the log shows that a client had deleted it before. A second run must finish that work for a killed one, so the
/// mark is in the log. But the tool must not touch a client's own RESTORE, or a key that the operator has put back from another time on purpose.
/// So the mark is a hash of the chosen time and prefixes. RESTORE carries it as IDLETIME, which KvNode ignores, and a large value in its temporary name.</remarks>
internal sealed class ReturnMark
{
    /// <summary>A temporary name ends with so many digits, and they begin with <see cref="Digits"/>.</summary>
    public const int DraftDigits = 16;

    /// <param name="choice">Any text that is equal only for the runs of one command.</param>
    public ReturnMark(string choice)
    {
        const uint Lowest = 10_000_000;
        var number = Lowest + (XxHash32.HashToUInt32(Encoding.UTF8.GetBytes(choice)) % (9 * Lowest));
        Digits = Encoding.ASCII.GetBytes(number.ToString(CultureInfo.InvariantCulture));
    }

    /// <summary>Eight decimal digits.</summary>
    public byte[] Digits { get; }

    public bool IsIn(CommandSpec row, CommandArgs args) => row.Name switch
    {
        "RESTORE" => args.Count == 7 && args[6].SequenceEqual(Digits),
        "RENAMENX" => args[1].Length > DraftDigits && args[1][^DraftDigits..].StartsWith(Digits),
        _ => false,
    };
}
