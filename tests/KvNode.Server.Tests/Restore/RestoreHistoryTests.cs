using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Server.Options;
using KvNode.Server.Tools;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Three engines archive random writes of all commands, while their leader changes and their level rises. A restore to an entry
/// gives the state that a member had after that entry: keys, revisions, users, scripts, the clock and the engine's own bytes.</summary>
public sealed class RestoreHistoryTests : IAsyncDisposable
{
    private const int Rounds = 8;
    private const int StepsPerRound = 30;

    // Random operands seldom make these.
    private static readonly string[] Staples =
    [
        "SET s v PX 20", "HSET h f 1 g 2", "RPUSH l 1 2", "SADD t 1 2", "ZADD z 1 m", "XADD x * f 1", "PFADD p 1", "PEXPIRE l 30", "HPEXPIRE h 10 FIELDS 1 f",
        "EVAL return(redis.call('SET','r',math.random(1e9)..redis.call('TIME')[2])) 0",
    ];

    private readonly TempDirectory _directory = new("restore");
    private readonly RigNode[] _nodes = new RigNode[3];
    private readonly Dictionary<ulong, (StoreDigest Digest, string Keys)> _live = [];

    private string Archive => _directory.Sub("archive");

    private RigNode? Leader => Array.Find(_nodes, static node => node.Status.Role == RaftRole.Leader);

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task ARestoreToAnyEntryHasTheLiveDigestOfThatEntry()
    {
        var random = new Random(Seeds.Next(nameof(RestoreHistoryTests)));
        await LiveAsync(random);
        await StopAsync();

        // With the first backup alone, the replay passes all leaders and the upgrade.
        var longWay = _directory.Sub("long");
        _ = Tool.RunOk("cp", ["-a", Archive, longWay]);
        Array.ForEach([.. Directory.GetFiles(longWay, "*.bin", SearchOption.AllDirectories).Order(StringComparer.Ordinal).Skip(1)], File.Delete);

        ulong[] indexes = [.. _live.Keys];
        random.Shuffle(indexes);
        Assert.InRange(indexes.Length, 200, int.MaxValue);
        Assert.InRange(_live.Values.Select(static live => live.Digest.Term).Distinct().Count(), 3, int.MaxValue);
        _ = Parallel.ForEach(indexes[..200], new ParallelOptions { MaxDegreeOfParallelism = 4 }, index => Restore(index % 2 == 0 ? Archive : longWay, index));
    }

    /// <summary>The users' keys with their revisions and TTLs.</summary>
    private static string KeysOf(KeyspaceView view)
    {
        List<string> lines = [];
        for (view.Database = 0; view.Database < StoreLimits.Databases; view.Database++)
        {
            using var keys = view.Scan(default);
            while (keys.MoveNext())
            {
                lines.Add($"{view.Database} {Wire.Text(keys.Key)} {(view.IsFeed(keys.Key) ? "feed" : keys.Info)}");
            }
        }

        return string.Join('\n', lines);
    }

    private static List<(int Database, byte[] Raw)> WritesOf(Random random, CommandFuzz fuzz, int level)
    {
        List<(int, byte[])> writes = [];
        using var refusal = new RespWriter();
        for (var count = random.Next(1, 8); writes.Count < count; refusal.Reset())
        {
            var (raw, ranges) = Wire.Encode(random.Next(4) == 0 ? [.. Staples[random.Next(Staples.Length)].Split(' ').Select(Wire.Bytes)] : fuzz.Next());
            var args = new CommandArgs(raw, ranges);

            // A command for all keys is rare, or there would hardly be any.
            if (CommandTable.Default.Admit(args, refusal, valueBytesMax: 1 << 20) is WriteCommand row
                && row.Level <= level
                && (!row.Flags.HasFlag(CommandFlags.AnyKey) || row.KeyRules.CountAt != 0 || random.Next(20) == 0))
            {
                writes.Add((random.Next(4) == 0 ? random.Next(3) : 0, raw));
            }
        }

        return writes;
    }

    private async Task LiveAsync(Random random)
    {
        for (var i = 0; i < _nodes.Length; i++)
        {
            await StartAsync(i, ClusterLevel.Minimum, port: 0);
            await _nodes[i].SeesAsync(voters: i + 1);
        }

        await _nodes[0].UntilAsync(() => Leader?.Archiver!.Status.FullBackupMs > 0, static () => "there is no full backup");
        var fuzz = new CommandFuzz(random, static row => row is WriteCommand) { IsSmall = true };
        for (var round = 0; round < Rounds || _live.Count < 200; round++)
        {
            if (round is >= 2 and < 5)
            {
                await _nodes[round - 2].Engine.HandOverAsync();
                await _nodes[round - 2].DisposeAsync();
                await StartAsync(round - 2, ClusterLevel.OfThisProgram, _nodes[round - 2].Port);
            }

            await _nodes[0].UntilAsync(() => round < 4 || _nodes.All(static node => node.Engine.ClusterLevel == ClusterLevel.OfThisProgram), static () => "the level stays");
            await WriteAsync(random, fuzz);
        }

        // A leader that steps down uploads at once.
        _ = await _nodes[0].Engine.TransferLeadershipAsync(target: null);
        await _nodes[0].UntilAsync(() => _nodes.Any(node => node.Archiver!.Status.Index >= _live.Keys.Max()), static () => "the archive stays behind");
    }

    private async Task WriteAsync(Random random, CommandFuzz fuzz)
    {
        var proposers = Array.ConvertAll(_nodes, static node => new Proposer(node.Engine, new FailureReplies(CommandTable.Default, moved: false)));
        for (var step = 0; step < StepsPerRound; step++)
        {
            // The leader changes while writes of all nodes are in flight.
            var level = _nodes.Min(static node => node.Engine.ClusterLevel);
            Task[] writes = [.. proposers.Select(proposer => OwnReply.ToAsync(proposer, WritesOf(random, fuzz, level)))];
            if (step == StepsPerRound / 2)
            {
                _ = await _nodes[0].Engine.TransferLeadershipAsync(target: null);
            }

            await Task.WhenAll(writes).WaitAsync(RigNode.Patience);
            Note(_nodes[random.Next(_nodes.Length)].Store);
        }
    }

    private void Note(Store store)
    {
        var digest = store.ComputeDigest();
        using var view = store.OpenView();
        if (view.Index == digest.Index)
        {
            _live[digest.Index] = (digest, KeysOf(view));
        }
    }

    private void Restore(string archive, ulong index)
    {
        var data = _directory.Sub($"restored-{index}");
        StoreDigest? digest = null;
        var options = new RestoreOptions(archive, data, data, "127.0.0.1:1") { BeforeEntry = index + 1, WriteBufferBytes = index % 3 == 0 ? 256 << 10 : 8 << 20 };
        _ = new RestoreTool(options, TextWriter.Null) { Replayed = store => digest = store.ComputeDigest() }.Run();
        Assert.Equal(_live[index].Digest, digest);
        using (var node = new MachineNode(data))
        {
            // The new cluster's first entries change no key but the streams of feeds.
            using var view = node.Store.OpenView();
            Assert.Equal(_live[index].Keys, KeysOf(view));
        }

        Directory.Delete(data, recursive: true);
    }

    private async Task StartAsync(int number, int level, int port)
    {
        _nodes[number] = new RigNode(_directory.Sub($"node{number}"), number == 0 ? null : _nodes[0].Address, port, level: level, archive: Archive);
        _ = await _nodes[number].StartAsync();
    }

    private Task StopAsync() => Task.WhenAll(_nodes.Where(static node => node is not null).Select(static node => node.DisposeAsync().AsTask()));
}
