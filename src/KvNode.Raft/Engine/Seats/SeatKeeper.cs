using System.Collections.Concurrent;
using System.Diagnostics;
using System.Threading.Channels;
using KvNode.Native;

namespace KvNode.Raft.Engine;

/// <summary>
/// Claims this node's seat: at a start that may be a copy's, and whenever a member refuses its connection. It asks the witnesses, and carries out
/// the verdict of <see cref="SeatRules"/>. While the node has its seat, it only keeps the files up to date.
/// </summary>
internal sealed class SeatKeeper(RaftOptions options, SeatBook book, SeatFiles files, SeatHost host)
{
    private const int AddressesMax = 128;

    // The call to a witness, its own call to the holder, and its wait for pings. The transport gives up earlier on a witness that is down or frozen.
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(22);
    private static readonly TimeSpan RoundPause = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan RoundPauseMax = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan StorePause = TimeSpan.FromSeconds(2);

    // A start without its seat may wait for DNS, so it asks often and without back-off. A clone may wait for days, and must not load production.
    private static readonly TimeSpan EagerPause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan EagerTime = TimeSpan.FromMinutes(1);

    private readonly JoinNotices _notices = new(host.Note, TimeProvider.System);
    private readonly Channel<bool> _wakes = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly QuorumWatch _quorum = new(book, host);
    private readonly HashSet<string> _learned = [with(StringComparer.Ordinal)];
    private readonly long _startedAt = Stopwatch.GetTimestamp();
    private volatile string? _obstacle;
    private volatile bool _isInDoubt;

    // The evidence that this directory has gone back in time, until the file has the loss.
    private volatile string? _rollback;
    private byte[] _storedHeld = [];

    /// <inheritdoc cref="NodeStatus.Waiting"/>
    public string? Waiting => book.IsSeated ? null : _obstacle ?? "it asks the other members whether it may act as this member";

    private bool IsSettled => book.IsSeated && SeatRules.IsSettled(book.Node, book.Address, book.State, host.Members(), host.Links.IsConnected);

    private string Accepted => $"the other members accept this node at {book.Address}";

    private bool IsEager => !book.IsSeated && Stopwatch.GetElapsedTime(_startedAt) < EagerTime;

    /// <summary>The message with which a refused copy ends, at each start.</summary>
    public static JoinRefusedException Refusal(string finding, string directory) => new(
        $"{finding}. This node has changed nothing, and will not start on this directory. To make it a cluster of its own with its data, run "
        + $"'kvnode recover --force-new-cluster --data {directory} --advertise ADDRESS'. Do that for one copy only, and let the other nodes join it with empty "
        + $"directories. If the other process is gone for good, 'kvnode claim --data {directory}' lets this node take its place. See docs/copies.md");

    /// <summary>A member has refused this node's connection, or could be a witness for a claim that waits. Any thread.</summary>
    public void OnDoubt(string witness)
    {
        book.NoteCaller(witness);
        _isInDoubt = true;
        Wake();
    }

    /// <inheritdoc cref="HistoryHost.RolledBack"/>
    public void OnRolledBack(ulong witness, ulong held)
    {
        var address = book.State.SeatOf(witness, host.Members())?.Address;
        _rollback = Evidence(address ?? $"{witness:x16}", held);
        Wake();
    }

    /// <summary>Something may have changed that is worth a round, or a write of the files. Any thread.</summary>
    public void Wake() => _wakes.Writer.TryWrite(true);

    public async Task RunAsync()
    {
        var backoff = new Backoff(RoundPause, RoundPauseMax);
        try
        {
            await options.WhenListening().WaitAsync(host.End);
            while (true)
            {
                if (TryStoreRollback() && (_isInDoubt || !IsSettled))
                {
                    _isInDoubt = false;
                    await RunRoundAsync();
                }

                await StoreAsync();
                _quorum.Poll();
                var pause = IsSettled ? IdleBeat.Round(StorePause) : RoundPause + backoff.Next();
                await PauseAsync(IsEager && pause > RoundPause + EagerPause ? RoundPause + EagerPause : pause);
            }
        }
        catch (OperationCanceledException)
        {
            // The node stops.
        }
        catch (Exception e)
        {
            host.Fail(e);
        }
    }

