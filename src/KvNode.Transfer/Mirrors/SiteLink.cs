using System.Diagnostics;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Mirrors;

/// <summary>The connection with another KvNode.</summary>
internal sealed class SiteLink(IFeatureHost host, Mirror first) : MirrorLink(host, first)
{
    // Between two questions whether the other site has news.
    private const int IdleMilliseconds = 100;

    // The other site has the changes up to here; -1: it has not said yet.
    private long _confirmed = -1;
    private int _valueBytesMax;

    protected override async Task RunConnectionAsync()
    {
        _confirmed = -1;
        while (true)
        {
            Stopping.ThrowIfCancellationRequested();
            await RequireHarmlessEvictionAsync();
            if (await PrepareAsync() is not { } message)
            {
                continue;
            }

            var began = Stopwatch.GetTimestamp();
            var words = await AskAsync(message);
            var header = words.Length > 1 ? MirrorHeader.Parse(words[1]) : null;
            if (header is null)
            {
                throw new MirrorRefusedException("its answer makes no sense");
            }

            (_confirmed, _valueBytesMax) = (header.Known, header.ValueBytesMax);
            NoteAnswer(header.Site, header.NowMs + (long)(Stopwatch.GetElapsedTime(began).TotalMilliseconds / 2) - Host.WallMs);
            if (!await TakeAsync(words, header))
            {
                await WaitForNewsAsync(_confirmed, IdleMilliseconds);
            }
        }
    }

    // With the mirror's own prefix, the other site would ask all its members for the last call.
    protected override async Task<bool?> AskWhetherOtherEvictsAsync() => SiteFacts.In(await AskAsync(CommandArgs.Encode(["?"u8.ToArray()])))?.Evicts;

    private async Task<byte[][]> AskAsync(byte[] message)
    {
        try
        {
            return await Client.SendAsync(message, Stopping);
        }
        catch (MirrorRefusedException e) when (e.IsOfRedis && !HasMet)
        {
            // Nobody could ask when the mirror was added. The runner begins the right connection.
            _ = await BeginAsync(Mirror.RedisSite, MirrorLogCommands.NewPair);
            throw new OperationCanceledException(e.Message, e);
        }
    }

    /// <summary>Makes the next message.</summary>
    /// <returns>Null: something else had to be done first.</returns>
    private async Task<byte[]?> PrepareAsync()
    {
        bool isOther;
        using (var view = Host.OpenView())
        {
            // The runner ends this soon if the mirror is gone.
            var mirror = Mirror.Find(view, Prefix) ?? throw new OperationCanceledException();
            isOther = mirror.Site != Host.Site;
            if (!isOther && mirror.Walk == MirrorWalk.None)
            {
                // The first message has no changes: nobody knows which ones the other site lacks.
                var last = new MirrorChanges(Prefix).Offsets(view).Last;
                using var message = new RespWriter { BytesMax = int.MaxValue };
                MirrorMessage.Write(
                    message, view, mirror, _confirmed < 0 ? last : _confirmed, _valueBytesMax,
                    new MirrorHeader { ValueBytesMax = Host.ValueBytesMax, NowMs = Host.WallMs });
                return message.Written.ToArray();
            }
        }

        _ = isOther ? await BeginAsync("", MirrorLogCommands.NewPair) : await AddStepAsync("MIRROR.WALK"u8.ToArray(), Prefix);
        return null;
    }

    private MirrorLoss LossIn(MirrorHeader header)
    {
        if (header.Readiness is MirrorReadiness.Unknown or MirrorReadiness.Ahead)
        {
            return header.Readiness == MirrorReadiness.Ahead ? MirrorLoss.Here : MirrorLoss.There;
        }

        // Somebody may have added the mirror anew meanwhile.
        using var view = Host.OpenView();
        return Mirror.Find(view, Prefix) is { } mirror && mirror.Pair == header.Pair ? mirror.LossIn(view, header) : MirrorLoss.None;
    }

    /// <summary>Stores what the answer brings.</summary>
    /// <returns>False: nothing is to do until one of the sites has news.</returns>
    private async Task<bool> TakeAsync(byte[][] words, MirrorHeader header)
    {
        if (header.Site == Host.Site)
        {
            throw new MirrorRefusedException("the address is that of this cluster itself");
        }

        var loss = LossIn(header);
        if (loss != MirrorLoss.None)
        {
            TransferLog.MirrorBeginsAnew(Host.Logger, KeyText.Show(Prefix), loss == MirrorLoss.Here ? Host.Site : header.Site);
            _confirmed = -1;
            _ = await BeginAsync("", loss == MirrorLoss.Here ? MirrorLogCommands.NewPairOfOlder : MirrorLogCommands.NewPair);
            return true;
        }

        bool isNews, isBehind;
        using (var view = Host.OpenView())
        {
            var mirror = Mirror.Find(view, Prefix) ?? throw new OperationCanceledException();
            isNews = header.Readiness == MirrorReadiness.Ready && mirror.IsNews(view, header, words.Length);
            isBehind = header.Readiness == MirrorReadiness.Busy || new MirrorChanges(Prefix).Offsets(view).Last > header.Known;
            SayLosses(mirror);
        }

        if (isNews)
        {
            if (MirrorMessage.NeedsRoom(words))
            {
                RequireRoom();
            }

            _ = await AddStepAsync(["MIRROR.TAKE"u8.ToArray(), .. words]);
        }

        return isNews || isBehind;
    }
}
