using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>Tries a read on the pass's view although it may take long: DBSIZE, SCAN in a shard, or a script whose last runs were quick.</summary>
/// <remarks>Most such reads take a microsecond, and the way to a slow thread and back takes fifty. A trial never joins a batch, and never waits for the disk.
/// If anything stops it, the read runs again on a slow thread, as it would have without the trial.</remarks>
internal static class PassTrials
{
    /// <inheritdoc cref="TryRead" path="/returns"/>
    public static bool TryReadScript(ref Pass pass, CommandSpec command, scoped CommandArgs args)
    {
        var quick = pass.Services.QuickReaders;
        if (!IsPossible(ref pass) || !quick.AreShort(args) || pass.Session.Gate.MustRunAlone(command, args))
        {
            return false;
        }

        if (TryRead(ref pass, command, args))
        {
            return true;
        }

        quick.Note(args, isLong: true);
        return false;
    }

    /// <summary>In a cluster, a quick script can have its trial after the read barrier that the clients of its loop share.</summary>
    public static bool LacksOnlyRound(ref Pass pass, scoped CommandArgs script) =>
        pass.Direct && !pass.IsSupervised && !IsPossible(ref pass)
        && pass.Session.Reader.Round is null && pass.Session.Reader.WaitsForRounds(mayRide: false) && pass.Services.QuickReaders.AreShort(script);

    /// <summary>SCAN, RANDOMKEY and DBSIZE may have to wait for a hand-over of slots, but not if the view shows none.</summary>
    /// <inheritdoc cref="TryRead" path="/returns"/>
    public static bool TryReadInShard(ref Pass pass, CommandSpec command, scoped CommandArgs args) =>
        command is ReadCommand { Crossing: Crossing.Scan or Crossing.RandomKey or Crossing.Count } read
        && !pass.Client.Queued.IsOpen && !CallSize.AreLong(args) && IsPossible(ref pass)
        && !(read.CursorAt > 0 && CursorFetch.IsNeeded(pass.Services, args[read.CursorAt]))
        && SlotTable.In(pass.View()) is { HasSealed: false }
        && TryRead(ref pass, command, args);

    /// <returns>False: the reply is as it was.</returns>
    public static bool TryRead(ref Pass pass, CommandSpec command, scoped CommandArgs args)
    {
        if (!IsPossible(ref pass))
        {
            return false;
        }

        var view = pass.View();
        pass.FetchAhead(command, args, view);
        var read = new Trial(pass.Session.Invoker, command, args);
        if (ReadAttempt.Run(ref read, view, pass.Reply, pass.Session.Reader).Outcome != ReadOutcome.Done)
        {
            Pass.LackedPages.Clear();
            return false;
        }

        pass.Reads++;
        return true;
    }

    private static bool IsPossible(ref Pass pass) => pass.Direct && !pass.IsSupervised && (pass.HasView || pass.Session.Reader.CanReadLocally);

    private readonly ref struct Trial(Invoker invoker, CommandSpec command, CommandArgs args) : IRead
    {
        private readonly CommandArgs _args = args;

        public void Run(StoreReadView view, RespWriter reply)
        {
            using var quota = PromptQuota.Begin(view);
            invoker.Read(command, _args, view, reply);
        }
    }
}
