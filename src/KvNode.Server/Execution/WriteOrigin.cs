using System.Runtime.InteropServices;

namespace KvNode.Server.Execution;

/// <summary>Says how the members treat a write that has a <see cref="WriteOrigin"/>. PERSISTED.</summary>
internal enum OriginKind : byte
{
    /// <summary>The client gets the write's reply as it is.</summary>
    Answered = 1,

    /// <summary>The write is one run of a blocked command, and counts only if it finds something.</summary>
    Blocked = 2,

    /// <summary>The write is a step of a command whose reply the session composes. So the members know only that the command has begun.</summary>
    Step = 3,

    /// <summary>No later write of the link is executed. The write itself is an empty transaction.</summary>
    Fence = 4,
}

/// <summary>Names a write that has come from another shard's front, so that the front can ask for its outcome if their link breaks.</summary>
/// <param name="Link">A random number that the called node has given the link.</param>
/// <param name="Offset">The end of the command among the bytes of its channel.</param>
/// <param name="SeenFences">The <see cref="LinkFences.Count"/> up to which the link is known to have no fence.</param>
/// <param name="Protocol">The RESP version of the reply.</param>
/// <remarks>PERSISTED in this order, little-endian, in the trailer of <see cref="BatchUsers"/>. Only at cluster level 6 and above.</remarks>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal readonly record struct WriteOrigin(ulong Link, long Offset, uint Channel, uint SeenFences, OriginKind Kind, byte Protocol)
{
    public const int Bytes = 30;

    /// <summary>The number of the write in its batch, counted from 0.</summary>
    public int Command { get; init; }

    public bool IsWellFormed => Kind is >= OriginKind.Answered and <= OriginKind.Fence && Protocol is 2 or 3;

    public static WriteOrigin FenceOf(ulong link) => new(link, Offset: 0, Channel: 0, SeenFences: 0, OriginKind.Fence, Protocol: 2);
}
