using System.Text;
using KvNode.Archive.Format;
using KvNode.Commands;
using KvNode.Server.Options;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests.Archive;

public sealed class EncryptionTests : IDisposable
{
    private const string Key = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
    private const string KeyId = "dbc19ea9be52fde6";

    private readonly TempDirectory _directory = new("keys");
    private readonly ModelStore _target = new();
    private readonly KeyedStore _store;

    public EncryptionTests() => _store = new KeyedStore(_target, new ArchiveKeys([new ArchiveKey(Convert.FromHexString(Key))]));

    public void Dispose()
    {
        _store.Dispose();
        _target.Dispose();
        _directory.Dispose();
    }

    /// <summary>Python's package cryptography has made these bytes from the description of the format.</summary>
    [Fact]
    public void TheFormatIsFrozen()
    {
        _target.Objects["a/b"] = Convert.FromHexString(
            "4B564E435259505401000000DBC19EA9BE52FDE66465666768696A6B6C6D6E6F707172737475767778797A7B7C7D7E7F80818283E610F5A2"
            + "D7D60B045AF6761B1BEFF1DE5ED6B910E6A1529AC544");
        Assert.Equal("frozen"u8.ToArray(), Read("a/b"));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(Cipher.ContentBytes - 1)]
    [InlineData(Cipher.ContentBytes)]
    [InlineData(Cipher.ContentBytes + 1)]
    [InlineData(4 * Cipher.ContentBytes)]
    [InlineData(3_000_000)]
    public void ContentComesBackAndNoTwoChunksLookAlike(int bytes)
    {
        var content = Enumerable.Repeat((byte)'x', bytes).ToArray();
        byte[][] stored = [Write("a", content), Write("a", content)];
        Assert.Equal(content, Read("a"));
        Assert.Equal(Cipher.HeaderBytes + bytes + (Cipher.TagBytes * ((bytes / Cipher.ContentBytes) + 1)), stored[0].Length);
        var starts = stored.SelectMany(static all => all.Skip(Cipher.HeaderBytes).Chunk(Cipher.ChunkBytes)).Select(static chunk => Convert.ToHexString(chunk, 0, 16));
        Assert.Distinct(starts, StringComparer.Ordinal);
        Assert.True(stored[0].AsSpan().IndexOf("xxxxxxxx"u8) < 0);
    }

    [Fact]
    public void ChunksCannotBeDroppedRepeatedMovedOrTakenFromAnotherObject()
    {
        var content = new byte[(2 * Cipher.ContentBytes) + 100];
        var (other, earlier, whole) = (Write("b", content), Write("a", content), Write("a", content));
        var (header, chunks) = (whole[..Cipher.HeaderBytes], whole.Skip(Cipher.HeaderBytes).Chunk(Cipher.ChunkBytes).ToArray());
        int[][] orders = [[], [0], [0, 1], [0, 2], [1, 2], [2], [1, 0, 2], [0, 0, 1, 2], [0, 1, 2, 2]];
        byte[][] harmed = [other, [.. whole[..^116], .. earlier[^116..]], .. orders.Select(order => (byte[])[.. header, .. order.SelectMany(at => chunks[at])])];
        Assert.All(harmed, bytes =>
        {
            _target.Objects["a"] = bytes;
            _ = Assert.Throws<InvalidDataException>(() => Read("a"));
        });
    }

    [Fact]
    public void NoFlippedBitPassesOrLooksLikeAnotherKey()
    {
        var whole = Write("a.log", [1, 2, 3]);
        for (var bit = 0; bit < 8 * whole.Length; bit++)
        {
            var bytes = _target.Objects["a.log"] = [.. whole];
            bytes[bit / 8] ^= (byte)(1 << (bit % 8));
            _ = Assert.Throws<InvalidDataException>(() => Read("a.log"));
        }
    }

    [Theory]
    [InlineData("utf-8", "KEY")]
    [InlineData("utf-8", "\uFEFF  KEY \r\n\r\n")]
    [InlineData("utf-8", "# since Monday\nUPPER # new\nKEY\n")]
    [InlineData("utf-16", "\uFEFFKEY\r\n")]
    public void AKeyFileIsReadAsEditorsSaveIt(string encoding, string text) =>
        Assert.Equal(KeyId, BackupKeyFile.Read(FileOf(text, Encoding.GetEncoding(encoding)))!.Ids);

    [Theory]
    [InlineData("", "has no key")]
    [InlineData("# KEY\n", "has no key")]
    [InlineData("KEY0\n", ":1: the line has 65 digits")]
    [InlineData("KEY\n0001020304\n", ":2: the line has 10 digits")]
    [InlineData("0xKEY\n", ":1: character 2 is no hex digit")]
    [InlineData("KEY KEY\n", ":1: character 65 is no hex digit")]
    public void AWrongKeyFileIsNamedWithoutItsText(string text, string message)
    {
        var error = Assert.Throws<TextFileException>(() => BackupKeyFile.Read(FileOf(text, Encoding.UTF8))).Message;
        Assert.Contains(message, error, StringComparison.Ordinal);
        Assert.DoesNotContain(Key[..10], error, StringComparison.Ordinal);
        Assert.DoesNotContain(Key, Assert.Throws<FileNotFoundException>(() => BackupKeyFile.Read(Key)).Message, StringComparison.Ordinal);
    }

    private string FileOf(string text, Encoding encoding)
    {
        File.WriteAllBytes(
            _directory.Sub("key"), encoding.GetBytes(text.Replace("KEY", Key, StringComparison.Ordinal).Replace("UPPER", Key.ToUpperInvariant(), StringComparison.Ordinal)));
        return _directory.Sub("key");
    }

    private byte[] Write(string name, byte[] content)
    {
        using var writer = _store.Create(name);
        writer.Expect(content.Length);
        Assert.InRange(_target.ExpectedBytes, content.Length, 2L * content.Length);
        Array.ForEach([.. content.Chunk(50_001)], piece => writer.Write(piece));
        writer.Commit();
        return _target.Objects[name];
    }

    private byte[] Read(string name)
    {
        using var source = _store.Open(name);
        using var bytes = new MemoryStream();
        source.CopyTo(bytes);
        return bytes.ToArray();
    }
}
