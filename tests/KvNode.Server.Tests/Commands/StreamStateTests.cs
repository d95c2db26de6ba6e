using KvNode.Commands;
using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Rdb;
using KvNode.Storage;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>What a comparison with Redis 8 cannot show of IDMP, XNACK and CLAIM: the log's clock, cluster levels, and the work.</summary>
public sealed class StreamStateTests : IDisposable
{
    private const long Now = TestKeyspace.NowMs;

    private readonly CommandRunner _runner = new(protocol: 3);

    public void Dispose() => _runner.Dispose();

    [Fact]
    public void AMessageIsForgottenAfterItsTimeAndLaterOnesRemoveItsItems()
    {
        Run("XADD s IDMP p m * a 1", "XCFGSET s IDMP-DURATION 2");
        Run([.. Enumerable.Range(0, 40).Select(i => $"XADD s IDMP p{i % 20} m{i / 20} * a 1")]);
        Wait(1999);
        Assert.Contains($"{Now}-1\r", _runner.Run("XADD s IDMP p0 m0 * a 1"), StringComparison.Ordinal);
        Run("XADD s IDMP p0 late * a 1");
        Assert.Equal((20, 41), (Info("pids-tracked"), Info("iids-tracked")));
        Wait(1);
        Assert.Equal((1, 1), (Info("pids-tracked"), Info("iids-tracked")));
        Assert.Contains($"{Now + 2000}-0\r", _runner.Run("XADD s IDMP p19 m1 * a 1"), StringComparison.Ordinal);
        Run([.. Enumerable.Range(0, 4).Select(i => $"XADD s IDMP p0 new{i} * a 1")]);
        Assert.Equal((2, 6, 1), (Info("pids-tracked"), Info("iids-tracked"), Info("iids-duplicates")));
        Assert.Equal(Info("length") + 1 + 2 + (3 * 6), Read(static view => view.CountItems("s"u8)));
    }

