using KvNode.Storage;

namespace KvNode.Commands.PubSub.Events;

/// <summary>Follows what becomes of keys, and keeps that as replicated state. Apply thread.</summary>
internal interface IKeyIndex : IKeyWatcher
{
    /// <summary>There is something to follow.</summary>
    bool IsOn { get; }

    /// <summary>The state's clock has moved.</summary>
    void TakeExpired(WriteView view);

    /// <summary>A command is about to run.</summary>
    void BeginCommand(WriteView view);

    /// <summary>It has run: the view shows its effect.</summary>
    void EndCommand();
}

/// <summary>All that follow keys, in the place of one: the store's writer knows one watcher. Apply thread.</summary>
internal sealed class KeyIndexes(KeyEvents events, IKeyIndex[] all) : IKeyWatcher
{
    /// <summary>One of them has something to follow.</summary>
    public bool IsOn
    {
        get
        {
            foreach (var index in all)
            {
                if (index.IsOn)
                {
                    return true;
                }
            }

            return false;
        }
    }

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

    /// <inheritdoc cref="IKeyIndex.EndCommand"/>
    public void EndCommand()
    {
        foreach (var index in all)
        {
            index.EndCommand();
        }
    }

    public void Changing(int database, ReadOnlySpan<byte> key)
    {
        if (events.IsWanted)
        {
            events.Changing(database, key);
        }

        foreach (var index in all)
        {
            if (index.IsOn)
            {
                index.Changing(database, key);
            }
        }
    }

    public void Clearing(int database)
    {
        events.Clearing(database);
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
        events.Replacing(database);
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
        events.Swapping(first, second);
        foreach (var index in all)
        {
            if (index.IsOn)
            {
                index.Swapping(first, second);
            }
        }
    }
}
