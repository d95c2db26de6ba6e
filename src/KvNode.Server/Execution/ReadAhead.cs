using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Fetches the keys of pipelined reads from memory together: alone, each key costs several cache misses in a row.</summary>
/// <remarks>It takes the same argument of each command for a key of the selected database. A wrong guess costs a few nanoseconds, and changes no result.</remarks>
internal static class ReadAhead
{
    // A command with more arguments, or with a longer key, ends the look ahead.
    private const int ArgumentsMax = 8;
    private const int KeyBytesMax = 256;

    /// <param name="args">The command that is about to run.</param>
    /// <param name="following">The bytes that were received behind it.</param>
    /// <param name="keyAt">The argument that is the key of the command that is about to run.</param>
    /// <returns>How many of the following commands it has looked at.</returns>
    public static int Fetch(scoped CommandArgs args, ReadOnlySpan<byte> following, KeyspaceView view, int keyAt = 1)
    {
        if (following.IsEmpty || !view.IsBeyondCaches)
        {
            return 0;
        }

        Span<ArgRange> ranges = stackalloc ArgRange[ArgumentsMax];
        var count = 0;
        for (; args.Count > keyAt && args[keyAt].Length <= KeyBytesMax; count++)
        {
            view.Expect(args[keyAt]);
            if (view.ExpectsMembers && args.Count > keyAt + 1)
            {
                view.ExpectMember(args[keyAt + 1]);
            }

            if (count == KeyspaceView.ExpectedKeysMax - 1 || !CommandReader.TryParse(following, ranges, out args, out var consumed))
            {
                break;
            }

            following = following[consumed..];
        }

        view.FetchExpected();
        return count;
    }
}
