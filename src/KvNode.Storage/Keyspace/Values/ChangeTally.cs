namespace KvNode.Storage;

/// <summary>Counts changes as Redis does for <c>rdb_changes_since_last_save</c>. The writer's thread.</summary>
/// <remarks>The counter <see cref="KeyObservers.KeyChanges"/> cannot serve, because the form of a value decides how often a command stores its key,
/// and an undo does not take it back. So a command that has raised that counter makes one change, unless it names a number: SADD names the members
/// that it has added. Each <c>keyChanges</c> is the present value of that counter. No result may depend on the count.</remarks>
internal struct ChangeTally
{
    // The changes of the commands that have ended, and those that the present command has named.
    private long _ended;
    private long _named;
    private long _keyChangesBefore;

    public void BeginCommand(long keyChanges) => _keyChangesBefore = keyChanges;

    public void Name(long count) => _named += count;

    public void EndCommand(long keyChanges)
    {
        _ended += Math.Max(_named, keyChanges == _keyChangesBefore ? 0 : 1);
        _named = 0;
        _keyChangesBefore = keyChanges;
    }

    public long Take()
    {
        var changes = _ended;
        _ended = 0;
        return changes;
    }

    public readonly ChangeMark Mark(long keyChanges) => new(_ended, _named, keyChanges - _keyChangesBefore);

    public void UndoTo(in ChangeMark mark, long keyChanges)
    {
        _ended = mark.Ended;
        _named = mark.Named;
        _keyChangesBefore = keyChanges - mark.KeyChanges;
    }
}

/// <summary>The <see cref="ChangeTally"/> at a <see cref="WriteMark"/>.</summary>
/// <param name="KeyChanges">The rise of <see cref="KeyObservers.KeyChanges"/> in the present command.</param>
internal readonly record struct ChangeMark(long Ended, long Named, long KeyChanges);
