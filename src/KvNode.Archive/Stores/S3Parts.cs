namespace KvNode.Archive.Stores;

/// <summary>
/// The sizes of the parts of one upload. Cloudflare R2 wants them equal, and all services take only so many. So the size follows from
/// the object's expected size. Parts grow only when an object far outgrows that, because it would otherwise fail everywhere.
/// </summary>
/// <param name="Bytes">Of each part in the first nine tenths.</param>
internal readonly record struct S3Parts(int Bytes, int CountMax)
{
    public static S3Parts Default { get; } = new(ArchiveLimits.PartBytesMin, ArchiveLimits.PartsMax);

    /// <summary>Such an object takes four fifths of the parts at most.</summary>
    public S3Parts For(long expectedBytes) => this with { Bytes = (int)Math.Clamp((expectedBytes / (CountMax * 4 / 5)) + 1, Bytes, ArchiveLimits.PartBytesMax) };

    /// <summary>In the last tenth, the size doubles ten times.</summary>
    /// <param name="sent">The parts before this one.</param>
    public int BytesAfter(int sent)
    {
        var beyond = sent - (CountMax * 9 / 10);
        return beyond < 0 ? Bytes : (int)Math.Min((long)Bytes << (1 + (beyond * 100 / CountMax)), ArchiveLimits.PartBytesMax);
    }
}
