using System.Text.Json.Nodes;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Json;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using Xunit;
using JsonValue = System.Text.Json.Nodes.JsonValue;

namespace KvNode.Server.Tests;

/// <summary>A copy that is kept from a feed equals the keys under all writes, and a node that flushes, restarts and installs snapshots has the same feed.</summary>
public sealed class RandomFeedTests
{
    private const int Entries = 1500;

    private static readonly string[] Feeds = ["FEED CREATE all  VALUES MAXLEN 500", "FEED CREATE few h VALUES MAXLEN 3"];

    [Theory]
    [InlineData(ClusterLevel.Third)]
    [InlineData(ClusterLevel.Fourth)]
    public void ACopyEqualsTheKeys(int level) => Seeds.Run(nameof(ACopyEqualsTheKeys), random =>
    {
        using FeedNode node = new(), other = new();
        (node.Log.Level, other.Log.Level) = (level, level);
        var load = new CopyLoad(random);
        var fuzz = new CommandFuzz(random, static row => row is WriteCommand) { IsSmall = true, Keys = ["a", "b", "t0", "t1", "h0", "h1", "s0", "z0", "l0", "x0", "few"] };
        Copy[] copies = [new(node, "all", ""), new(node, "few", "h")];
        Apply(SlotNode.Lines(Feeds));
        for (var i = 0; i < Entries; i++)
        {
            other.Log.ClockMs = node.Log.ClockMs += random.Next(60);
            Apply([.. load.NextEntry(), .. Admitted(fuzz.Next(fuzz.Rows[i % fuzz.Rows.Length])), .. SlotNode.Lines(Feeds)]);
            foreach (var copy in copies.Where(_ => random.Next(3) == 0))
            {
                Assert.Equal(node.Settle(key: copy.Feed), other.Settle(key: copy.Feed));
                copy.CatchUpAndCompare();
            }

            if (i % 100 == 99)
            {
                Assert.Equal(node.Log.Store.ComputeDigest(), other.Log.Store.ComputeDigest());
                ((Action[])[other.Log.Restart, other.Log.Store.Checkpoint, () => other.Log.Node.Install(node.Log.Node)])[i % 3]();
            }
        }

        // Resets would hide every fault.
        Assert.InRange(node.Record("all").Resets, 2, Entries / 20);

        void Apply(byte[][] writes)
        {
            Assert.Equal(node.Log.Apply(writes), other.Log.Apply(writes));
            Assert.Equal(node.Record("all"), other.Record("all"));
        }
    });

    private static byte[][] Admitted(byte[][] words)
    {
        using var refusal = new RespWriter();
        var command = CommandArgs.Encode(words);
        return CommandTable.Default.Admit(CommandReader.Parse(command), refusal, 1 << 20) is WriteCommand ? [command] : [];
    }

    private sealed class Copy(FeedNode node, string feed, string prefix)
    {
        private readonly SortedDictionary<string, string> _keys = new(StringComparer.Ordinal);
        private string _position = "0";

        public string Feed => feed;

        public void CatchUpAndCompare()
        {
            var reply = node.Ask($"XREAD STREAMS {feed} {_position}");
            if (reply is JsonValue || reply?[0]![1]!.AsArray().All(TryTake) == false)
            {
                List();
            }

            Assert.Equal(Stored(), _keys.Values);
        }

        private bool TryTake(JsonNode? entry)
        {
            string[] words = [.. entry![1]!.AsArray().Select(static word => $"{word}")];
            _position = $"{entry[0]}";
            if (words[1] == "put")
            {
                _keys[words[3]] = $"{_position.Split('-')[0]} {string.Join(' ', words[2..^2])}";
            }
            else if (words[2] == "key")
            {
                Assert.True(_keys.Remove(words[3]), $"{_position}: {words[1]} of a key that the copy lacks");
            }

            return words[2] == "key";
        }

        private void List()
        {
            using var view = node.Log.Store.OpenView();
            var page = node.Ask($"FEED LIST {feed} COUNT 7");
            _position = $"{page[0]}";
            for (_keys.Clear(); page[1]!.AsArray() is [.., var last] keys; page = node.Ask($"FEED LIST {feed} AFTER {last![1]}"))
            {
                foreach (var key in keys)
                {
                    Assert.True(view.TryGetInfo(Wire.Bytes($"{key![1]}"), out var info));
                    _keys.Add($"{key[1]}", $"{info.Revision} {FeedNode.Join(key)}");
                }
            }
        }

        private List<string> Stored()
        {
            using var view = node.Log.Store.OpenView();
            using var keys = view.Scan();
            var lines = new List<string>();
            while (keys.MoveNext())
            {
                var (key, info) = (Wire.Text(keys.Key), keys.Info);
                if (key.StartsWith(prefix, StringComparison.Ordinal) && !view.IsFeed(keys.Key))
                {
                    var text = info.Kind == JsonType.Tag ? view.Json(keys.Key).Find() : keys.Value;
                    lines.Add($"{info.Revision} key {key} type {Wire.Text(DataType.Of(info.Kind).Name)}{(info.ExpireAtMs == 0 ? "" : $" pxat {info.ExpireAtMs}")}"
                        + (info.Kind is ValueKind.String or JsonType.Tag && text.Length <= 65_536 ? $" value {Wire.Text(text.Join())}" : ""));
                }
            }

            return lines;
        }
    }
}
