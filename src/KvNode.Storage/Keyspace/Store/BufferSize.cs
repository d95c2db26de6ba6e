namespace KvNode.Storage;

/// <summary>Decides how large the active write buffer may become. Any thread.</summary>
internal sealed class BufferSize(long bytes)
{
    private const double FillMax = 1.5;

    /// <summary>The size at which a buffer is sealed.</summary>
    public long Bytes => bytes;

    /// <summary>No buffer grows beyond this by more than a batch, unless the disk is full.</summary>
    public long BytesMax => (long)(bytes * FillMax);
}
