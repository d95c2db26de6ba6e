using KvNode.Commands.Types.Hashes;
using KvNode.Commands.Types.Lists;
using KvNode.Commands.Types.Sets;
using KvNode.Commands.Types.SortedSets;
using KvNode.Commands.Types.Streams;
using KvNode.Storage;

namespace KvNode.Server.Tests;

/// <summary>A node with a small and a large collection of each type. To fill them takes some seconds, so tests share them.</summary>
public sealed class LargeCollections : IDisposable
{
    public const int Few = 1_000;

    public const int Many = 1_000_000;

    // One batch is as long as that of a busy node.
    private const int BatchItems = 20_000;

    public static string[] Types { get; } = ["hash", "list", "set", "stream", "zset"];

    internal LoneNode Node { get; } = new(fill: static store => Fill(store, Few, Many));

    public void Dispose() => Node.Dispose();

    /// <summary>Fills an empty store with a collection of each type and of each size, at keys such as <c>set1000</c>.</summary>
    public static void Fill(Store store, params int[] sizes)
    {
        var index = 0UL;
        foreach (var type in Types)
        {
            foreach (var items in sizes)
            {
                for (var i = 0; i < items; i += BatchItems)
                {
                    var view = store.BeginBatch();
                    view.BeginCommand();
                    Add(view, type, Wire.Bytes($"{type}{items}"), i, Math.Min(i + BatchItems, items));
                    store.Publish(++index, 1, 0);
                }
            }
        }

        store.Checkpoint();
    }

    private static void Add(WriteView view, string type, byte[] key, int first, int end)
    {
        var names = Enumerable.Range(first, end - first).Select(static number => Wire.Bytes($"{number}"));
        switch (type)
        {
            case "hash":
                using (var hash = view.Hash(key))
                {
                    foreach (var name in names)
                    {
                        _ = hash.Set(name, "value"u8);
                    }
                }

                break;
            case "list":
                using (var list = view.List(key))
                {
                    foreach (var name in names)
                    {
                        list.Push(name, isFront: false);
                    }
                }

                break;
            case "set":
                using (var set = view.Set(key))
                {
                    foreach (var name in names)
                    {
                        _ = set.Add(name);
                    }
                }

                break;
            case "zset":
                using (var members = view.SortedSet(key))
                {
                    foreach (var name in names)
                    {
                        members.Add(name, first++);
                    }
                }

                break;
            default:
                using (var stream = view.Stream(key))
                {
                    for (; first < end; first++)
                    {
                        stream.Add(new StreamId((ulong)first + 1, 0), [2, 1, (byte)'f', 1, (byte)'v']);
                    }
                }

                break;
        }
    }
}
