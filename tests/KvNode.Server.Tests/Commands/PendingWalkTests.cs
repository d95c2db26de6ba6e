using Xunit;

namespace KvNode.Server.Tests;

public sealed class PendingWalkTests
{
    /// <summary>Each entry has its own number of deliveries. Claims leave deleted records among those of the consumers, on disk and in the buffer.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(5)]
    [InlineData(200)]
    public void EachPendingEntryComesWithItsOwnDelivery(int consumers)
    {
        const int Entries = 600;
        using var runner = new CommandRunner();
        var random = new Random(1);
        var owners = new SortedDictionary<int, int>();
        _ = runner.Run("XGROUP CREATE s g 0 MKSTREAM");
        for (var round = 0; round < 2; round++)
        {
            runner.Store.Store.Checkpoint();
            foreach (var id in Enumerable.Range(1, Entries).Where(_ => random.Next(4) > 0))
            {
                owners[id] = random.Next(consumers);
                _ = runner.Run($"XADD s {id}-0 f v");
                if (runner.Run($"XCLAIM s g c{owners[id]} 0 {id}-0 RETRYCOUNT {id} FORCE JUSTID") == "*0\r\n")
                {
                    _ = owners.Remove(id);
                }
            }
        }

        Assert.Equal(Expected(static _ => true), Listed($"XPENDING s g - + {Entries}"));
        Assert.Equal(Expected(static pair => pair.Key >= 100), Listed($"XPENDING s g 100 + {Entries}"));
        Assert.Equal(Expected(static pair => pair.Value == 0), Listed($"XPENDING s g - + {Entries} c0"));

        IEnumerable<string> Expected(Func<KeyValuePair<int, int>, bool> filter) => owners.Where(filter).Select(static pair => $"{pair.Key}-0 c{pair.Value} {pair.Key}");

        IEnumerable<string> Listed(string command) => Wire.ToJson(runner.Run(command)).AsArray().Select(static entry => $"{entry![0]} {entry[1]} {entry[3]}");
    }
}
