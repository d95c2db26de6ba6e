using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Types.SortedSets;
using KvNode.Protocol.Resp;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A read finds a long offset of LIMIT by ranks.</summary>
public sealed class SortedSetOffsetTests : IDisposable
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
        var (raw, ranges) = Wire.Encode([.. command.Split(' ').Select(Wire.Bytes)]);
        var args = new CommandArgs(raw, ranges);
        Assert.True(CommandTable.Default.TryFindRow(args, out var spec));
        using var view = _runner.Store.Store.OpenView();
        using var reply = new RespWriter(2);
        Assert.Equal(0, CommandCost.OfValues(spec, args, view));
        view.Layers.Steps = 0;
        var read = new ReadContext(args, view, reply, _runner.Cursors) { State = new(CommandTable.Default), Level = _runner.Level };
        ((ReadCommand)spec).Run(ref read);
        Assert.Equal(first, Wire.Text(reply.Written));
        Assert.InRange(view.Layers.Steps, 1, 64);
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
