using System.Diagnostics;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Keys;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Mirrors;

/// <summary>The connection with a plain Redis behind Webdis. It knows neither times nor offsets, so the keys there are compared again and again.</summary>
/// <remarks>Each step compares before it writes. So a step that was interrupted can be taken again.</remarks>
internal sealed class RedisLink(IFeatureHost host, Mirror first) : MirrorLink(host, first)
{
    private const int KeysOfStep = 256;
    private const int BytesOfStep = 1024 * 1024;

    // Webdis takes 128 MiB, and a byte may need three.
    private const int ValueBytesMax = 32 * 1024 * 1024;

    // The walks over the keys take a sixth of the time at most.
    private const int PauseMilliseconds = 1000;
    private const int PauseTimes = 5;

    private readonly RedisStates _states = new(first.Prefix);
    private readonly MirrorChanges _changes = new(first.Prefix);

    // The run_id of the Redis since this connection began.
    private byte[]? _run;
    private bool _hasSaidLongKey;

    protected override async Task RunConnectionAsync()
    {
        if (Present.Site != Host.Site)
        {
            _ = await BeginAsync(Mirror.RedisSite, MirrorLogCommands.NewPair);
        }

        await RestoreAsync();
        while (true)
        {
            var began = Stopwatch.GetTimestamp();
            var last = await SendAllAsync();
            await CompareKnownAsync();
            await FindNewAsync();
            var pause = Math.Max(PauseMilliseconds, PauseTimes * (int)Stopwatch.GetElapsedTime(began).TotalMilliseconds);
            await WaitForNewsAsync(last, pause);
        }
    }

    protected override async Task<bool?> AskWhetherOtherEvictsAsync() => await Client.RunScriptAsync(RedisScripts.Evicts, [], Stopping) is [_, [(byte)'1']];

    /// <summary>A Redis that has restarted can have older keys than both sites had, or none. The present ones go there then.</summary>
    private async Task RestoreAsync()
    {
        _run = null;
        _ = await AskAsync(RedisScripts.Look, ["0"u8.ToArray()]);
        if (_run.AsSpan().SequenceEqual(Encoding.ASCII.GetBytes(Present.Pair)))
        {
            return;
        }

        await CompareKnownAsync(isBack: true);
        _ = await BeginAsync(Mirror.RedisSite, _run);
    }

    /// <summary>Sends changes until there are none.</summary>
    /// <returns>The last offset that was seen.</returns>
    private async Task<long> SendAllAsync()
    {
        while (true)
        {
            Stopping.ThrowIfCancellationRequested();
            await RequireHarmlessEvictionAsync();
            bool isWalking;
            long last;
            List<Change> changes;
            using (var view = Host.OpenView())
            {
                var mirror = Mirror.Find(view, Prefix) ?? throw new OperationCanceledException();
                (isWalking, last) = (mirror.Walk != MirrorWalk.None, _changes.Offsets(view).Last);
                changes = isWalking ? [] : Next(view);
                SayLosses(mirror);
            }

            if (isWalking)
            {
                _ = await AddStepAsync("MIRROR.WALK"u8.ToArray(), Prefix);
            }
            else if (changes.Count == 0)
            {
                return last;
            }
            else
            {
                await SendAsync(changes);
            }
        }
    }

    /// <summary>The oldest changes, and the present values of their keys.</summary>
    private List<Change> Next(KeyspaceView view)
    {
        var changes = new List<Change>();
        var bytes = 0;
        using var walk = _changes.Scan(view, after: 0);
        while (changes.Count < KeysOfStep && bytes < BytesOfStep && walk.MoveNext())
        {
            var key = walk.Key.ToArray();
            using var value = new RespWriter { BytesMax = ValueBytesMax };
            var expireAtMs = MirrorMessage.ReadValue(value, view, key, PayloadReader.OldestRedis);

            // A payload that could crash the Redis is set aside, like one that is too long.
            var payload = value.Written.SequenceEqual(MirrorMessage.TooLong) || ValueDump.RefusalOf(view, key) is null ? value.Written : MirrorMessage.TooLong;
            changes.Add(new Change(key, walk.Offset, _states.Of(view, key).ToArray(), payload.ToArray(), expireAtMs));
            bytes += value.Length;
        }

        return changes;
    }

    private async Task SendAsync(List<Change> changes)
    {
        var sent = changes.FindAll(static change => !change.IsTooLong);
        var states = sent.Count == 0 ? [] : await AskAsync(
            RedisScripts.Store, [.. sent.SelectMany(static change => (byte[][])[change.Key, change.State, change.Value, CommandNumbers.Text(change.ExpireAtMs)])]);
        if (states.Length != sent.Count)
        {
            throw new MirrorRefusedException("its answer makes no sense");
        }

        var (agreed, changed) = (new List<byte[]>(), new List<(byte[], byte[])>());
        foreach (var change in changes)
        {
            var state = change.IsTooLong ? MirrorMessage.TooLong.ToArray() : states[sent.IndexOf(change)];
            if (state.AsSpan().SequenceEqual("?"u8))
            {
                changed.Add((change.Key, change.State));
            }
            else
            {
                agreed.AddRange([change.Key, CommandNumbers.Text(change.Offset), state]);
            }
        }

        if (agreed.Count > 0)
        {
            _ = await AddStepAsync(["MIRROR.AGREE"u8.ToArray(), Prefix, .. agreed]);
        }

        await CompareAsync(changed);
    }

