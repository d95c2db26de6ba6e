using KvNode.Raft.Core;
using KvNode.Raft.Transport;
using Xunit;

namespace KvNode.Raft.Tests.Transport;

/// <summary>Node 2 forwards proposals to node 1, and gets them in its entries although they do not travel back.</summary>
public sealed class ForwardGapTests
{
    private const int Bytes = 10_000;

    private readonly ConnectionPair _pair = ConnectionPair.Greeted();
    private readonly Random _random = new(1);

    [Fact]
    public void OnlyTheReceiversOwnProposalsAreLeftOutAndOnlyOnce()
    {
        var (first, second, third) = (Forward(1), Forward(2), Forward(3));
        var ofOtherNode = Part(1) with { Origin = 3 };
        var ofEarlierStart = Part(1) with { Incarnation = 0 };
        byte[][] entries = [Entry(ofOtherNode), Entry(ofEarlierStart, first, ofOtherNode, second), Entry(), Entry(third, ofOtherNode)];
        Assert.Equal(4, Append(entries) / Bytes);
        Assert.Equal(7, Append(entries) / Bytes);
    }

    [Theory]
    [InlineData(ForwardGaps.ProposalBytesMin - 1, false)]
    [InlineData(ForwardGaps.ProposalBytesMin, true)]
    [InlineData(ForwardGaps.AppendBytesMax - 100, true)]
    [InlineData(ForwardGaps.AppendBytesMax, false)]
    public void VerySmallAndVeryLargeProposalsComeBack(int bytes, bool isLeftOut)
    {
        var entry = Entry(Forward(1, bytes));
        Assert.Equal(isLeftOut, Append(entry) < PeerFrameHeader.Bytes + MessageCodec.EntryHeaderBytes + entry.Length);
    }

    [Fact]
    public void RefusedRepeatedAndReorderedProposalsLoseNoAppend()
    {
        var waiting = new List<EntryPart>();
        for (var sequence = 1UL; sequence < 500; sequence++)
        {
            waiting.Add(Forward(sequence, _random.Next(1, 200)));
            var again = waiting[_random.Next(waiting.Count)];
            _ = _pair.Two.Connection.SendForward(1, 1, again.Sequence, again.Payload);
            if (_random.Next(4) == 0)
            {
                _ = Append(Entry(_random.GetItems(waiting.ToArray(), 4)));
                waiting.RemoveRange(0, waiting.Count / 2);
            }
        }
    }

    [Fact]
    public void AProposalWithTheLeadersVerdictIsSentWhole() => Assert.Equal(1, Append(Entry(Forward(1) with { Payload = new byte[Bytes + 4] })) / Bytes);

    [Fact]
    public void AProposalOfAnotherStartOfThePeerIsSentWhole()
    {
        _pair.One.Connection.Gaps.NoteKept(incarnation: 0, sequence: 1, Bytes);
        Assert.True(_pair.Two.Connection.Kept.TryKeep(1, new byte[Bytes]));
        Assert.Equal(1, Append(Entry(Part(1) with { Incarnation = 0 })) / Bytes);
    }

    [Fact]
    public void CopiesAreBoundedAndExpireAtBothEnds()
    {
        var first = Forward(1, KeptForwards.BytesMax / 4);
        for (var sequence = 2UL; sequence <= 4; sequence++)
        {
            _ = Forward(sequence, KeptForwards.BytesMax / 4);
        }

        Assert.False(_pair.Two.Connection.Kept.TryKeep(5, new byte[Bytes]));
        Expire(_pair.One.Connection.Gaps.Tick);
        Expire(_pair.Two.Connection.Kept.Tick);
        Assert.True(Append(Entry(first)) > first.Payload.Length);
        Assert.Equal(0, Append(Entry(Forward(6))) / Bytes);
    }

