using System.Text.RegularExpressions;
using Xunit;

namespace KvNode.Tidy;

/// <summary>
/// Each barrier stands between the accesses that it orders. No run on x86-64 would notice the loss of one: that processor reorders only a store
/// with a later load, and seldom does. On arm64 a reader could get half of a state, or freed memory.
/// </summary>
public sealed partial class MemoryOrderTests
{
    private const string Fence = "Interlocked.MemoryBarrier();";

    /// <summary>A file, the start of a member, and code that this member has in this order.</summary>
    private static readonly string[][] Orders =
    [
        ["PublishedLayers.cs", "PublishedState ReadState(", "Volatile.Read(ref _version)", "= _state;", "Volatile.ReadBarrier();", "Volatile.Read(ref _version)"],
        ["PublishedLayers.cs", "void Open(", "Volatile.Read(ref _version)", "RentReader(", "= _state;", "Volatile.ReadBarrier();", "Volatile.Read(ref _version)"],
        ["PublishedLayers.cs", "void BeginChange(", "Volatile.Write(ref _version", "Volatile.WriteBarrier();"],
        ["PublishedLayers.cs", "void EndChange(", "Volatile.Write(ref _version"],
        ["BufferPins.cs", "bool TryTake(", "Interlocked.Increment(ref _counters", "_isRetired"],
        ["BufferPins.cs", "void Release(", "Interlocked.Decrement(ref _counters", "_isRetired"],
        ["BufferPins.cs", "void Retire(", "_isRetired = true;", Fence, "FreeIfUnused();"],
        ["BufferPins.cs", "ulong FindOldestView(", Fence, "IsUnused("],
        ["DiskReaderPool.cs", "void Retire(", "_retired = true;", Fence, "DestroyIdleIfRetired();"],
        ["DiskReader.cs", "void DropSnapshot(", "EndPageReads();", "_transaction.Reset();"],
        ["DiskReader.cs", "void Destroy(", "EndPageReads();", "_transaction.Dispose();"],
        ["DiskReader.cs", "void EndPageReads(", "Volatile.WriteBarrier();"],
        ["Worker.cs", "void WakeForFlag(", Fence, "Wake();"],
        ["PersistStage.cs", "void Close(", "_isClosed = true;", "WakeForFlag();"],
        ["ApplyStage.cs", "void Close(", "_isClosed = true;", "WakeForFlag();"],
        ["ClientList.cs", "void Add(", "_sessions[", Fence, "_stopping"],
        ["ClientList.cs", "void StopAll(", "_stopping = true;", Fence, "_sessions"],
        ["WriteDrain.cs", "public WriteDrain(", "Interlocked.MemoryBarrierProcessWide();", "clients.ForEach("],
        ["KvStateMachine.cs", "void ReleaseKeys(", Fence, "IsIdle"],
    ];

    [Fact]
    public void EachBarrierStandsBetweenTheAccessesThatItOrders() => SourceTree.ExpectNone(
        from order in Orders
        where !HasInOrder(MemberOf(order[0], order[1]), order[2..])
        select $"{order[0]}: {order[1]}) must have, in this order: {string.Join(" ", order[2..])}");

    /// <summary>The code of a member, without comments.</summary>
    private static string MemberOf(string name, string start)
    {
        var code = Comment().Replace(SourceTree.Read(SourceTree.Under(["src"], "/" + name).Single()), "");
        var member = code[code.IndexOf(start, StringComparison.Ordinal)..];
        return member[..MemberEnd().Match(member).Index];
    }

    private static bool HasInOrder(string code, string[] parts)
    {
        foreach (var part in parts)
        {
            var at = code.IndexOf(part, StringComparison.Ordinal);
            if (at < 0)
            {
                return false;
            }

            code = code[(at + part.Length)..];
        }

        return true;
    }

    [GeneratedRegex("//.*")]
    private static partial Regex Comment();

    [GeneratedRegex(@"\n(}|    (}|public |internal |private ))")]
    private static partial Regex MemberEnd();
}
