using System.Runtime.InteropServices;
using KvNode.Commands.Settings;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>The links of fronts whose writes are no longer executed. A front that has lost its link logs a fence before it asks for the outcome of a
/// write. Otherwise a leader that was only frozen could propose the write after the front has sent it again, and it would run twice.</summary>
/// <remarks>Immutable. PERSISTED in the <see cref="SystemDatabase"/>, as little-endian u64: the <see cref="Count"/>, and the last links, oldest first.</remarks>
internal sealed class LinkFences
{
    /// <summary>The state holds only the last links. A write whose node has missed more fences is refused, because one may have been its own.</summary>
    public const int LinksMax = 1024;

    private const byte Letter = (byte)'F';

    private readonly ulong[] _links;

    private LinkFences(uint count, ulong[] links)
    {
        Count = count;
        _links = links;
    }

    public static LinkFences None { get; } = new(count: 0, []);

    /// <summary>Of all fences in the cluster's history.</summary>
    public uint Count { get; }

    public static LinkFences In(KeyspaceView view)
    {
        if (SystemDatabase.ReadAll(view, [Letter]) is not [var (_, record)])
        {
            return None;
        }

        var numbers = MemoryMarshal.Cast<byte, ulong>(record.AsSpan());
        return new LinkFences((uint)numbers[0], numbers[1..].ToArray());
    }

    public bool Contains(ulong link) => _links.Contains(link);

    /// <param name="seenFences">See <see cref="WriteOrigin.SeenFences"/>.</param>
    public bool Admit(ulong link, uint seenFences)
    {
        var later = Count - seenFences;
        return later <= _links.Length && !_links.AsSpan(_links.Length - (int)later).Contains(link);
    }

    public LinkFences With(ulong link) => new(Count + 1, [.. _links.AsSpan(_links.Length == LinksMax ? 1 : 0), link]);

    public void Save(WriteView view)
    {
        using var paused = view.Meter.Pause();
        using var system = new SystemDatabase(view);
        ulong[] numbers = [Count, .. _links];
        view.SetString([Letter], MemoryMarshal.AsBytes(numbers.AsSpan()));
    }
}