    /// <summary>At a clean stop, when the raft thread and <see cref="RunAsync"/> have ended.</summary>
    public void Close()
    {
        if (TryStoreRollback() && book.IsSeated && host.Members().Addresses.Count > 1)
        {
            // A member that has joined a moment ago would otherwise have to claim its seat at its next start.
            StoreOwnSeat();
            StoreHeld(host.Held.Encode());
        }
    }

    private static string Evidence(string witness, ulong held) => $"the member at {witness} knows that this node had entry {held}, which its log lacks";

    /// <returns>False: there is evidence, and the disk has refused it.</returns>
    private bool TryStoreRollback()
    {
        if (_rollback is not { } evidence)
        {
            return true;
        }

        SetSeated(false);
        if (!TryStore(() => book.TryChange(static state => state.Loss == Loss.None ? state with { Loss = Loss.Rollback } : null)))
        {
            return false;
        }

        _rollback = null;
        host.Note(true, $"this node's directory has gone back in time: {evidence}. The node neither votes nor acknowledges until enough other members have answered it");
        return true;
    }

    private void StoreHeld(byte[] held)
    {
        if (!held.AsSpan().SequenceEqual(_storedHeld) && TryStore(() => files.WriteHeld(held)))
        {
            _storedHeld = held;
        }
    }

    private async Task PauseAsync(TimeSpan pause)
    {
        var began = TimeProvider.System.GetTimestamp();
        await using (TimeProvider.System.CreateTimer(NodeWork.Guard(_ => Wake()), state: null, pause, Timeout.InfiniteTimeSpan))
        {
            _ = await _wakes.Reader.ReadAsync(host.End);
        }

        // A caller that is refused calls again and again. It must not keep this loop busy.
        var rest = RoundPause - TimeProvider.System.GetElapsedTime(began);
        if (rest > TimeSpan.Zero)
        {
            await Task.Delay(rest, host.End);
            _ = _wakes.Reader.TryRead(out _);
        }
    }

    private async Task StoreAsync()
    {
        if (!book.IsSeated || host.Identity.ClusterId == 0 || (host.Members().Addresses.Count < 2 && book.State.Own.Address.Length == 0))
        {
            return;
        }

        StoreOwnSeat();
        StoreHeld(await host.AskCoreAsync(core => host.Held.Update(core).Encode()));
    }

    private void StoreOwnSeat()
    {
        _ = TryStore(() => book.TryChange(state =>
        {
            var isStored = state.Own.Address == book.Address && state.Directory == book.Directory && !state.IsVouchedFor;
            return isStored ? null : state with { Own = state.Own with { Address = book.Address }, Directory = book.Directory, IsVouchedFor = false, Loss = Loss.None };
        }));
    }

    /// <summary>A node with a full disk must run on. The next round tries again.</summary>
    private bool TryStore(Action write)
    {
        try
        {
            write();
            return true;
        }
        catch (Exception e) when (e is (IOException and not SyncFailedException) or UnauthorizedAccessException)
        {
            _notices.Say(nameof(TryStore), $"this node cannot store its knowledge of the members' addresses yet: {e.Message}", mayPass: true);
            return false;
        }
    }

    private bool TryContest(ulong epoch) => TryStore(() => book.TryChange(state => state with { ContestedEpoch = epoch }));

    private async Task RunRoundAsync()
    {
        var me = await host.AskCoreAsync(book.Describe);
        var question = new SeatClaim(ClaimStep.Inquire, me.Process, me.IsSeated, me.Last.Index, new Seat(0, me.Address), me.Home);
        var failures = new ConcurrentDictionary<string, string>(StringComparer.Ordinal);
        var inquiry = new SeatInquiry(me, async address => (await host.AskAsync(address, expected: 0, question, AskTimeout, cause => failures[address] = cause)).Report);
        var reports = await inquiry.RunAsync(AddressesToAsk(me), IsEager && me.IsAtHome ? () => host.WaitAsync(EagerPause) : null);
        foreach (var report in reports)
        {
            _learned.UnionWith(report.Seats.Concat(report.Callers).Take(Math.Max(0, AddressesMax - _learned.Count)));
        }

        var verdict = SeatRules.Decide(host.AddRefusals(me), reports, isComplete: true);
        await CarryOutAsync(me, verdict);
        if (verdict is SeatVerdict.Wait)
        {
            foreach (var (address, cause) in failures.Where(failure => failure.Key != me.Address && me.Members.Addresses.Values.Contains(failure.Key, StringComparer.Ordinal)))
            {
                _notices.Say(address, $"this node cannot ask the member at {address}: {cause}", mayPass: true);
            }
        }
    }

