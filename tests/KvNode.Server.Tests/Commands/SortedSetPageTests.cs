using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Types.SortedSets;
using KvNode.Protocol.Resp;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A read finds its page by ranks, also behind a long offset of LIMIT.</summary>
public sealed class SortedSetPageTests : IDisposable
{
    private readonly CommandRunner _runner = new();

    public void Dispose() => _runner.Dispose();

    [Theory]
    [InlineData(200, false)]
    [InlineData(1000, false)]
    [InlineData(1000, true)]
    [InlineData(6000, false)]
    [InlineData(6000, true)]
    public void APageIsThatOfAPlainList(int members, bool isByName)
    {
        var random = new Random(Seeds.Next($"{nameof(APageIsThatOfAPlainList)}{members}{isByName}"));
        Fill(members, isByName);
        for (var i = 0; i < 200; i++)
        {
            var (least, greatest) = (random.Next(members / 2), random.Next(members / 3, members + 10));
            var offset = random.GetItems([128, 129, greatest - least - 1, greatest - least, members, long.MaxValue, random.Next(members / 2)], 1)[0];
            var limit = random.GetItems([-1, 0, 1, 10, long.MaxValue], 1)[0];
            var (from, to) = ($"({least:d5}", isByName ? $"[{greatest:d5}" : $"{greatest}");
            var range = Enumerable.Range(0, members).Where(member => member > least && member <= greatest && offset >= 0);
            var expected = (i % 2 == 0 ? range : range.Reverse()).Skip(int.CreateSaturating(offset)).Take(limit < 0 ? members : int.CreateSaturating(limit));
            var bounds = i % 2 == 0 ? $"{from} {to}" : $"{to} {from} REV";
            var reply = _runner.Run($"ZRANGE k {bounds} {(isByName ? "BYLEX" : "BYSCORE")} LIMIT {offset} {limit}");
            Assert.Equal(expected.Select(static member => $"{member:d5}"), Wire.ToJson(reply).AsArray().Select(static name => name!.ToString()));
        }
    }

    [Theory]
    [InlineData(20_000, "ZRANGEBYSCORE k -inf +inf LIMIT 15000 10")]
    [InlineData(20_000, "ZREVRANGEBYLEX k + - LIMIT 15000 10")]
    [InlineData(20_000, "ZREVRANGE k 15000 15009")]
    [InlineData(3000, "ZRANGE k 1500 1509")]
    [InlineData(3000, "ZRANK k 02000")]
    public void ALaterPagePassesFewMembers(int members, string command)
    {
        Fill(members, hasOneScore: true);
        var first = _runner.Run(command);
        Assert.Equal(first, _runner.Run(command));
        var (raw, ranges) = Wire.Encode([.. command.Split(' ').Select(Wire.Bytes)]);
        var args = new CommandArgs(raw, ranges);
        Assert.True(CommandTable.Default.TryFindRow(args, out var spec));
        using var view = _runner.Store.Store.OpenView();
        using var reply = new RespWriter(2);
        Assert.Equal(0, CommandCost.Estimate(spec, args, view) - CommandCost.OfArguments(args));
        view.Layers.Steps = 0;
        var read = new ReadContext(args, view, reply, _runner.Cursors) { State = new(CommandTable.Default), Level = _runner.Level };
        ((ReadCommand)spec).Run(ref read);
        Assert.Equal(first, Wire.Text(reply.Written));
        Assert.InRange(view.Layers.Steps, 0, 2);
    }

    /// <summary>Pages come partly from copies of names, and partly from walks. Some names are too long for a copy.</summary>
    [Fact]
    public void PagesFollowEachWrite()
    {
        const int Members = 400;
        var random = new Random(Seeds.Next(nameof(PagesFollowEachWrite)));
        Fill(Members, hasOneScore: false);
        var scores = Enumerable.Range(0, Members).ToDictionary(static i => $"{i:d5}", StringComparer.Ordinal);
        for (var round = 0; round < 500; round++)
        {
            var name = $"{random.Next(Members):d5}".PadRight(round % 100 == 0 ? 5000 : 0, 'x');
            scores[name] = random.Next(Members);
            _ = _runner.Run($"ZADD k {scores[name]} {name}");
            var model = scores.OrderBy(static pair => pair.Value).ThenBy(static pair => pair.Key, StringComparer.Ordinal).ToList();
            Assert.Equal($":{model.FindIndex(pair => pair.Key == name)}\r\n", _runner.Run($"ZRANK k {name}"));
            foreach (var command in (string[])["ZRANGE", "ZREVRANGE"])
            {
                var (first, count) = (random.Next(Members), random.Next(1, 300));
                var reply = Wire.ToJson(_runner.Run($"{command} k {first} {first + count - 1} WITHSCORES")).AsArray();
                Assert.Equal(model.Skip(first).Take(count).SelectMany(static pair => (string[])[pair.Key, $"{pair.Value}"]), reply.Select(static word => word!.ToString()));
                model.Reverse();
            }
        }
    }

    private void Fill(int members, bool hasOneScore) => _runner.Store.Write(db =>
    {
        using var set = db.SortedSet("k"u8);
        for (var i = 0; i < members; i++)
        {
            set.Add(Wire.Bytes($"{i:d5}"), hasOneScore ? 0 : i);
        }
    });
}