    /// <summary>Looks what has become of the keys that both sites had.</summary>
    /// <param name="isBack">The Redis may have gone back to an older state.</param>
    private async Task CompareKnownAsync(bool isBack = false)
    {
        for (byte[]? after = null; ;)
        {
            List<(byte[] Key, byte[] State)> page;
            using (var view = Host.OpenView())
            {
                page = _states.Page(view, after, KeysOfStep);
            }

            if (page.Count == 0)
            {
                return;
            }

            after = page[^1].Key;
            await CompareAsync(page, isBack);
        }
    }

    /// <summary>Finds the keys that only the other site has.</summary>
    private async Task FindNewAsync()
    {
        var cursor = "0"u8.ToArray();
        do
        {
            var page = await AskAsync(RedisScripts.Scan, [cursor, RedisScripts.PatternOf(Prefix), CommandNumbers.Text(KeysOfStep)]);
            cursor = page[0];
            if (!_hasSaidLongKey && Array.Find(page, static key => key.Length > CommandLimits.KeyBytesMax) is { } longKey)
            {
                _hasSaidLongKey = true;
                Host.State.Feature<MirrorsFeature>().SetAside.Note(Prefix, longKey, Host.WallMs);
                TransferLog.MirrorLongKey(Host.Logger, KeyText.Show(Prefix), CommandLimits.KeyBytesMax);
            }

            var found = new List<(byte[], byte[])>();
            using (var view = Host.OpenView())
            {
                found.AddRange(page.Skip(1).Where(key => key.AsSpan().StartsWith(Prefix) && key.Length <= CommandLimits.KeyBytesMax && _states.Of(view, key).IsEmpty)
                    .Select(static key => (key, Array.Empty<byte>())));
            }

            await CompareAsync(found);
        }
        while (!cursor.AsSpan().SequenceEqual("0"u8));
    }

    /// <summary>Asks for the present states of keys, and gives the log those that differ.</summary>
    /// <param name="keys">With the states that are known.</param>
    /// <param name="isBack">The values of this site go there.</param>
    private async Task CompareAsync(List<(byte[] Key, byte[] State)> keys, bool isBack = false)
    {
        while (keys.Count > 0)
        {
            await RequireHarmlessEvictionAsync();
            var answer = await AskAsync(RedisScripts.Look, [CommandNumbers.Text(BytesOfStep), .. keys.SelectMany(static pair => (byte[][])[pair.Key, pair.State])]);
            if (!int.TryParse(Encoding.ASCII.GetString(answer[0]), out var count) || count < 1 || count > keys.Count || answer.Length % MirrorMessage.Words != 1)
            {
                throw new MirrorRefusedException("its answer makes no sense");
            }

            var steps = Differences(keys[..count], answer);
            if (steps.Count > 0)
            {
                if (!isBack)
                {
                    RequireRoom();
                }

                _ = await AddStepAsync(["MIRROR.ADOPT"u8.ToArray(), Prefix, .. steps, .. isBack ? (byte[][])["BACK"u8.ToArray()] : []]);
            }

            keys = keys[count..];
        }
    }

    private List<byte[]> Differences(List<(byte[] Key, byte[] State)> keys, byte[][] answer)
    {
        var steps = new List<byte[]>();
        var at = 1;
        using var view = Host.OpenView();
        foreach (var (key, state) in keys)
        {
            if (at < answer.Length && answer[at].AsSpan().SequenceEqual(key))
            {
                var value = answer[at + 2];
                steps.AddRange([key, state, answer[at + 1], value.Length > Host.ValueBytesMax ? MirrorMessage.TooLong.ToArray() : value]);
                at += MirrorMessage.Words;
            }
            else if (state.Length > 0 && !view.Exists(key) && !_changes.TryFind(view, key, out _))
            {
                // The key has gone here with all others, or its time is over.
                steps.AddRange([key, state, state, []]);
            }
        }

        return steps;
    }

    private async Task<byte[][]> AskAsync(string script, byte[][] arguments)
    {
        var answer = await Client.RunScriptAsync(script, arguments, Stopping);
        _run ??= answer[0];
        if (!_run.AsSpan().SequenceEqual(answer[0]))
        {
            throw new IOException("the Redis has restarted");
        }

        NoteAnswer(Mirror.RedisSite, clockDifferenceMs: 0);
        return answer[1..];
    }

    /// <param name="State">The key's state there, as both sites know it.</param>
    private sealed record Change(byte[] Key, long Offset, byte[] State, byte[] Value, long ExpireAtMs)
    {
        public bool IsTooLong => Value.AsSpan().SequenceEqual(MirrorMessage.TooLong);
    }
}
