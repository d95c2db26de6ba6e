using KvNode.Storage;

namespace KvNode.Commands.Table;

/// <summary>A command that has run, for the rule that names its events.</summary>
internal readonly ref struct CommandEvents(KeyEvents events, CommandArgs args, WriteView view)
{
    public CommandArgs Args { get; } = args;

    public IReadOnlyList<ChangedKey> Changed => events.Changed;

    /// <summary>The key exists after the command.</summary>
    public bool IsThere(in ChangedKey key) => TryGetInfo(key, out _);

    /// <summary>When the key expires; 0: never.</summary>
    public long ExpiryOf(in ChangedKey key) => TryGetInfo(key, out var info) ? info.ExpireAtMs : 0;

    /// <summary>The length of a stream after the command, and how many groups and consumers it ever had.</summary>
    public (long Length, long Names) LengthOf(in ChangedKey key) => IsThere(key) ? KeyEvents.LengthOf(view, key.Key) : default;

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

    private bool TryGetInfo(in ChangedKey key, out KeyInfo info)
    {
        using var selected = new SelectedDatabase(view, key.Database);
        return view.TryGetInfo(key.Key, out info);
    }
}
