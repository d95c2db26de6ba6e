using System.Globalization;
using System.Text;

namespace KvNode.Transfer.Mirrors;

/// <summary>Whether a site can exchange changes.</summary>
internal enum MirrorReadiness
{
    Ready,

    /// <summary>It walks over its keys first.</summary>
    Busy,

    /// <summary>It has no such mirror, or another one.</summary>
    Unknown,

    /// <summary>It remembers more than the receiver, which has gone back to an older state.</summary>
    Ahead,
}

/// <summary>How far the sender of a message is. A message is this, and changes.</summary>
internal sealed record MirrorHeader
{
    private const int Fields = 20;

    public MirrorReadiness Readiness { get; init; }

    /// <inheritdoc cref="Mirror.Pair"/>
    public string Pair { get; init; } = "-";

    /// <summary>The sender's name.</summary>
    public string Site { get; init; } = "-";

    /// <summary>The sites have never met: the other one shall begin.</summary>
    public bool IsFirst { get; init; }

    public MirrorDirection Direction { get; init; }

    public MirrorWinner Winner { get; init; }

    /// <summary>The message has the sender's changes after this offset.</summary>
    public long From { get; init; }

    /// <summary>It has those up to here.</summary>
    public long To { get; init; }

    /// <summary>The sender has no further changes.</summary>
    public bool IsWhole { get; init; }

    /// <summary>The sender has the receiver's changes up to here.</summary>
    public long Known { get; init; }

    /// <summary>The sender's mark of the last offset in the message.</summary>
    public long ToMark { get; init; }

    /// <summary>The receiver's mark of the offset up to which the sender has its changes.</summary>
    public long KnownMark { get; init; }

    /// <inheritdoc cref="Mirror.Confirmed"/>
    public long Confirmed { get; init; }

    /// <inheritdoc cref="Mirror.ClearedAt"/>
    public long ClearedAt { get; init; }

    /// <inheritdoc cref="Mirror.ClearedSeen"/>
    public long ClearedSeen { get; init; }

    public MirrorCounts Counts { get; init; }

    /// <summary>The sender can store no longer value.</summary>
    public int ValueBytesMax { get; init; }

    /// <summary>The sender's clock.</summary>
    public long NowMs { get; init; }

    public byte[] Text => Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture,
        $"{(int)Readiness} {Pair} {Site} {(IsFirst ? 1 : 0)} {(int)Direction} {(int)Winner} {From} {To} {(IsWhole ? 1 : 0)} {Known} {ClearedAt} {ClearedSeen} "
        + $"{Counts.Keys} {Counts.Conflicts} {Counts.SetAside} {ValueBytesMax} {NowMs} {ToMark} {KnownMark} {Confirmed}"));

    /// <summary>The other site's word for "here" means "there" at this one.</summary>
    public static MirrorWinner FromThere(MirrorWinner winner) => winner switch
    {
        MirrorWinner.Here => MirrorWinner.There,
        MirrorWinner.There => MirrorWinner.Here,
        _ => winner,
    };

    /// <inheritdoc cref="FromThere(MirrorWinner)"/>
    public static MirrorDirection FromThere(MirrorDirection direction) => direction switch
    {
        MirrorDirection.Out => MirrorDirection.In,
        MirrorDirection.In => MirrorDirection.Out,
        _ => direction,
    };

    /// <returns>Null: it is no header.</returns>
    public static MirrorHeader? Parse(ReadOnlySpan<byte> text)
    {
        var fields = text.Length > TransferLimits.MirrorHeaderBytesMax ? [] : Encoding.ASCII.GetString(text).Split(' ');
        var numbers = new long[Fields];
        for (var i = 0; i < fields.Length; i++)
        {
            if (fields.Length != Fields || (i is not (1 or 2) && !long.TryParse(fields[i], NumberStyles.None, CultureInfo.InvariantCulture, out numbers[i])))
            {
                return null;
            }
        }

        return fields.Length != Fields || numbers[0] > (int)MirrorReadiness.Ahead || numbers[4] > (int)MirrorDirection.In || numbers[5] > (int)MirrorWinner.There
            || numbers[15] > int.MaxValue || !IsWord(fields[1]) || !IsWord(fields[2])
            ? null
            : new MirrorHeader
            {
                Readiness = (MirrorReadiness)numbers[0],
                Pair = fields[1],
                Site = fields[2],
                IsFirst = numbers[3] != 0,
                Direction = (MirrorDirection)numbers[4],
                Winner = (MirrorWinner)numbers[5],
                From = numbers[6],
                To = numbers[7],
                IsWhole = numbers[8] != 0,
                Known = numbers[9],
                ClearedAt = numbers[10],
                ClearedSeen = numbers[11],
                Counts = new MirrorCounts(numbers[12], numbers[13], numbers[14]),
                ValueBytesMax = (int)numbers[15],
                NowMs = numbers[16],
                ToMark = numbers[17],
                KnownMark = numbers[18],
                Confirmed = numbers[19],
            };
    }

    /// <summary>It can stand in a line of text.</summary>
    private static bool IsWord(string text) => text.Length > 0 && !text.AsSpan().ContainsAnyExceptInRange('!', '~');
}
