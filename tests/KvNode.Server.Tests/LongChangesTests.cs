using KvNode.Commands;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;
using KvNode.Testing;
using KvNode.Transfer;
using KvNode.Transfer.Replicas;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The changes of one entry have the same bytes in memory and in a file, and the same length on a node that has room for neither.</summary>
public sealed class LongChangesTests : IDisposable
{
    private const int NameBytes = 20_000;
    private const int KeysPerPiece = TransferLimits.ChangesPieceBytes / NameBytes;

    private readonly TempDirectory _directory = new("long-changes");

    private enum Room
    {
        Memory,
        File,
        None,
    }

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task RandomChangesAndUndosLeaveTheCommandsOfAPlainList()
    {
        var seed = Seeds.Next(nameof(RandomChangesAndUndosLeaveTheCommandsOfAPlainList));
        for (var story = seed; story != seed + 8; story++)
        {
            var inMemory = await On(Room.Memory, () => Tell(new Random(story)));
            Assert.Equal((story, inMemory), (story, await On(Room.File, () => Tell(new Random(story)))));
            Assert.Equal((story, inMemory), (story, await On(Room.None, () => Tell(new Random(story)))));
        }
    }

    [Theory]
    [InlineData(KeysPerPiece - 1, "PDEL k*")]
    [InlineData(KeysPerPiece + 2, "PDEL k*")]
    [InlineData(5 * KeysPerPiece, "PDEL k*")]
    [InlineData(5 * KeysPerPiece, "SET a 1;PDEL k*1;PDEL k*;SET b 2")]
    [InlineData(5 * KeysPerPiece, "BF.ADD k0001 x;PDEL k*;SET b 2")]
    public async Task ATapGetsEachByteInPiecesAndAllNodesHaveOneOffset(int keys, string commands)
    {
        var inMemory = await On(Room.Memory, () => Apply(Room.Memory, keys, commands));
        Assert.InRange(inMemory.Tapped!.Length, keys * NameBytes, int.MaxValue);
        Assert.Equal(inMemory, await On(Room.File, () => Apply(Room.File, keys, commands)));
        if (commands.StartsWith("BF", StringComparison.Ordinal))
        {
            _ = await Assert.ThrowsAsync<EntryMemoryException>(() => On(Room.None, () => Apply(Room.None, keys, commands)));
        }
        else
        {
            Assert.Equal(keys < KeysPerPiece ? inMemory : inMemory with { Tapped = null }, await On(Room.None, () => Apply(Room.None, keys, commands)));
        }
    }

    [Fact]
    public void ExpiredKeysWithLongNamesWaitInTheStore()
    {
        var (expired, name) = (new ExpiredForReplicas(), new byte[TransferLimits.ReplicaExpiredBytesMax - 1]);
        expired.Add([new ExpiredKey(0, name)]);
        Assert.False(expired.IsFull);
        expired.Add([new ExpiredKey(0, [1])]);
        Assert.True(expired.IsFull);
        expired.Remove(0, [1]);
        Assert.False(expired.IsFull);
    }

    private static byte[] NameOf(int number) => Wire.Bytes($"{number}".PadRight(NameBytes, 'n'));

    /// <returns>The length of the commands.</returns>
    private static int Tell(Random random)
    {
        using var changes = new ChangeWriter();
        var expected = new List<string>();
        var marks = new Stack<(int Mark, int Count)>();
        for (int step = 0, key = 0; step < 12; step++)
        {
            marks.Push((changes.Mark(), expected.Count));
            var (database, isRemoval) = (random.Next(2), random.Next(3) > 0);
            for (var left = random.Next(KeysPerPiece); left >= 0; left--)
            {
                expected.Add($"{database} {(isRemoval ? "DEL" : "SET")} {++key}");
                if (isRemoval)
                {
                    changes.Remove(database, NameOf(key));
                }
                else
                {
                    changes.SetString(database, NameOf(key), "v"u8, expireAtMs: 0);
                }
            }

            while (random.Next(3) == 0 && marks.TryPop(out var undone))
            {
                changes.UndoTo(undone.Mark);
                expected.RemoveRange(undone.Count, expected.Count - undone.Count);
            }
        }

        _ = changes.End();
        if (!changes.HasDropped)
        {
            Assert.Equal(expected, Describe(changes.Written));
            Assert.Equal(changes.Length, changes.Written.Length);
        }

        return changes.Length;
    }

    private static List<string> Describe(ReadOnlySpan<byte> commands)
    {
        var (lines, database) = (new List<string>(), "0");
        while (!commands.IsEmpty)
        {
            var args = CommandReader.Parse(commands[..ReplyReader.LengthOfFirst(commands)]);
            commands = commands[args.Raw.Length..];
            var name = Wire.Text(args[0]);
            if (name == "SELECT")
            {
                database = Wire.Text(args[1]);
                continue;
            }

            for (var i = 1; i < (name == "DEL" ? args.Count : 2); i++)
            {
                lines.Add($"{database} {name} {Wire.Text(args[i]).TrimEnd('n')}");
            }
        }

        return lines;
    }

    private Task<T> On<T>(Room room, Func<T> run) => NodeScope.RunGuestAsync(() =>
    {
        NodeScope.Current.Spill = room == Room.Memory ? null : (room == Room.File ? _directory.Path : _directory.Sub("missing"), 1 << 20, 1 << 20);
        return Task.FromResult(run());
    });

    /// <returns>The bytes of the tap are null if it has learned of a loss.</returns>
    private (long Offset, string? Tapped) Apply(Room room, int keys, string commands)
    {
        using var node = new CopyNode(_directory.Sub($"{room}")) { Level = ClusterLevel.OfThisProgram };
        _ = node.Run([.. Enumerable.Range(0, keys).Select(static i => $"SET k{Wire.Text(NameOf(i))}{i % 3} v"), "REPLICAS"]);
        var stream = node.Node.State.Replicas;
        using var tap = stream.Taps.Open(stream.Backlog, new(stream.Backlog!.History, stream.Backlog.End))!;
        var tapped = new MemoryStream();
        tap.Moved = () =>
        {
            Assert.InRange(tap.WaitingBytes, -1, 2 * TransferLimits.ChangesPieceBytes);
            var piece = new byte[Math.Max(0, tap.WaitingBytes)];
            for (var count = 0; count < piece.Length;)
            {
                count += tap.Read(piece.AsSpan(count));
            }

            Assert.True(piece is [] or [(byte)'*', .., (byte)'\n']);
            tapped.Write(piece);
        };
        _ = node.Run(commands.Split(';'));
        _ = node.Run("SET later 1");
        using var view = node.Store.OpenView();
        Assert.Equal(ReplicationPosition.In(view).Offset, stream.Backlog.End);
        return (stream.Backlog.End, tap.WaitingBytes < 0 ? null : Wire.Text(tapped.ToArray()));
    }
}