    [Fact]
    public void APollMovesOnlyTheTimeOfTheConsumer()
    {
        Run("XADD s 1 a 1", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c CLAIM 9000 STREAMS s >");
        var revision = _runner.Run("GETREV s");
        Wait(700);
        _runner.Store.Store.Checkpoint();
        Assert.Equal("_\r\n", _runner.Run("XREADGROUP GROUP g c CLAIM 701 STREAMS s >"));
        _runner.Store.Store.Checkpoint();
        Assert.EndsWith("idle\r\n:0\r\n$8\r\ninactive\r\n:700\r\n", _runner.Run("XINFO CONSUMERS s g"), StringComparison.Ordinal);
        Assert.Equal(revision, _runner.Run("GETREV s"));
        Assert.EndsWith(":700\r\n:1\r\n", _runner.Run("XREADGROUP GROUP g c CLAIM 700 STREAMS s >"), StringComparison.Ordinal);
        Assert.EndsWith("inactive\r\n:0\r\n", _runner.Run("XINFO CONSUMERS s g"), StringComparison.Ordinal);
    }

    [Fact]
    public void AnEntryOfLevel1KnowsNothingNewAndKeepsTheNewStateTrue()
    {
        Run("XADD s 1 a 1", "XADD s 2 a 2", "XADD s IDMP p m * a 3", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c CLAIM 0 STREAMS s >", "XNACK s g FAIL IDS 1 1");
        var payload = Payload("s");
        _runner.Level = ClusterLevel.First;
        foreach (var command in (string[])["XADD s DELREF * a 1", "XADD s IDMPAUTO p * a 1", "XTRIM s ACKED MAXLEN 1", "XREAD STREAMS s +", "XREADGROUP GROUP g c CLAIM 0 STREAMS s >"])
        {
            Assert.Matches("^-ERR (syntax error|Invalid stream ID)", _runner.Run(command));
        }

        Assert.Equal("-ERR Bad data format\r\n", _runner.Run(Wire.Bytes("RESTORE"), Wire.Bytes("t"), Wire.Bytes("0"), payload));
        Assert.DoesNotMatch("idmp|active|nacked", _runner.Run("XINFO STREAM s FULL") + _runner.Run("XINFO CONSUMERS s g"));
        Run("XREADGROUP GROUP g polls STREAMS s >", "XCLAIM s g claims 0 9", "XACK s g 1", "XCLAIM s g c 0 2");
        Assert.StartsWith("*1\r\n", _runner.Run("XINFO CONSUMERS s g"), StringComparison.Ordinal);
        _runner.Level = ClusterLevel.Second;
        Assert.Equal([$"{Now}-0", "2-0"], Wire.ToJson(_runner.Run("XREADGROUP GROUP g c CLAIM 0 STREAMS s >"))["s"]!.AsArray().Select(static entry => (string)entry![0]!));
    }

    [Fact]
    public void TheWorkOfClaimAndIdmpDoesNotGrowWithWhatCameBefore()
    {
        Run("XGROUP CREATE s g 0 MKSTREAM", "XCFGSET s IDMP-MAXSIZE 5", "XREADGROUP GROUP g c CLAIM 0 STREAMS s >");
        var steps = new List<long>();
        for (var i = 0; i < 1000; i++)
        {
            Wait(1);
            var id = $"{Now + _runner.Store.PassedMs}";
            string[] round = [$"XADD s IDMP p m{i} * a 1", "XREADGROUP GROUP g c COUNT 1 STREAMS s >", $"XNACK s g FAIL IDS 1 {id}", "XREADGROUP GROUP g c CLAIM 900000 STREAMS s >"];
            steps.Add(round.Sum(StepsOf));
        }

        Assert.InRange(steps[^1], 1, 2 * steps[20]);
    }

    [Fact]
    public void ALongTrimKeepsTheQueuesAndTheMessages()
    {
        Run([.. Enumerable.Range(1, 3000).Select(i => $"XADD s {i} a 1"), "XADD s IDMP p m * a 1", "XGROUP CREATE s g 2999", "XREADGROUP GROUP g c CLAIM 0 STREAMS s >"]);
        Run($"XNACK s g FAIL IDS 1 {Now}");
        Assert.Equal(":2999\r\n", _runner.Run("XTRIM s ACKED MAXLEN 0"));
        Assert.Contains($"{Now}-0\r", _runner.Run("XADD s IDMP p m * a 1"), StringComparison.Ordinal);
        Assert.Equal([$"{Now}-0", "3000-0"], Wire.ToJson(_runner.Run("XREADGROUP GROUP g d CLAIM 0 STREAMS s >"))["s"]!.AsArray().Select(static entry => (string)entry![0]!));
        Run("XGROUP DESTROY s g", "XCFGSET s IDMP-MAXSIZE 1");
        Assert.Equal(2 + 1, Read(static view => view.CountItems("s"u8)));
    }

    [Fact]
    public void EachDamagedPayloadIsRefusedOrMakesASoundStream()
    {
        Run("XADD s 1 a 1", "XADD s IDMP p m * a 2", "XADD s IDMP p n * a 3", "XGROUP CREATE s g 0", "XREADGROUP GROUP g \"\" STREAMS s >", $"XNACK s g FAIL IDS 2 {Now} 1");
        var value = Payload("s")[..^10];
        Assert.Equal(RdbTypes.StreamWithReleasedEntries, value[0]);
        Assert.Equal("+OK\r\n", Restore(RdbStreamDowngrade.Of(value, out var isLossy)));
        Assert.True(isLossy);
        Assert.EndsWith("$0\r\n\r\n$1\r\n3\r\n", _runner.Run("XPENDING t g"), StringComparison.Ordinal);
        for (var i = 1; i < value.Length; i++)
        {
            Assert.Equal("-ERR Bad data format\r\n", Restore(value[..i]));
            foreach (var wrong in (byte[])[0, 1, 0x3F, 0x81, 0xFF])
            {
                byte[] damaged = [.. value[..i], wrong, .. value[(i + 1)..]];
                Assert.True(Record.Exception(() => RdbStreamDowngrade.Of(damaged, out _)) is null or RdbFormatException);
                if (Restore(damaged) == "+OK\r\n")
                {
                    _ = _runner.Run("XREADGROUP GROUP g c CLAIM 0 STREAMS t >") + _runner.Run("XADD t IDMP p m * a 1") + _runner.Run("XINFO STREAM t FULL");
                    Assert.Equal("+OK\r\n", Restore(Payload("t")[..^10]));
                }
            }
        }
    }

    private string Restore(byte[] value)
    {
        using var payload = new Protocol.Resp.RespWriter();
        payload.Raw(value);
        RdbPayload.Close(payload);
        return _runner.Run(Wire.Bytes("RESTORE"), Wire.Bytes("t"), Wire.Bytes("0"), payload.Written.ToArray(), Wire.Bytes("REPLACE"));
    }

    private byte[] Payload(string key) => _runner.Run($"DUMP {key}") is var reply ? Wire.Bytes(reply[(reply.IndexOf('\n', StringComparison.Ordinal) + 1)..^2]) : [];

    private void Run(params string[] commands) => Assert.All(commands, command => Assert.DoesNotMatch("^-", _runner.Run(command)));

    private void Wait(long milliseconds)
    {
        _runner.Store.PassedMs += milliseconds;
        _runner.Store.Write(static _ => { });
    }

    private long Info(string field) => (long)Wire.ToJson(_runner.Run("XINFO STREAM s"))[field]!;

    private long Read(Func<KeyspaceView, long> read)
    {
        using var view = _runner.Store.Store.OpenView();
        return read(view);
    }

    /// <summary>The records that the command's cursors pass, deleted ones too.</summary>
    private long StepsOf(string command)
    {
        var before = Steps();
        Run(command);
        return Steps() - before;

        long Steps()
        {
            var steps = 0L;
            _runner.Store.Write(view => steps = view.Layers.Steps);
            return steps;
        }
    }
}
