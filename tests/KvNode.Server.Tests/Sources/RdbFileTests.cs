using System.Text.Json.Nodes;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Files that real servers wrote, with every form of value that they have. Beside each stands what is in it.</summary>
public sealed class RdbFileTests
{
    [Theory]
    [InlineData("redis-3.2.11", 25)]
    [InlineData("redis-7.0.15", 28)]
    [InlineData("redis-7.2.6", 28)]
    public void EveryKeyOfARecordedFileIsRead(string name, int keys)
    {
        using var runner = new CommandRunner();
        using var file = Open(name, pieceBytes: int.MaxValue);
        using var payload = new RespWriter();
        var recorded = Recorded(name);
        var read = 0;
        while (file.MoveNext())
        {
            if (file.IsLibrary)
            {
                Assert.StartsWith("#!lua name=lib1", Wire.Text(file.Value), StringComparison.Ordinal);
                continue;
            }

            var expected = recorded[read++];
            Assert.Equal(expected["key"]!.ToString(), Wire.Text(file.Key));
            Assert.Equal(expected["db"]!.GetValue<int>(), file.Database);
            Assert.Equal(expected["expire_ms"]?.GetValue<long>() ?? 0, file.ExpireAtMs);
            payload.Reset();
            payload.Raw(file.Value);
            RdbPayload.Close(payload);
            Assert.Equal("+OK\r\n", DumpTests.Restore(runner, payload.Written.ToArray()));
            var type = expected["type"]!.ToString();
            if (type is "string" or "hash" or "list" or "set")
            {
                Assert.Equal(DumpTests.Expected(expected), DumpTests.Found(runner, type));
            }
        }

        Assert.Equal((keys, keys), (recorded.Length, read));
    }

    [Fact]
    public void ALongCollectionComesInPieces()
    {
        using var whole = Open("redis-7.0.15", int.MaxValue);
        using var pieces = Open("redis-7.0.15", pieceBytes: 1);
        var (keys, further) = (0, 0);
        while (pieces.MoveNext())
        {
            if (pieces.IsFurtherPiece)
            {
                further++;
            }
            else
            {
                Assert.True(whole.MoveNext());
                Assert.Equal(Wire.Text(whole.Key), Wire.Text(pieces.Key));
                keys++;
            }
        }

        Assert.False(whole.MoveNext());
        Assert.True(further > 10, $"{further} further pieces of {keys} keys");
    }

    /// <summary>A source may send anything. Nothing but these exceptions may come of it, and no endless work.</summary>
    [Fact]
    [Trait("Soak", "Parsers")]
    public void DamagedFilesAreRefused() => Fuzz.Run(nameof(DamagedFilesAreRefused), random =>
    {
        var files = ((string[])["redis-3.2.11", "redis-7.0.15", "redis-7.2.6", "redis-7.4.1"]).Select(Bytes).ToArray();
        Fuzz.Feed(random, files, 2_000, bytes =>
        {
            try
            {
                using var file = Open(bytes, random.Next(1, 1000));
                while (file.MoveNext())
                {
                }
            }
            catch (Exception e) when (e is RdbFormatException or EndOfStreamException or ReplyTooLargeException)
            {
                // As it should be.
            }
        });
    });

    private static byte[] Bytes(string name) => File.ReadAllBytes(Path.Combine(TestData.Directory(), name + ".rdb"));

    private static JsonNode[] Recorded(string name) =>
        [.. File.ReadLines(Path.Combine(TestData.Directory(), name + ".rdb.jsonl")).Select(static line => JsonNode.Parse(line)!).Where(static line => line is JsonObject)];

    private static RdbFile Open(string name, int pieceBytes) => Open(Bytes(name), pieceBytes);

    private static RdbFile Open(byte[] bytes, int pieceBytes)
    {
        var stream = new MemoryStream(bytes);
        var file = new RdbFile(new RdbInput(stream.Read), pieceBytes, DataType.EncodingOf);
        file.Open();
        return file;
    }
}
