using KvNode.Testing;
using KvNode.Transfer.ReplicaOf;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>What a source has sent waits in memory, and then in files.</summary>
public sealed class SpoolTests
{
    [Fact]
    public void BytesComeOutAsTheyWentIn() => Seeds.Run(nameof(BytesComeOutAsTheyWentIn), random =>
    {
        using var directory = new TempDirectory("spool");
        using var spool = new Spool(directory.Path);
        var buffer = new byte[1 << 20];
        var (written, read) = (0L, 0L);

        // The reader falls behind by far more than what memory holds, and comes close again.
        foreach (var lead in (long[])[1, 60 << 20, 0, 30 << 20, 0])
        {
            while (written - read < lead)
            {
                var some = buffer.AsSpan(0, random.Next(1, buffer.Length));
                Fill(some, written);
                spool.Write(some);
                written += some.Length;
            }

            while (written - read > lead)
            {
                var some = buffer.AsSpan(0, random.Next(1, buffer.Length));
                some = some[..spool.Read(some)];
                for (var i = 0; i < some.Length; i += 97)
                {
                    Assert.Equal((byte)((read + i) * 31 >> 8), some[i]);
                }

                read += some.Length;
            }

            Assert.Equal(written - read, spool.Waiting);
        }

        // No file has a name, so none is left after a crash.
        Assert.Empty(Directory.GetFiles(directory.Path));
    });

    [Fact]
    public void TheEndComesAfterTheBytes()
    {
        using var directory = new TempDirectory("spool");
        using var spool = new Spool(directory.Path);
        spool.Write("ab"u8);
        spool.End(new IOException("gone"));
        var buffer = new byte[8];
        Assert.Equal(2, spool.Read(buffer));
        Assert.Equal("gone", Assert.Throws<IOException>(() => spool.Read(buffer)).Message);
    }

    private static void Fill(Span<byte> target, long from)
    {
        for (var i = 0; i < target.Length; i++)
        {
            target[i] = (byte)((from + i) * 31 >> 8);
        }
    }
}
