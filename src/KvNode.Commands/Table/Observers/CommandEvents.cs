using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Settings;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Observers;

/// <summary>A command that has run, for the rule that names its events.</summary>
/// <param name="own">The class of the command's own events.</param>
internal readonly ref struct CommandEvents(KeyEvents events, CommandArgs args, WriteView view, KeyEventKinds own)
{
    public CommandArgs Args { get; } = args;

    public IReadOnlyList<ChangedKey> Changed => events.Changed;

    /// <summary>The key exists after the command.</summary>
    public bool IsThere(in ChangedKey key) => TryGetInfo(key, out _);

    /// <summary>When the key expires; 0: never.</summary>
    public long ExpiryOf(in ChangedKey key) => TryGetInfo(key, out var info) ? info.ExpireAtMs : 0;

    /// <summary>The metadata of the key's collection after the command; empty when there is none.</summary>
    public ReadOnlySpan<byte> MetadataOf(in ChangedKey key)
    {
        using var selected = new SelectedDatabase(view, key.Database);
        return view.MetadataOf(key.Key);
    }

    /// <summary>Finds a key that the command has written by its argument.</summary>
    public bool TryFind(int argument, out ChangedKey found)
    {
        foreach (var key in Changed)
        {
            if (Args[argument].SequenceEqual(key.Key))
            {
                found = key;
                return true;
            }
        }

        found = default;
        return false;
    }

    /// <summary>The key that an argument names exists, and the command has left it as it was.</summary>
    public bool IsUnchanged(int argument) => Changed.Count == 0 && view.Exists(Args[argument]);

    public void Publish(KeyEventKinds kind, ReadOnlySpan<byte> name, in ChangedKey key) => events.Publish(kind, name, key.Database, key.Key);

    public void Publish(KeyEventKinds kind, ReadOnlySpan<byte> name, int argument) => events.Publish(kind, name, view.Database, Args[argument]);

    /// <summary>The same command, with its own events in another class.</summary>
    public CommandEvents As(KeyEventKinds kind) => new(events, Args, view, kind);

    /// <summary>The command's event, after <c>new</c> for a new key. A key that is gone has only <c>del</c>, whatever the command.</summary>
    public void Plain(ReadOnlySpan<byte> name, in ChangedKey key, bool isReplaced = false)
    {
        if (!IsThere(key))
        {
            Delete(key);
            return;
        }

        if (isReplaced || !key.Existed)
        {
            Publish(KeyEventKinds.New, "new"u8, key);
        }

        Publish(own, name, key);
    }

    /// <summary>The command may take the last item, and the key with it: then <c>del</c> follows its event.</summary>
    public void Emptying(ReadOnlySpan<byte> name, in ChangedKey key)
    {
        Publish(own, name, key);
        if (!IsThere(key))
        {
            Delete(key);
        }
    }

    private void Delete(in ChangedKey key)
    {
        if (key.Existed)
        {
            Publish(KeyEventKinds.Generic, "del"u8, key);
        }
    }

    private bool TryGetInfo(in ChangedKey key, out KeyInfo info)
    {
        using var selected = new SelectedDatabase(view, key.Database);
        return view.TryGetInfo(key.Key, out info);
    }
}
