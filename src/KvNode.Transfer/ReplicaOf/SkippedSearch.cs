using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>Leaves out the search commands of a source, and names each once. Indexes do not travel between servers.</summary>
/// <remarks>RediSearch replicates other names than its clients send, such as <c>_FT._CREATEIFNX</c>. So the prefix decides, and no row of the table.</remarks>
internal sealed class SkippedSearch(Action<string> say)
{
    private const int NamesMax = 100;
    private const int NameBytesMax = 50;

    private readonly HashSet<string> _named = [with(StringComparer.Ordinal)];

    public static bool Covers(CommandArgs args) => args[0].TrimStart((byte)'_') is [(byte)'F' or (byte)'f', (byte)'T' or (byte)'t', (byte)'.', ..] and { Length: <= NameBytesMax };

    public bool TrySkip(CommandArgs args)
    {
        var name = Covers(args) ? Encoding.Latin1.GetString(args[0]).ToUpperInvariant() : null;
        if (name is not null && _named.Count < NamesMax && _named.Add(name))
        {
            say($"{name} is skipped, because search indexes are not copied");
        }

        return name is not null;
    }
}
