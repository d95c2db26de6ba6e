using System.Text;
using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Conformance.Front;

/// <summary>Sends a pipeline to a front, and then to a standalone node without the commands that the front has refused. All other replies must be equal.</summary>
/// <remarks>A refused command that had an effect shows in the later replies.</remarks>
/// <param name="mayCrossSlots">False: all keys have one tag, so CROSSSLOT is a fault.</param>
internal sealed partial class Comparison(RespClient front, RespClient standalone, bool mayCrossSlots)
{
    private bool _isInTransaction;

    public List<string> Differences { get; } = [];

    /// <summary>The names of the refused commands.</summary>
    public List<string> Refused { get; } = [];

    public int Compared { get; private set; }

    /// <summary>The errors that a front may give where one cluster gives none. The manual lists each.</summary>
    [GeneratedRegex("""
        -ERR\ '[^']+'\ (works\ only\ at\ a\ data\ port|is\ not\ allowed\ in\ a\ transaction\ over\ shards)
        | -EXECABORT\ .*is\ not\ allowed\ in\ a\ transaction\ over\ shards
        | -ERR\ [^\r]+\ is\ not\ allowed\ in\ (cluster\ mode|a\ shard) | -ERR\ Copying\ to\ another\ database
        | -ERR\ Script\ attempted\ to\ (run|access\ a\ key,) | -CROSSSLOT\ \w+\ is\ not\ atomic
        | -ERR\ (BY|GET)\ option\ of\ SORT\ denied | -ERR\ an\ index\ cannot\ have\ keys\ of\ spread-keys | -ERR\ This\ instance\ has\ cluster\ support\ disabled
        """, RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture)]
    public static partial Regex Refusal();

    [GeneratedRegex("-CROSSSLOT Keys|-ERR Script attempted to access keys that do not hash")]
    public static partial Regex CrossSlot();

    public void Run(IReadOnlyList<RespArgument[]> commands, Func<RespArgument[], string, string>? comparable = null)
    {
        foreach (var command in commands)
        {
            front.Send(command);
        }

        front.Flush();
        string[] found = [.. commands.Select(_ => Encoding.Latin1.GetString(front.ReadRaw()))];
        bool[] isCompared = [.. commands.Select((command, i) => SendToStandalone(command, found[i]))];
        standalone.Flush();
        foreach (var (i, command) in commands.Index())
        {
            var wanted = Encoding.Latin1.GetString(standalone.ReadRaw());
            if (isCompared[i] && wanted != found[i] && (comparable is null || comparable(command, wanted) != comparable(command, found[i])))
            {
                Differences.Add($"{Print(command)}\n  node  {Print(wanted)}\n  front {Print(found[i])}\n  after {Print(string.Join("; ", commands.Take(i).TakeLast(8).Select(Print)))}");
            }
        }
    }

    public static string NameOf(RespArgument[] command) => Encoding.Latin1.GetString(command[0].Span).ToUpperInvariant();

    public static string Print(string bytes) => string.Concat(bytes.Replace("\r\n", " ", StringComparison.Ordinal).Take(400).Select(static c => c is >= ' ' and <= '~' ? c : '?'));

    private static string Print(RespArgument[] command) => Print(string.Join(' ', command.Select(static word => Encoding.Latin1.GetString(word.Span))));

    /// <returns>False: the node gets a substitute, which has the effect of the refusal on a transaction.</returns>
    private bool SendToStandalone(RespArgument[] command, string reply)
    {
        var name = NameOf(command);
        var wasInTransaction = _isInTransaction;
        _isInTransaction = name == "MULTI" ? wasInTransaction || reply[0] == '+' : wasInTransaction && name is not ("EXEC" or "DISCARD" or "RESET");
        if (reply[0] == '-' && (Refusal().IsMatch(reply) || (mayCrossSlots && CrossSlot().IsMatch(reply))))
        {
            Refused.Add(name);
            standalone.Send(name == "EXEC" ? "DISCARD" : "NO-SUCH-COMMAND");
            return false;
        }

        Compared++;
        standalone.Send(command);
        return true;
    }
}
