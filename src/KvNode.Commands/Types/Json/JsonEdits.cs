using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>The changes of one command to a document, each a range of the old text and its replacement.</summary>
/// <remarks>A change within a range that another one replaces is dropped. A value that a path matches twice changes once.</remarks>
internal sealed class JsonEdits(WorkMeter meter)
{
    // These prices are a part of the log's meaning. They include the sort.
    private const int EditSteps = 40;
    private const int EditBytes = 128;

    private readonly List<(int Start, int End, ReadOnlyMemory<byte> Text)> _edits = [];

    /// <summary>The changes that <see cref="Apply"/> has made.</summary>
    public int Applied { get; private set; }

    /// <param name="text">Not empty.</param>
    public void Replace(int start, int end, ReadOnlyMemory<byte> text)
    {
        meter.Compute(EditSteps);
        meter.Hold(EditBytes);
        _edits.Add((start, end, text));
    }

    /// <summary>Removes neighboring elements or members, and one comma beside them.</summary>
    public void Remove(int start, int end) => Replace(start, end, default);

    /// <summary>Adds elements or members before a child or a closing bracket, with the comma that they need.</summary>
    public void Insert(int at, ReadOnlyMemory<byte> children) => Replace(at, at, children);

    /// <param name="changed">The new text; empty without changes.</param>
    /// <returns>The error, or null.</returns>
    public string? Apply(ReadOnlySpan<byte> document, out ReadOnlyMemory<byte> changed)
    {
        changed = default;
        if (_edits.Count == 0)
        {
            return null;
        }

        _edits.Sort(static (left, right) => (left.Start, right.End).CompareTo((right.Start, left.End)));
        var target = new JsonBuffer(meter, (int)Math.Min(int.MaxValue, document.Length + _edits.Sum(static edit => edit.Text.Length + 1L)));
        var (copied, lastStart) = (0, -1);
        foreach (var (start, end, text) in _edits)
        {
            if (start >= copied && start != lastStart)
            {
                target.Add(document[copied..start]);
                (copied, lastStart) = (end + Write(target, text.Span, document[end..], isInsert: start == end), start);
                Applied++;
            }
        }

        target.Add(document[copied..]);
        if (target.IsFull)
        {
            return JsonBuffer.TooLong;
        }

        changed = target.Memory;
        _ = new JsonText(target.Written, meter).EndOf(0, out var depth);
        return depth > CommandLimits.JsonDepthMax ? JsonParser.TooDeep : null;
    }

    /// <returns>The bytes of <paramref name="rest"/> that go with the edit.</returns>
    private static int Write(JsonBuffer target, ReadOnlySpan<byte> text, ReadOnlySpan<byte> rest, bool isInsert)
    {
        var isLast = rest is [(byte)']' or (byte)'}', ..];
        if (text.IsEmpty)
        {
            target.Length -= isLast && target.Written is [.., (byte)','] ? 1 : 0;
            return isLast ? 0 : 1;
        }

        if (isInsert && isLast)
        {
            target.Separate();
        }

        target.Add(text);
        target.Add(isInsert && !isLast ? ","u8 : default);
        return 0;
    }
}
