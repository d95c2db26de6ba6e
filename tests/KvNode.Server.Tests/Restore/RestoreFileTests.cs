using System.Text;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Server.Tools;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using KvNode.Transfer.Codis;
using KvNode.Transfer.Mirrors;
using Xunit;
using ExitCodes = KvNode.Commands.ExitCodes;

namespace KvNode.Server.Tests;

/// <summary><c>kvnode restore</c> of one <c>state.bin</c>: what comes back, what does not, the revisions, and the refusals.</summary>
public sealed class RestoreFileTests : IDisposable
{
    private const long BackupMs = 1_800_000_000_000;
    private const long HourMs = 3_600_000;

    private readonly TempDirectory _directory = new("restore");
    private readonly MachineNode _old;

    public RestoreFileTests() => _old = new MachineNode(_directory.Sub("old"));

    private string Backup => _directory.Sub("state.bin");

    public void Dispose()
    {
        _old.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void UsersScriptsFunctionsAndSettingsComeBack()
    {
        Run(_old, "SET", "k", "v");
        Run(_old, "ACL", "SETUSER", "ada", "on", "~*", "+get");
        Run(_old, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru");
        Run(_old, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 7 end)");
        Run(_old, "SCRIPT", "LOAD", "return 1");
        Save(_old);

        Assert.DoesNotContain("switched off", Restore("new"), StringComparison.Ordinal);
        using var node = new MachineNode(_directory.Sub("new"));
        Assert.Equal(_old.Store.ComputeDigest(TestContext.Current.CancellationToken).Content, node.Store.ComputeDigest(TestContext.Current.CancellationToken).Content);
        Assert.Equal(":7\r\n", Run(node, "FCALL", "f", "0"));
    }

    [Fact]
    public void NoExchangeWithAnotherServerGoesOn()
    {
        Run(_old, "SET", "a", "1");
        Run(_old, "CONFIG", "SET", "sync-pairs", "redis://u:secret@source:1 target:2", "sync-orders", "3", "maxmemory", "1000000000");
        Run(_old, "MIRROR.BEGIN", "m:", "http://u:secret@site", "0", "0", "here", "pair", "");
        Run(_old, "SET", "m:1", "1");
        Run(_old, "REPLICAS");
        Run(_old, "SLOTS.BEGIN", "300000", "0", "KEYS", "a");
        Run(_old, "RAFT", "FOLLOW", "primary", "6379");
        Save(_old);

        var said = Restore("new");
        string[] parts = ["from source:1 to target:2", "mirror of the prefix \"m:\"", "replicas", "move of keys of database 0", "REPLICAOF primary 6379"];
        Assert.All(parts, part => Assert.Contains(said.Split('\n'), line => line.StartsWith("switched off: ", StringComparison.Ordinal) && line.Contains(part, StringComparison.Ordinal)));
        Assert.DoesNotContain("secret", said, StringComparison.Ordinal);
        using var node = new MachineNode(_directory.Sub("new"));
        Assert.Equal("a=1 m:1=1", node.Text());
        Assert.Equal([false, false, false, false, false], Exchanges(node));
        Assert.Equal(1_000_000_000, ClusterSettings.Of(node.Store).MaxMemoryBytes);

        // A recovered member has the newest state that is left, so all goes on there.
        _old.Machine.Apply([Entry(_old, new RevisionJump(BackupMs, 0).FirstWrite(isRestored: false), batch: null)], default);
        Assert.Equal([true, true, true, true, true], Exchanges(_old));
    }

    [Fact]
    public void ABackupFileHasNoPasswordForAnotherServerAndARestoreDropsThoseOfOthers()
    {
        const string Pairs = "redis://u:secret1@source:1 rediss://[::1]:2?password=secret2 --only a; s:3 redis://:secret3@t";
        Run(_old, "CONFIG", "SET", "masterauth", "secret4", "sync-pairs", Pairs, "maxmemory", "1000000000");
        Run(_old, "MIRROR.BEGIN", "m:", "http://u:secret5@site", "0", "0", "here", "pair", "");
        Assert.Equal(5, SecretsIn(_old.Backup(_old.Machine.OpenSnapshotForPeer)));

        File.WriteAllBytes(Backup, _old.Backup(_old.Machine.OpenBackup));
        Assert.Equal(0, SecretsIn(File.ReadAllBytes(Backup)));
        Assert.Contains("from s:3 to t:6379", Restore("new"), StringComparison.Ordinal);

        Save(_old);
        Assert.Contains("switched off: the password masterauth", Restore("older"), StringComparison.Ordinal);
        foreach (var name in new[] { "new", "older" })
        {
            using var node = new MachineNode(_directory.Sub(name));
            Assert.Equal(0, SecretsIn(node.Backup()));
            Assert.Equal(1_000_000_000, ClusterSettings.Of(node.Store).MaxMemoryBytes);
        }

        static int SecretsIn(byte[] file)
        {
            using var records = new SnapshotReader(new MemoryStream(file), KvNode.Commands.Types.DataTypes.Layouts);
            var count = 0;
            while (records.MoveNext())
            {
                var value = new byte[records.ValueLength];
                count += Encoding.Latin1.GetString(value, 0, records.ReadValue(value)).Split("secret").Length - 1;
            }

            return count;
        }
    }

    [Fact]
    public void RevisionsGrowThroughRestoresOfTheSameBackup()
    {
        Run(_old, "SET", "lock", "1");
        Save(_old);
        var first = TokenAfterRestore("first", BackupMs + HourMs);
        var second = TokenAfterRestore("second", BackupMs + HourMs + 1000);
        Assert.Equal(257_256_000_000_001, first);
        Assert.Equal(4_000_000, second - first);
    }

    [Fact]
    public void AClockThatIsBehindCountsAsTheOldClustersAndIsNamed()
    {
        Run(_old, "SET", "lock", "1");
        Save(_old);
        Assert.Contains("behind the old cluster's", Restore("warned", nowMs: 0), StringComparison.Ordinal);
        Assert.Equal(NewCluster.RevisionBound(BackupMs) + 1, TokenAfterRestore("behind", 0));
    }

    [Fact]
    public void RevisionsStayBelowTwoToThe53AndNeverGoBack()
    {
        Run(_old, "SET", "lock", "1");
        Save(_old);
        var late = TokenAfterRestore("late", DateTimeOffset.MaxValue.ToUnixTimeMilliseconds());
        Assert.InRange(late, 1L << 52, (1L << 53) - (1L << 46));
        using (var node = new MachineNode(_directory.Sub("late")))
        {
            Save(node);
        }

        Assert.InRange(TokenAfterRestore("again", BackupMs), late + 1, late + 10);
    }

    [Fact]
    public void AScriptPassesALargeRevisionOnExactly()
    {
        Run(_old, "SET", "lock", "1");
        Save(_old);
        _ = Restore("new", NewCluster.LastMs);
        using var node = new MachineNode(_directory.Sub("new"));
        Run(node, "SET", "lock", "2");
        const string Script = "local r = redis.call('GETREV', 'lock')[2] redis.call('SET', 'lock', r, 'IFREV', r) return {r, string.format('%d', r), redis.call('GET', 'lock')}";
        var token = NewCluster.RevisionBound(NewCluster.LastMs) + 1;
        Assert.Equal($"*3\r\n:{token}\r\n$16\r\n{token}\r\n$16\r\n{token}\r\n", Run(node, "EVAL", Script, "0"));
    }

    [Fact]
    public void ADamagedOrCutFileIsRefusedBeforeAnythingIsMade()
    {
        Run(_old, "MSET", "a", "1", "b", "2");
        Save(_old);
        var whole = File.ReadAllBytes(Backup);
        for (var at = 0; at < whole.Length; at++)
        {
            File.WriteAllBytes(Backup, whole[..at]);
            AssertRefused(ExitCodes.BadData, Options("new"));
            File.WriteAllBytes(Backup, [.. whole[..at], (byte)(whole[at] ^ 0x10), .. whole[(at + 1)..]]);
            AssertRefused(ExitCodes.BadData, Options("new"));
        }

        File.WriteAllBytes(Backup, [0x1F, 0x8B, 8, 0]);
        Assert.Contains("--parse-snapshot", AssertRefused(ExitCodes.BadData, Options("new")), StringComparison.Ordinal);
        AssertRefused(ExitCodes.NoInput, Options("new") with { From = _directory.Sub("none") });
        AssertRefused(ExitCodes.NoInput, Options("new") with { BeforeEntry = 1 });
        Assert.False(Directory.Exists(_directory.Sub("new")));
    }

    [Fact]
    public void NoDataOfANodeIsReplaced()
    {
        Run(_old, "SET", "a", "1");
        Save(_old);
        _ = Restore("used");
        var used = _directory.Sub("used");
        AssertRefused(ExitCodes.CannotCreate, Options("used"));
        AssertRefused(ExitCodes.CannotCreate, Options("old"));
        AssertRefused(ExitCodes.CannotCreate, Options("new") with { LogDirectory = used });

        // The mark of another restore gives no right to these files either.
        var mark = Path.Combine(Directory.CreateDirectory(_directory.Sub("new")).FullName, "restoring-0000000000000007");
        File.WriteAllBytes(mark, []);
        AssertRefused(ExitCodes.CannotCreate, Options("new") with { LogDirectory = used });
        File.Copy(mark, Path.Combine(used, Path.GetFileName(mark)));
        AssertRefused(ExitCodes.CannotCreate, Options("used"));
        File.Delete(Path.Combine(used, Path.GetFileName(mark)));
        Assert.Equal(ExitCodes.Ok, CheckTool.Run(used, used, TextWriter.Null));
    }

    private static bool[] Exchanges(MachineNode node)
    {
        using var view = node.Store.OpenView();
        bool isMoving;
        using (var moving = new MovingKeys(view))
        {
            isMoving = moving.Batch != 0;
        }

        return [isMoving, Mirror.All(view).Count > 0, ClusterSettings.In(view).SyncPairs.Length > 0, node.State.Sink is not null, node.State.IsReadOnly];
    }

    private static CommittedEntry Entry(MachineNode node, ReadOnlyMemory<byte> payload, CommandBatch? batch) => new(
        new EntryId(1, node.Store.AppliedIndex + 1), EntryKind.Normal, payload, batch, new EntryStamp(ClusterLevel.OfThisProgram, BackupMs));

    private static string Run(MachineNode node, params string[] words)
    {
        var (batch, sink) = (new CommandBatch(new Proposer(null!, new FailureReplies(CommandTable.Default, moved: false))), new RigNode.Sink());
        batch.AddWrite(sink, Wire.Encode([.. words.Select(Wire.Bytes)]).Raw);
        node.Machine.Apply([Entry(node, batch.Close(), batch)], default);
        batch.Complete(new ProposalOutcome(ProposalStatus.Committed));
        Assert.DoesNotMatch("^-", sink.Reply.Result);
        return sink.Reply.Result;
    }

    private static string AssertRefused(int exitCode, RestoreOptions options)
    {
        var failure = Failure.Of(Assert.ThrowsAny<Exception>(() => new RestoreTool(options, TextWriter.Null).Run()));
        Assert.True(failure.ExitCode == exitCode, $"{failure}");
        return failure.Message;
    }

    private void Save(MachineNode node) => File.WriteAllBytes(Backup, node.Backup());

    private RestoreOptions Options(string name) => new(Backup, _directory.Sub(name), _directory.Sub(name), "127.0.0.1:1");

    private string Restore(string name, long nowMs = BackupMs + HourMs)
    {
        using var output = new StringWriter();
        Assert.Equal(ExitCodes.Ok, new RestoreTool(Options(name), output) { Time = new FixedTime(nowMs) }.Run());
        return output.ToString();
    }

    private long TokenAfterRestore(string name, long nowMs)
    {
        _ = Restore(name, nowMs);
        using var node = new MachineNode(_directory.Sub(name));
        Run(node, "SET", "lock", name);
        using var view = node.Store.OpenView();
        return view.TryGetInfo("lock"u8, out var info) ? info.Revision : 0;
    }

    private sealed class FixedTime(long nowMs) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => DateTimeOffset.FromUnixTimeMilliseconds(nowMs);
    }
}
