using KvNode.Commands.PubSub.Events;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Features;

/// <summary>Follows what becomes of keys, and keeps that as replicated state. Apply thread.</summary>
internal interface IKeyIndex : IKeyWatcher
{
    /// <summary>There is something to follow.</summary>
    bool IsOn { get; }

    /// <summary>A step that only writes this key leaves the index with nothing to do, so it need not hear of the step.</summary>
    bool Ignores(WriteView view, ReadOnlySpan<byte> key) => false;

    /// <summary>The state's clock has moved.</summary>
    void TakeExpired(WriteView view)
    {
    }

    /// <summary>A command is about to run.</summary>
    void BeginCommand(WriteView view);

    /// <summary>It only removes what has expired. No client has changed anything.</summary>
    void NoteOnlyExpiry()
    {
    }

    /// <summary>It removes a key to make room.</summary>
    void NoteEviction()
    {
    }

    /// <summary>It is FLUSHDB or FLUSHALL.</summary>
    void NoteFlush()
    {
    }

    /// <summary>It has run, and its budget pays for what the index writes now.</summary>
    void FinishCommand()
    {
    }

    /// <summary>It has run or was ended: the view shows its effect.</summary>
    void EndCommand()
    {
    }

    /// <summary>A write, script or transaction has ended, and nothing can take it back.</summary>
    /// <returns>True when the index may have written keys of clients.</returns>
    bool EndStep(WriteView view) => false;
}

/// <summary>The features' indexes and the keyspace events, in the place of one: the store's writer knows one watcher. Apply thread.</summary>
internal sealed class KeyIndexes(IKeyIndex[] all) : IKeyWatcher
{
    private KeyEvents _events = null!;
    private WriteView _view = null!;

    // Null unless exactly one is on.
    private IKeyIndex? _only;

    /// <summary>Sets the view's key watcher: at the beginning of a batch, and when an index or the events have been switched on. It has none
    /// while nobody wants to know.</summary>
    public void Watch(WriteView view, KeyEvents events)
    {
        (_events, _view) = (events, view);
        var first = Array.Find(all, static index => index.IsOn);
        if (first is null)
        {
            view.KeyWatcher = events.IsWanted ? events : null;
            return;
        }

        _only = Array.FindLast(all, static index => index.IsOn) == first ? first : null;
        view.KeyWatcher = this;
    }

    /// <summary>The write can run as if the view had no key watcher. A SET outside the prefixes of feeds and indexes then costs what a plain one does.</summary>
    public bool Ignores(WriteView view, CommandSpec? spec, CommandArgs args) =>
        view.KeyWatcher == this && spec is { MayWriteOneKeyBlindly: true } && !_events.IsWanted && _only?.Ignores(view, args[1]) == true && spec.Cost.IsBlind!(args);

    /// <inheritdoc cref="IKeyIndex.TakeExpired"/>
    public void TakeExpired(WriteView view)
    {
        foreach (var index in all)
        {
            index.TakeExpired(view);
        }
    }

    /// <inheritdoc cref="IKeyIndex.BeginCommand"/>
    public void BeginCommand(WriteView view)
    {
        foreach (var index in all)
        {
            index.BeginCommand(view);
        }
    }

    /// <inheritdoc cref="IKeyIndex.NoteOnlyExpiry"/>
    public void NoteOnlyExpiry() => Array.ForEach(all, static index => index.NoteOnlyExpiry());

    /// <inheritdoc cref="IKeyIndex.NoteEviction"/>
    public void NoteEviction() => Array.ForEach(all, static index => index.NoteEviction());

    /// <inheritdoc cref="IKeyIndex.NoteFlush"/>
    public void NoteFlush() => Array.ForEach(all, static index => index.NoteFlush());

    /// <inheritdoc cref="IKeyIndex.FinishCommand"/>
    public void FinishCommand()
    {
        foreach (var index in all)
        {
            index.FinishCommand();
        }
    }

    /// <summary>See <see cref="IKeyIndex.EndStep"/>. The other indexes take what one writes for a part of the last command.</summary>
    public void EndStep(WriteView view)
    {
        foreach (var index in all)
        {
            if (index.EndStep(view))
            {
                using var paused = view.Meter.Pause();
                EndCommand();
            }
        }
    }

    /// <inheritdoc cref="IKeyIndex.EndCommand"/>
    public void EndCommand()
    {
        foreach (var index in all)
        {
            index.EndCommand();
        }
    }

    public void Changing(int database, ReadOnlySpan<byte> key) => TellOfWrite(database, key, static (index, database, key) => index.Changing(database, key));

    public void Amending(int database, ReadOnlySpan<byte> key) => TellOfWrite(database, key, static (index, database, key) => index.Amending(database, key));

    public void ChangingMember(in MemberChange change)
    {
        using var paused = _view.Meter.Pause();
        foreach (var index in all)
        {
            if (index.IsOn)
            {
                index.ChangingMember(change);
            }
        }
    }

    public void Removing(int database, ReadOnlySpan<byte> key)
    {
        using var paused = _view.Meter.Pause();
        _events.Removing(database, key);
        foreach (var index in all)
        {
            if (index.IsOn)
            {
                index.Removing(database, key);
            }
        }
    }

    public void Clearing(int database)
    {
        using var paused = _view.Meter.Pause();
        _events.Clearing(database);
        foreach (var index in all)
        {
            if (index.IsOn)
            {
                index.Clearing(database);
            }
        }
    }

    public void Replacing(int database)
    {
        using var paused = _view.Meter.Pause();
        _events.Replacing(database);
        foreach (var index in all)
        {
            if (index.IsOn)
            {
                index.Replacing(database);
            }
        }
    }

    public void Swapping(int first, int second)
    {
        using var paused = _view.Meter.Pause();
        _events.Swapping(first, second);
        foreach (var index in all)
        {
            if (index.IsOn)
            {
                index.Swapping(first, second);
            }
        }
    }

    private void TellOfWrite(int database, ReadOnlySpan<byte> key, Action<IKeyIndex, int, ReadOnlySpan<byte>> tell)
    {
        using var paused = _view.Meter.Pause();
        if (_events.IsWanted)
        {
            _events.Changing(database, key);
        }

        foreach (var index in all)
        {
            if (index.IsOn)
            {
                tell(index, database, key);
            }
        }
    }
}
