using System.Globalization;
using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft.Identity;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Decides whether the replay of a single node may leave out a write that meets damage. The write may have got <c>-CORRUPT</c> before the
/// restart, and then it must be left out again. But the damage may also be newer than the write's reply. A transaction that has moved money from a rotten
/// key to a sound one would then be missing from the sound one, and no read would show that. So the node notes each refusal before it answers, and a
/// replay that would lose any other write ends the start.</summary>
/// <remarks>PERSISTED: the file <c>refused</c> has a line with the entry's index for each write that was refused since the last flush. Apply thread.</remarks>
internal sealed class RefusedWrites(string dataDirectory, Store store, ILogger log)
{
    private const string FileName = "refused";

    // The indexes in the file, and the ones among them that the replay has not met yet.
    private readonly List<ulong> _noted = Read(dataDirectory);
    private readonly List<ulong> _expected = Read(dataDirectory);

    /// <summary>For a node that deletes its state. Its next log has other entries at these indexes.</summary>
    public static void Delete(string directory) => File.Delete(Path.Combine(directory, FileName));

    /// <summary>A client is about to get the error.</summary>
    public void Note(ulong index)
    {
        var durable = store.DurableIndex;
        _ = _noted.RemoveAll(earlier => earlier <= durable);
        _noted.Add(index);
        try
        {
            DurableFile.Replace(dataDirectory, FileName, Encoding.ASCII.GetBytes(string.Join('\n', _noted)));
        }
        catch (IOException e) when (e is not Native.SyncFailedException)
        {
            // The disk is full. That matters only if the node restarts before its next flush.
        }
    }

    /// <param name="logged">The write, or all commands of the transaction.</param>
    /// <exception cref="DiskFormatException">Clients could read keys that lack an acknowledged write.</exception>
    public void CheckReplayed(ulong index, CommandSpec command, ReadOnlySpan<byte> logged, Exception damage)
    {
        if (_expected.Remove(index))
        {
            return;
        }

        if (!ChangesOnlyFailingKey(logged, damage))
        {
            throw new DiskFormatException(
                $"entry {index} of the log cannot be replayed, and a client may have got its reply. Save the sound keys with kvnode salvage, or restore a backup. "
                + $"The reason is that {StoreDamage.FindingOf(damage)}");
        }

        Log.ReplayedWriteLost(log, command.DisplayName, index, StoreDamage.FindingOf(damage));
    }

    private static List<ulong> Read(string directory)
    {
        var path = Path.Combine(directory, FileName);
        var lines = File.Exists(path) ? File.ReadAllLines(path) : [];
        return [.. lines.Select(static line => ulong.TryParse(line, NumberStyles.None, CultureInfo.InvariantCulture, out var index) ? index : 0)];
    }

    /// <summary>Each command for a key whose own record is damaged fails, so nobody can miss the write.</summary>
    private static bool ChangesOnlyFailingKey(ReadOnlySpan<byte> logged, Exception damage)
    {
        var ranges = new ArgRange[16];
        if (!CommandReader.TryParse(logged, ref ranges, out var args, out var consumed) || !CommandTable.Default.TryFindRow(args, out var row))
        {
            return false;
        }

        if (row.Name == "SELECT")
        {
            return ChangesOnlyFailingKey(logged[consumed..], damage);
        }

        if (row is not WriteCommand || damage is not DiskFormatException { Key: { } key, IsOfItem: false })
        {
            return false;
        }

        // A script has no keys here.
        var keys = 0;
        foreach (var at in new KeyPositions(RunAsCommands.SentBy(row, ref args), args))
        {
            keys++;
            if (!args[at].SequenceEqual(key))
            {
                return false;
            }
        }

        return keys > 0;
    }
}
