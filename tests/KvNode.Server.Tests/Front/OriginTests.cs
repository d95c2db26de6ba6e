using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A member applies writes that came to another member on the link of a front.</summary>
public sealed class OriginTests : IDisposable
{
    private const ulong Link = 0x0102_0304_0506_0708;
    private const uint Channel = 7;
    private const int KeptBytes = 1 << 20;

    private readonly TempDirectory _directory = new("origins");
    private MachineNode _node;
    private ulong _index;

    public OriginTests() => _node = Start();

    private KeptReplies Kept => _node.Executor.Origins.Kept!;

    public void Dispose()
    {
        _node.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void AnOriginKeepsItsBytesInTheLog()
    {
        var payload = PayloadOf((null, Command("DEL", "a")), (At(0x1122) with { SeenFences = 9, Protocol = 3 }, Command("DEL", "b")));
        var trailer = payload[(EntryHeader.Bytes + EntryHeader.CommandsOf(payload).Length)..];
        Assert.StartsWith("010000FF" + "0807060504030201" + "2211000000000000" + "07000000" + "09000000" + "0103" + "01000000", Convert.ToHexString(trailer), StringComparison.Ordinal);

        var check = new EntryCheck(CommandTable.Default);
        Assert.Null(check.FindFault(payload));
        Assert.NotNull(check.FindFault(PayloadOf((At(1) with { Protocol = 4 }, Command("DEL", "a")))));

        var cut = Omission.Cut(payload, [new Omission(Command("DEL", "a").Length, BytesBehind: Command("DEL", "b").Length)]).Span;
        Assert.Equal([At(0x1122) with { SeenFences = 9, Protocol = 3 }], BatchUsers.OriginsOf(cut, EntryHeader.Read(cut)).ToArray());
    }

    [Fact]
    public void OnlyRepliesThatTheClientWouldGetAreKept()
    {
        Apply(
            (At(10), Command("INCR", "n")),
            (null, Command("INCR", "n")),
            (At(20) with { Channel = Channel + 1 }, Command("INCR", "n")),
            (At(20) with { Kind = OriginKind.Blocked }, Command("BLPOP", "empty", "0")),
            (At(30) with { Kind = OriginKind.Step }, Command("INCR", "n")),
            (At(40), OwnTransaction.Encode([Words("INCR", "n"), Words("GET", "n")])));
        Assert.Equal("complete 10=:1 30= 40=*2 :5 $1 5", Outcomes(offset: 0));
        Assert.Equal("complete 40=*2 :5 $1 5", Outcomes(offset: 30));
    }

    [Fact]
    public void AReplyThatIsTooLongCountsAsUnknownAndNotAsAbsent()
    {
        var (fitting, tooLong) = (new string('v', Kept.ReplyBytesMax - 100), new string('v', Kept.ReplyBytesMax));
        Apply((null, Command("MSET", "fits", fitting, "long", tooLong)));
        Apply(
            (At(10), OwnTransaction.Encode([Words("DEL", "none"), Words("GET", "long")])),
            (At(20), OwnTransaction.Encode([Words("DEL", "none"), .. Enumerable.Repeat(Words("GET", "fits"), 10)])),
            (At(30), Command("GETDEL", "long")),
            (At(40), Command("GETDEL", "fits")));
        Assert.Equal($"complete 10= 20= 30= 40=${fitting.Length} {fitting}", Outcomes(offset: 0));
    }

    [Fact]
    public void AMemberThatHasDroppedOrMissedRepliesSaysSo()
    {
        Apply((At(10), Command("INCR", "n")));
        for (var i = 0; i < 20; i++)
        {
            Apply((At(10) with { Link = Link + 2 }, Command("SET", "other", new string('v', KeptBytes / 10), "GET")));
        }

        Assert.Equal("incomplete", Outcomes(offset: 0));
        var index = _index;
        Apply((At(20), Command("INCR", "n")));
        Kept.Trim();
        Assert.Equal("complete 20=:2", Outcomes(offset: 10, index));

        Restart();
        Assert.Equal("incomplete", Outcomes(offset: 10, index));
    }

    [Fact]
    public void AnIdleNodeGivesUpALongReplyAfterAMinute()
    {
        var clock = new Clock();
        var kept = new KeptReplies(bytesMax: 8 << 20, clock);
        kept.Add(index: 1, At(10), new byte[1 << 20]);
        kept.Trim();
        Assert.Equal(1 << 20, kept.Find(Link, Channel, offset: 0, index: 0).Replies[10].Length);

        clock.Seconds = 61;
        kept.Trim();
        Assert.True(kept.Find(Link, Channel, offset: 0, index: 0) is { Replies.Count: 0, IsComplete: false });
    }

    [Fact]
    public void AFenceHoldsForItsLinkAloneAndThroughARestart()
    {
        Apply((At(10), Command("INCR", "n")), (WriteOrigin.FenceOf(Link), OwnTransaction.Encode([])), (At(20), Command("INCR", "n")));
        Restart();
        Apply((At(30), OwnTransaction.Encode([Words("INCR", "n")])), (At(10) with { Link = Link + 2 }, Command("INCR", "other")), (null, Command("INCR", "own")));
        Assert.Equal("n=1 other=1 own=1", _node.Text());
    }

    [Fact]
    public void AFenceHoldsAfterTheStateHasForgottenIt()
    {
        var open = new CalledLink(_node.Executor.Origins);
        var fenced = new CalledLink(_node.Executor.Origins);
        Apply((WriteOrigin.FenceOf(fenced.Id), OwnTransaction.Encode([])));
        for (var i = 1UL; i <= LinkFences.LinksMax; i++)
        {
            Assert.True(open.TryRenew());
            Assert.False(fenced.TryRenew());
            Apply((WriteOrigin.FenceOf(2 * i), OwnTransaction.Encode([])));
        }

        Assert.False(_node.Executor.Origins.Fences.Contains(fenced.Id));
        Apply((fenced.OriginOf(1, 10, OriginKind.Answered, 2), Command("INCR", "fenced")), (open.OriginOf(1, 10, OriginKind.Answered, 2), Command("INCR", "open")));
        Assert.Equal("open=1", _node.Text());
    }

    private static WriteOrigin At(long offset) => new(Link, offset, Channel, SeenFences: 0, OriginKind.Answered, Protocol: 2);

    private static byte[][] Words(params string[] words) => Array.ConvertAll(words, Encoding.ASCII.GetBytes);

    private static byte[] Command(params string[] words) => CommandArgs.Encode(Words(words));

    private static byte[] PayloadOf(params (WriteOrigin? Origin, byte[] Raw)[] writes)
    {
        var users = new BatchUsers();
        foreach (var (number, write) in writes.Index())
        {
            if (write.Origin is { } origin)
            {
                users.Note(number, origin);
            }
        }

        var (header, trailer) = (new byte[EntryHeader.Bytes], new byte[users.TrailerBytesMax]);
        new EntryHeader(writes.Length, IsLong: false) { HasUsers = true }.Write(header);
        return [.. header, .. writes.SelectMany(static write => write.Raw), .. trailer.AsSpan(0, users.WriteTrailer(trailer, hasLogins: false))];
    }

    private MachineNode Start()
    {
        var node = new MachineNode(_directory.Path);
        node.Executor.Origins.Kept = new KeptReplies(KeptBytes, TimeProvider.System);
        node.Machine.LoadState();
        return node;
    }

    private void Restart()
    {
        _node.Store.Checkpoint();
        _node.Dispose();
        _node = Start();
    }

    private void Apply(params (WriteOrigin? Origin, byte[] Raw)[] writes) => _node.Machine.Apply(
        [new CommittedEntry(new EntryId(1, ++_index), EntryKind.Normal, PayloadOf(writes), null, new EntryStamp(ClusterLevel.Sixth, 1000))], "state"u8);

    private string Outcomes(long offset, ulong index = 0)
    {
        var outcomes = Kept.Find(Link, Channel, offset, index);
        var replies = outcomes.Replies.Select(static write => $"{write.Key}={Encoding.ASCII.GetString(write.Value).Replace("\r\n", " ", StringComparison.Ordinal).TrimEnd()}");
        return string.Join(' ', [outcomes.IsComplete ? "complete" : "incomplete", .. replies]);
    }

    private sealed class Clock : TimeProvider
    {
        public long Seconds { get; set; }

        public override long TimestampFrequency => 1;

        public override long GetTimestamp() => Seconds;
    }
}
