using KvNode.Protocol.Resp;

namespace KvNode.Server.Execution;

/// <summary>The destination of replies.</summary>
/// <param name="Batch">The batch whose run they answer; null when there is none.</param>
/// <param name="Keeper">It keeps the reply for another shard's front; null: nobody does.</param>
internal readonly record struct Replies(RespWriter Writer, CommandBatch? Batch = null, int Run = 0, EntryOrigins? Keeper = null)
{
    /// <summary>False: they are dropped, or the caller reads them in the writer.</summary>
    public bool HasReceiver => Batch is not null || Keeper is not null;

    /// <summary>The writer has enough for <see cref="HandOver"/>, which must come before the next operation.</summary>
    public bool IsFull => Writer.Length > Limits.HeldReplyBytes || Writer.Spilled.Bytes > 0;

    /// <summary>Empties the writer within a long reply. Only if it <see cref="HasReceiver"/>.</summary>
    /// <returns>False: nobody wants the rest.</returns>
    public bool HandOver()
    {
        Keeper?.LoseReply();
        if (Batch is not null)
        {
            return Batch.HandOver(Run);
        }

        Writer.Reset();
        return false;
    }

    /// <summary>The end of the replies so far, for <see cref="TakeBack"/>.</summary>
    public ReplyMark Mark() => Batch?.MarkReplies(Run) ?? new ReplyMark(Pieces: 0, Writer.Length, RunStart: 0);

    public void TakeBack(in ReplyMark mark)
    {
        if (Batch is null)
        {
            Writer.Truncate(mark.Length);
        }
        else
        {
            Batch.TakeBack(Run, mark);
        }
    }

    /// <summary>A reply is too long for the writer, so its client's connection ends.</summary>
    public void CutOff(string reason)
    {
        Keeper?.LoseReply();
        Batch?.Runs[Run].Sink.CutOff(reason);
    }
}
