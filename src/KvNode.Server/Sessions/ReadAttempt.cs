using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>How one <see cref="ReadAttempt"/> has ended.</summary>
internal enum ReadOutcome
{
    /// <summary>The reply is complete.</summary>
    Done,

    /// <summary>The read has found a key whose time has come. An entry must move the state's clock before the read runs again.</summary>
    Expired,

    /// <summary>The read needs a page that is not in memory, and its view does not wait for the disk.</summary>
    Cold,

    /// <summary>The read has outgrown the limit of its reply, of its view or of its socket loop.</summary>
    TooLong,

    /// <summary>The read needs a later state, such as an index that is still being built.</summary>
    NotReady,

    /// <summary>The read has met damage outside of a command's handler, as in an estimate or in the lookup of a watched key.</summary>
    Damaged,
}

/// <param name="Cause">The exception that has ended the read; null for <see cref="ReadOutcome.Done"/> and <see cref="ReadOutcome.Expired"/>.</param>
internal readonly record struct AttemptResult(ReadOutcome Outcome, Exception? Cause = null);

/// <summary>The code that a <see cref="ReadAttempt"/> runs. It may run again, so it must have no effect but on the reply. Implement it as a struct:
/// the attempt then calls it directly, and a GET allocates nothing.</summary>
internal interface IRead
{
    void Run(StoreReadView view, RespWriter reply);
}

/// <summary>Runs a read once, and takes its reply back unless that is final. A session starts each read optimistically, on the cheapest thread and
/// view, because nearly all reads succeed there. The others find out half way: an HGETALL may have written a thousand fields when it meets a cold
/// page. The store and the reply then throw, and this class turns each such exception into a <see cref="ReadOutcome"/>. A caller only chooses where
/// the read runs next. It cannot forget an exception, which would end the connection, or leave half a reply, which would confuse the client.</summary>
internal static class ReadAttempt
{
    /// <param name="clock">Knows whether a key that the read has found is expired by now. Null: that does not matter, as for an estimate.</param>
    /// <exception cref="ReadInterruptedException">Only for a <see cref="SlowRead"/>, which repeats its reads itself.</exception>
    public static AttemptResult Run<TRead>(ref TRead read, StoreReadView view, RespWriter reply, Reader? clock)
        where TRead : struct, IRead, allows ref struct
    {
        var replyAt = reply.Length;
        AttemptResult failure;
        try
        {
            read.Run(view, reply);
            if (clock is null || !clock.IsOld(view))
            {
                return new AttemptResult(ReadOutcome.Done);
            }

            failure = new AttemptResult(ReadOutcome.Expired);
        }
        catch (ColdPageException e)
        {
            failure = new AttemptResult(ReadOutcome.Cold, e);
        }
        catch (ReadNotReadyException e)
        {
            failure = new AttemptResult(ReadOutcome.NotReady, e);
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            failure = new AttemptResult(ReadOutcome.Damaged, e);
        }
        catch (Exception e) when (e is ReplyTooLargeException or LongWalkException || (e is ReadInterruptedException && ReadQuota.Current is not SlowRead))
        {
            failure = new AttemptResult(ReadOutcome.TooLong, e);
        }

        reply.Truncate(replyAt);
        return failure;
    }
}
