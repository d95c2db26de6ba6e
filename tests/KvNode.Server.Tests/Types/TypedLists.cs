using KvNode.Commands;
using KvNode.Commands.Types.Lists;
using KvNode.Storage;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Lists beside plain ones: see <see cref="TypedModel"/>.</summary>
internal static class TypedLists
{
    private const int Letters = 6;

    public static void Check(KeyspaceView view, byte[] key, TypedModel.Value value)
    {
        using var list = view.List(key);
        Assert.Equal(value.Elements is null, list.IsWrongType);
        if (value.Elements is not { } elements)
        {
            return;
        }

        Assert.Equal(elements.Count, list.Count);
        using var forward = list.Scan(0, list.Count);
        using var backward = list.Scan(0, list.Count, descending: true);
        for (var i = 0; i < elements.Count; i++)
        {
            Assert.True(forward.MoveNext() && backward.MoveNext());
            Assert.Equal(elements[i], forward.Value.ToArray());
            Assert.Equal(elements[^(i + 1)], backward.Value.ToArray());
            Assert.Equal(elements[i], list[i].ToArray());
        }

        Assert.False(forward.MoveNext());
    }

    public static void Change(WriteView view, Random random, byte[] key, SortedDictionary<byte[], TypedModel.Value>? keys)
    {
        var list = view.List(key);
        if (list.IsWrongType)
        {
            return;
        }

        var value = keys?.GetValueOrDefault(key) ?? new TypedModel.Value(null, 0, 0) { Elements = [] };
        if (keys is null)
        {
            // The same commands run again without a model: only the list itself tells what it holds.
            using var held = list.Scan(0, list.Count);
            while (held.MoveNext())
            {
                value.Elements!.Add(held.Value.ToArray());
            }
        }

        var model = value.Elements!;
        var isChanged = false;
        for (var changes = random.Next(1, random.Next(10) == 0 ? 200 : 12); changes > 0; changes--)
        {
            isChanged |= ChangeOnce(ref list, random, model);
            Assert.Equal(model.Count, list.Count);
        }

        list.Dispose();
        if (isChanged)
        {
            _ = keys?.Remove(key);
            if (model.Count > 0)
            {
                keys?[key] = value with { Revision = view.Revision };
            }
        }
    }

    private static bool ChangeOnce(ref ListValue list, Random random, List<byte[]> model)
    {
        byte[] element = [.. Enumerable.Repeat((byte)('a' + random.Next(Letters)), random.Next(20) == 0 ? 3000 : 1)];
        var isFront = random.Next(2) == 0;
        var index = random.Next(model.Count + 1);
        var level = random.Next(4) == 0 ? ClusterLevel.Sixth : ClusterLevel.OfThisProgram;
        switch (random.Next(12))
        {
            case < 5:
                list.Push(element, isFront);
                model.Insert(isFront ? 0 : model.Count, element);
                return true;
            case < 7 when model.Count > 0:
                var at = isFront ? 0 : model.Count - 1;
                Assert.Equal(model[at], list.Pop(isFront).ToArray());
                model.RemoveAt(at);
                return true;
            case < 9 when model.Count > 0:
                var isAfter = index == model.Count;
                list.Insert(isAfter ? index - 1 : index, isAfter, element, level);
                model.Insert(index, element);
                return true;
            case 9 when index < model.Count:
                list.Set(index, element);
                model[index] = element;
                return true;
            case 10:
                var most = random.Next(-3, 4);
                Assert.Equal(model.FindIndex(one => one.AsSpan().SequenceEqual(element)), (int)list.IndexOf(element));
                var removed = Remove(model, element, most);
                Assert.Equal(removed, list.Remove(element, most, level));
                return removed > 0;
            default:
                var count = random.Next(4) == 0 ? random.Next(model.Count - index + 1) : model.Count - index;
                var isTrimmed = count < model.Count;
                list.Trim(index, count, level);
                model.RemoveRange(index + count, model.Count - index - count);
                model.RemoveRange(0, index);
                return isTrimmed;
        }
    }

    private static long Remove(List<byte[]> model, byte[] element, int most)
    {
        var equal = Enumerable.Range(0, model.Count).Where(i => model[i].AsSpan().SequenceEqual(element)).ToList();
        var chosen = most == 0 ? equal : most > 0 ? [.. equal.Take(most)] : [.. equal.TakeLast(-most)];
        foreach (var index in chosen.AsEnumerable().Reverse())
        {
            model.RemoveAt(index);
        }

        return chosen.Count;
    }
}
