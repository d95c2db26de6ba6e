namespace KvNode.Server.Http;

/// <summary>
/// Bounds the memory of long bodies and long replies, over all HTTP connections together. An answer has its length and its tag before its
/// body, so a whole reply must be there.
/// </summary>
/// <remarks>Any thread.</remarks>
/// <param name="largest">A longer reply is refused, also when it is alone.</param>
internal sealed class HttpMemory(Func<long> largest)
{
    private long _bytes;

    /// <summary>Counts what one request holds. Short ones are not counted.</summary>
    /// <param name="held">The bytes that it held before, and then those that it holds.</param>
    /// <param name="isReserved">The bytes are the reply of a write that has waited for its memory, so other requests do not refuse it.</param>
    /// <exception cref="BadHttpRequestException">There is no room: 503, and the connection ends.</exception>
    public void Hold(ref long held, long bytes, bool isReserved = false)
    {
        bytes = bytes > Limits.HttpShortBytesMax ? bytes : 0;
        if (bytes == held)
        {
            return;
        }

        var all = Interlocked.Add(ref _bytes, bytes - held);
        var isMore = bytes > held;
        held = bytes;
        if (isMore && (bytes > largest() || (all > Limits.HttpLongBytesMax && all > bytes && !isReserved)))
        {
            throw new BadHttpRequestException("too many long requests at one time", StatusCodes.Status503ServiceUnavailable);
        }
    }
}
