using KvNode.Commands.Projections;
using KvNode.Commands.Settings;
using KvNode.Storage;

namespace KvNode.Search;

/// <summary>The indexes and their aliases in a view. Any thread.</summary>
/// <remarks>PERSISTED, in the system database:
/// <code>
/// 'd' name   -> the index's FT.CREATE in RESP, with the fields of each FT.ALTER
/// 'x' name   -> a hash: see Items
/// 'a' alias  -> name
/// </code></remarks>
internal static class IndexCatalog
{
    public const byte DefinitionLetter = (byte)'d';
    public const byte AliasLetter = (byte)'a';
    public const byte ItemsLetter = (byte)'x';

    public static byte[] KeyOf(byte letter, string name) => $"{(char)letter}{name}".ToBytes();

    public static List<string> Names(KeyspaceView view) => SystemDatabase.ReadAll(view, [DefinitionLetter]).ConvertAll(static stored => stored.Key.AsSpan(1).ToText());

    /// <summary>Empty: there is no index of this name.</summary>
    public static ReadOnlySpan<byte> DefinitionOf(KeyspaceView view, string name) => TryGet(view, DefinitionLetter, name, out var definition) ? definition : default;

    /// <summary>Null: there is no such alias.</summary>
    public static string? TargetOf(KeyspaceView view, string alias) => TryGet(view, AliasLetter, alias, out var name) ? name.ToText() : null;

    /// <summary>The TTLs of an index's documents, and the position of its backfill.</summary>
    public static ProjectionRecords TimesOf(string name) => new(KeyOf(DefinitionLetter, name));

    public static void Remove(WriteView view, string name)
    {
        using var system = new SystemDatabase(view);
        _ = view.Remove(KeyOf(DefinitionLetter, name));
        _ = view.Remove(KeyOf(ItemsLetter, name));
        TimesOf(name).Clear(view);
        foreach (var (alias, _) in SystemDatabase.ReadAll(view, [AliasLetter]).Where(alias => alias.Value.ToText() == name))
        {
            _ = view.Remove(alias);
        }
    }

    private static bool TryGet(KeyspaceView view, byte letter, string name, out ReadOnlySpan<byte> record)
    {
        using var system = new SystemDatabase(view);
        record = default;
        return name.Length <= SearchLimits.NameBytesMax && view.TryGetRecord(KeyOf(letter, name), out record);
    }
}
