using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Replies;

/// <summary>Begins a reply that may be longer than memory: writes its header, and returns the rest. Each step of the rest writes a little.
/// Null: the reply is complete.</summary>
/// <remarks>The steps read the view. The arguments are gone by then.</remarks>
internal delegate IEnumerator<Pause>? LongReply(ref ReadContext cx);

/// <summary>A moment between two steps: the client may take what is written, and others may get their turn.</summary>
internal readonly record struct Pause;

internal static class LongReplies
{
    // A step of a walk over items ends when it has written so many bytes.
    private const int StepBytes = 1024;

    extension(LongReply reply)
    {
        /// <summary>Writes the whole reply.</summary>
        public void Write(ref ReadContext cx) => reply(ref cx)?.WriteAll(cx.Reply.ItemsMax);
    }

    extension(IEnumerator<Pause> rest)
    {
        /// <summary>Writes the rest without a pause.</summary>
        /// <param name="stepsMax">After so many, <see cref="ReplyTooLargeException"/>.</param>
        public void WriteAll(int stepsMax = int.MaxValue)
        {
            using (rest)
            {
                for (var steps = 1; rest.MoveNext(); steps++)
                {
                    if (steps > stepsMax)
                    {
                        throw new ReplyTooLargeException(stepsMax);
                    }
                }
            }
        }
    }

    /// <summary>Writes the names of items, their values, or both.</summary>
    /// <param name="count">Of the items. A reply that may not have so many fails before the first, and its command runs again where it may.</param>
    /// <returns>The rest, as <see cref="LongReply"/> does.</returns>
    public static IEnumerator<Pause>? Write(RespWriter reply, ItemCursor items, long count, bool hasNames, bool hasValues)
    {
        if (count > reply.ItemsMax)
        {
            items.Dispose();
            throw new ReplyTooLargeException(reply.ItemsMax);
        }

        if (!items.IsShort)
        {
            return WriteInSteps(reply, items, hasNames, hasValues);
        }

        using (items)
        {
            _ = WriteSome(reply, items, hasNames, hasValues, bytes: int.MaxValue);
        }

        return null;
    }

    private static IEnumerator<Pause> WriteInSteps(RespWriter reply, ItemCursor items, bool hasNames, bool hasValues)
    {
        using (items)
        {
            while (WriteSome(reply, items, hasNames, hasValues, StepBytes))
            {
                yield return default;
            }
        }
    }

    /// <returns>True: it has written so many bytes, and more items may follow.</returns>
    private static bool WriteSome(RespWriter reply, ItemCursor items, bool hasNames, bool hasValues, int bytes)
    {
        var start = reply.Length;
        while (items.MoveNext())
        {
            if (hasNames)
            {
                reply.Bulk(items.Name);
            }

            if (hasValues)
            {
                reply.Bulk(items.Value);
            }

            if (reply.Length - start >= bytes)
            {
                return true;
            }
        }

        return false;
    }
}
