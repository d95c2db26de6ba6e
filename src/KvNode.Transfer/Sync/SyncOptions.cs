using System.Security.Cryptography;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Protocol.Client;

namespace KvNode.Transfer.Sync;

/// <summary>A sync that somebody wants.</summary>
/// <param name="File">A file of keys instead of the source; null: none.</param>
/// <param name="Name">Names the sync at the target: the same one goes on where it was, and another one begins anew.</param>
/// <param name="Pair">The wishes of the person who wants it.</param>
internal sealed record SyncOptions(ServerAddress? Source, string? File, ServerAddress Target, string Name, SyncPair Pair)
{
    public required SyncRules Rules { get; init; }

    /// <summary>The end of <see cref="Name"/> that stands for the rules.</summary>
    public string Mark { get; init; } = "";

    /// <summary>All keys are copied anew if the target has them from a full sync with another number.</summary>
    public int Number { get; init; }

    /// <param name="source">Null: the pair names a file.</param>
    public static SyncOptions Of(SyncPair pair, ServerAddress? source, ServerAddress target)
    {
        var keys = new SyncKeys(pair.Only, pair.Except, pair.Renames);
        var name = source?.ToString() ?? Path.GetFileName(pair.Source);
        var mark = pair.Rules.Length == 0 ? "" : "/" + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(pair.Rules)))[..8];
        return new SyncOptions(source, source is null ? pair.Source : null, target, name + mark, pair)
        {
            Mark = mark,
            Rules = new SyncRules(keys, pair.Databases.ToDictionary(static numbers => numbers.Source, static numbers => numbers.Target)),
        };
    }
}