    private List<string> AddressesToAsk(Claimant me)
    {
        var addresses = new HashSet<string>([.. me.Members.Addresses.Values, .. options.JoinList, .. book.Callers, .. _learned], StringComparer.Ordinal);
        addresses.UnionWith(me.State.Granted.Values.Select(static seat => seat.Address));
        if (options.Join is not (null or RaftOptions.WaitToBeAdded))
        {
            _ = addresses.Add(options.Join);
        }

        _ = addresses.Remove(me.Address);
        _ = addresses.Add(me.Home.Address);
        return [.. addresses];
    }

    private async Task CarryOutAsync(Claimant me, SeatVerdict verdict)
    {
        switch (verdict)
        {
            case SeatVerdict.Keep:
                SetSeated(true);
                _notices.Withdraw("", Accepted);
                break;
            case SeatVerdict.Take take when TryContest(take.Seat.Epoch):
                await TakeAsync(me, take);
                break;
            case SeatVerdict.RolledBack { Witness: var witness }:
                _rollback = Evidence(witness.Address, witness.Held);
                Wake();
                break;
            case SeatVerdict.Announce announce:
                _ = await AskForGrantsAsync(me, me.Home, announce.Witnesses, lacksEntries: false);
                break;
            case SeatVerdict.Yield yielding:
                SetSeated(false);
                _ = TryContest(yielding.Epoch);
                host.Note(true, "another process has claimed this member's seat while this node was out of reach. This node asks for the seat again");
                break;
            case SeatVerdict.Wait wait:
                _obstacle = wait.Reason;
                _notices.Say("", $"this node takes no part in its cluster yet: {wait.Reason}", mayPass: me.IsAtHome && me.State.Loss == Loss.None);
                break;
            case SeatVerdict.Refuse refuse:
                Refuse(me, refuse.Holder);
                break;
            default:
                break;
        }
    }

    private async Task TakeAsync(Claimant me, SeatVerdict.Take take)
    {
        var granted = await AskForGrantsAsync(me, take.Seat, take.Witnesses, take.LacksEntries);
        if (!SeatRules.HasWon(me.Node, take, granted))
        {
            return;
        }

        // This node may have granted other members' seats during the round.
        if (TryStore(() => book.TryChange(state => SeatRules.StateAfter(me with { State = state }, take, granted))))
        {
            host.MovePeers(book.State);
            SetSeated(true);
            _notices.Forget("");
            host.Note(false, Accepted);
        }
    }

    private async Task<List<SeatReport>> AskForGrantsAsync(Claimant me, Seat seat, IReadOnlyList<SeatReport> witnesses, bool lacksEntries)
    {
        var claim = new SeatClaim(ClaimStep.Take, me.Process, me.IsSeated, me.Last.Index, seat, Seen: default) { LacksEntries = lacksEntries };
        var answers = await Task.WhenAll(witnesses.Select(witness => host.AskAsync(witness.Address, witness.Node, claim with { Seen = witness.Seat }, AskTimeout)));
        return [.. answers.Select(static answer => answer.Report).OfType<SeatReport>().Where(static report => report.Has(WitnessFlags.Granted))];
    }

    private void SetSeated(bool isSeated)
    {
        // First the core: its mailbox gets the messages of new connections after this.
        var floor = book.State.Floor;
        host.PostToCore(core => core.SetSeated(isSeated, floor));
        book.IsSeated = isSeated;
        _obstacle = null;
        if (!isSeated)
        {
            host.Links.Disconnect();
        }
    }

    private void Refuse(Claimant me, string holder)
    {
        SetSeated(false);
        var finding = $"this directory is a copy: another process served as node {me.Node:x16} of cluster {host.Identity.ClusterId:x16}, at {holder}, when a node started on it";
        _ = TryStore(() => book.TryChange(state => state with { Refusal = finding, IsVouchedFor = false }));
        throw Refusal(finding, files.Location);
    }
}
