using System.Text.RegularExpressions;
using KvNode.Commands.Types;
using KvNode.Storage;
using Xunit;

namespace KvNode.Tidy;

/// <summary>A type of value is one folder and one line: no other code knows a collection's type, or reads its items.</summary>
public sealed partial class DataTypeTests
{
    private const string Types = "src/KvNode.Commands/Types/";

    // The system database keeps its maps as hashes, so a feature may open one.
    private const string OfSystemMaps = "Hash";

    // The store knows the tag of a collection whose members expire, because such a key goes with its last member.
    private const string OfItemTimes = "src/KvNode.Storage/Keyspace/ItemTimes.cs";

    // The store knows the tag of documents, because it compresses their text.
    private const string OfDocuments = "src/KvNode.Storage/Keyspace/ValueLayout.cs";

    // Search is defined on hashes and JSON. Its index is a hash of its own, whose postings it writes without a lookup.
    private const string OfSearch = "src/KvNode.Search/Records/";

    // These serve all types alike, and know the meaning of no item.
    private static readonly string[] ItemCarriers =
    [
        "src/KvNode.Storage/",
        "src/KvNode.Commands/Table/Costs/RecordFinders.cs",
        "src/KvNode.Commands/Table/Values/DataType.cs",
        "src/KvNode.Commands/Table/Values/ICommandSink.cs",
        "src/KvNode.Commands/Table/Values/IItemSource.cs",
        "src/KvNode.Commands/Table/Values/MemberOrder.cs",
    ];

    private static readonly string[] Collections =
        [.. DataTypes.All.Where(static type => type.Layout.Tag != ValueKind.String).Select(static type => type.GetType().Name[..^"Type".Length])];

    private static IEnumerable<string> Outside =>
        SourceTree.Under(["src"], ".cs").Where(static file => !file.StartsWith(Types, StringComparison.Ordinal) && !file.StartsWith(OfSearch, StringComparison.Ordinal));

    [Fact]
    public void StorageKnowsOnlyTheTagOfStrings() => Assert.Equal([ValueKind.String], Enum.GetValues<ValueKind>());

    [Fact]
    public void NoCollectionIsNamedOutsideTypes()
    {
        var types = string.Join('|', Collections);
        var values = string.Join('|', Collections.Where(static name => name != OfSystemMaps));
        var named = new Regex(
            $@"(?<![\w.])(?:{types})Type\.\w|\b(?:is|as|new) (?:{types})Type\b|\b(?:{values})Value\b|\b(?:cx|\w*[dD]b|\w*[vV]iew)\.(?:{values})\(|\(ValueKind\)\d",
            RegexOptions.None, TimeSpan.FromMinutes(1));
        SourceTree.ExpectNone(SourceTree.LinesWhere(Outside.Where(static file => file is not (OfItemTimes or OfDocuments)), named.IsMatch));
    }

    [Fact]
    public void OnlyATypeReadsItsItems() => SourceTree.ExpectNone(SourceTree.LinesWhere(
        Outside.Where(static file => !ItemCarriers.Any(path => file.StartsWith(path, StringComparison.Ordinal))), ItemAccess().IsMatch));

    /// <summary>A new type would fall into the default arm, and be taken for another one.</summary>
    [Fact]
    public void NoSwitchIsOverTypes() => SourceTree.ExpectNone(SourceTree.LinesWhere(SourceTree.Under(["src"], ".cs"), SwitchArm().IsMatch));

    [GeneratedRegex(@"\bItemsOf(?:Key)?\b|\bnew Collection\(|\bCollection [_a-z]\w*\s*[=;,)]")]
    private static partial Regex ItemAccess();

    [GeneratedRegex(@"\bcase (?:\w+Type\.Tag|ValueKind\.\w+)\b|(?:\w+Type\.Tag|\bValueKind\.\w+) =>")]
    private static partial Regex SwitchArm();
}