    [Fact]
    public void ACopyOutlastsAFullWindowOnALinkOfOneMegabit()
    {
        const int BytesInPingInterval = 1_000_000 / 8 / 4;
        var entry = Entry(Forward(1));
        for (var queued = 16 << 20; queued > 0; queued -= BytesInPingInterval)
        {
            _pair.Two.Connection.Kept.Tick();
        }

        Assert.Equal(0, Append(entry) / Bytes);
    }

    [Fact]
    public void AnAppendWhoseCopyIsGoneIsReportedAndThenArrivesWhole()
    {
        var entry = Entry(Forward(1));
        Expire(_pair.Two.Connection.Kept.Tick);
        _ = Forward(2);
        _ = _pair.One.Connection.Send(PeerTransportTests.Append(1, 2, 1, entry));
        _ = _pair.Carry();
        Assert.Empty(_pair.Two.Payloads);
        Assert.Contains(new Told.Unreachable(2), _pair.One.Sink.All);
        Assert.Equal(1, Append(entry) / Bytes);
    }

    [Theory]
    [InlineData("01")]
    [InlineData("00000000")]
    [InlineData("FFFFFFFF")]
    [InlineData("01000000")]
    [InlineData("01000000" + "00")]
    [InlineData("01000000" + "0000000000000000" + "FFFFFFFF")]
    [InlineData("01000000" + "0000000000000000" + "01000000")]
    [InlineData("01000000" + "0000000000000000" + "02000000" + "4141")]
    [InlineData("01000000" + "0100000000000000" + "00000000")]
    public void AMalformedEntryEndsTheConnection(string payload)
    {
        _ = Forward(1);
        LogEntry[] entries = [new(default, ForwardGaps.Kind, Convert.FromHexString(payload))];
        _ = _pair.One.Connection.Send(new Message { Type = MessageType.Append, Entries = entries });
        Assert.Equal("a broken entry with gaps", Assert.Throws<PeerProtocolException>(() => _pair.Carry()).Message);
    }

    internal static byte[] Entry(params EntryPart[] parts)
    {
        var entry = new byte[EntryStamp.Bytes + parts.Sum(static part => part.EncodedBytes)];
        new EntryStamp(Level: 4, TimeMs: 1234).Encode(entry);
        var at = EntryStamp.Bytes;
        foreach (var part in parts)
        {
            at += part.Encode(entry.AsSpan(at));
        }

        return entry;
    }

    private static void Expire(Action tick)
    {
        for (var i = 0; i <= KeptForwards.TicksMax; i++)
        {
            tick();
        }
    }

    private EntryPart Part(ulong sequence, int bytes = Bytes)
    {
        var payload = new byte[bytes];
        _random.NextBytes(payload);
        return new EntryPart(Origin: 2, Incarnation: 1, sequence, payload);
    }

    private EntryPart Forward(ulong sequence, int bytes = Bytes)
    {
        var part = Part(sequence, bytes);
        Assert.Equal(SendResult.Taken, _pair.Two.Connection.SendForward(1, part.Incarnation, sequence, part.Payload));
        _ = _pair.Carry();
        return part;
    }

    /// <summary>Checks that the entries arrive as they are.</summary>
    /// <returns>The bytes that this took.</returns>
    private long Append(params byte[][] payloads)
    {
        LogEntry[] entries = [.. payloads.Select(static (payload, i) => new LogEntry(new EntryId(1, (ulong)i), EntryKind.Normal, payload))];
        var before = _pair.Two.Sink.All.Count;
        _ = _pair.One.Connection.Send(new Message { Type = MessageType.Append, Entries = entries });
        var bytes = _pair.Carry();
        var got = Assert.IsType<Told.Got>(Assert.Single(_pair.Two.Sink.All.Skip(before)));
        Assert.Equal(entries.Select(static entry => (entry.Id, entry.Kind)), got.Message.Entries.ToArray().Select(static entry => (entry.Id, entry.Kind)));
        Assert.Equal(payloads.Select(static payload => Crc32C.Of(payload)), got.Payloads.Select(static payload => Crc32C.Of(payload)));
        return bytes;
    }
}
