using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Parts of a file that KvNode does not store. The arrays and the vector set are as Redis 8.8 wrote them.</summary>
public sealed class ForeignRdbTests
{
    private const string AllTags = "04000003017801010500000000000000" + "0202000000000000f83f03000c6162636465666768696a6b6c";
    private const string Inserted = "01010000030178";
    private const string VectorId = "81bde72da2bb1eb400";
    private const string Vectors = VectorId + "02020201025001020005016505023f7f020902010280010000010200022002000200021002000281" + "3f64f92e400f1bbd00";

    // The string k with the value v.
    private const string Plain = "00016b0176";

    [Theory]
    [InlineData("1c", AllTags, "array")]
    [InlineData("1c", Inserted, "array")]
    [InlineData("07", Vectors, "vector set")]
    [InlineData("07", "8145e25238df912c04" + "05027b7d00", "value of the module type ReJSON-RL in version 4")]
    public void AValueIsNamedAndSteppedOver(string type, string value, string name)
    {
        foreach (var copies in (bool[])[false, true])
        {
            using var file = Open(Bytes("REDIS0014", type + "0161" + value + Plain), copies);
            Assert.True(file.MoveNext());
            Assert.Equal(("a", name), (Wire.Text(file.Key), file.UnknownType));
            Assert.Equal(copies, Convert.ToHexStringLower(file.Value) == type + value);
            Assert.True(file.MoveNext());
            Assert.Equal(("k", null), (Wire.Text(file.Key), file.UnknownType));
            Assert.False(file.MoveNext());
        }

        using var runner = new CommandRunner();
        using var payload = new RespWriter();
        payload.Raw(Convert.FromHexString(type + value));
        RdbPayload.Close(payload);
        Assert.Equal($"-ERR Bad data format: KvNode has no {name}\r\n", runner.Run(Wire.Bytes("RESTORE-ASKING"), Wire.Bytes("k"), Wire.Bytes("0"), payload.Written.ToArray()));
    }

    [Fact]
    public void DataOfSlotsAndModulesDoesNotStopTheKeys()
    {
        using var file = Open(Bytes("REDIS0014", $"f7{VectorId}020205017800" + "f44ce40100" + Plain + $"f7{VectorId}020100"));
        Assert.True(file.MoveNext());
        Assert.False(file.MoveNext());
        Assert.Equal(["vectorset"], file.ModuleNotes);
    }

    [Theory]
    [InlineData("REDIS0014", "f301", "attached to a key")]
    [InlineData("VALKEY080", "f30161010a14", "imported slots")]
    [InlineData("REDIS0012", "16016100", "release candidate of Redis 7.4")]
    [InlineData("REDIS0012", "17016100", "release candidate of Redis 7.4")]
    [InlineData("REDIS0014", "1c0161010200", "an array is damaged")]
    [InlineData("REDIS0014", "1c016101000004", "an array is damaged")]
    [InlineData("REDIS0015", "f201", "hash templates of Redis 8.10")]
    [InlineData("REDIS0015", "1e016100", "template of Redis 8.10 (type 30)")]
    [InlineData("REDIS0015", "21016100", "type 33")]
    [InlineData("REDIS0016", "", "version 16 of Redis's")]
    [InlineData("VALKEY081", "", "version 81 of Valkey's")]
    public void WhatCannotBeReadIsNamed(string head, string parts, string message) =>
        Assert.Contains(message, Assert.Throws<RdbFormatException>(() => ReadAll(Bytes(head, parts))).Message, StringComparison.Ordinal);

    [Fact]
    [Trait("Soak", "Parsers")]
    public void DamagedFilesAreRefused() => Fuzz.Run(nameof(DamagedFilesAreRefused), random =>
        Fuzz.Feed(random, [Bytes("REDIS0014", $"1c0161{AllTags}f7{Vectors}070162{Vectors}1c0163{Inserted}")], 2_000, static bytes =>
        {
            try
            {
                ReadAll(bytes);
            }
            catch (Exception e) when (e is RdbFormatException or EndOfStreamException)
            {
                // As it should be.
            }
        }));

    private static void ReadAll(byte[] bytes)
    {
        using var file = Open(bytes);
        while (file.MoveNext())
        {
        }
    }

    private static byte[] Bytes(string head, string parts) => [.. Wire.Bytes(head), .. Convert.FromHexString(parts), 0xFF, .. new byte[8]];

    private static RdbFile Open(byte[] bytes, bool copies = false)
    {
        var file = new RdbFile(new RdbInput(new MemoryStream(bytes).Read), pieceBytes: 100, DataType.EncodingOf) { CopiesUnknown = copies };
        file.Open();
        return file;
    }
}
