using System.Buffers;

namespace KvNode.Server.Execution;

/// <summary>The users of the entry that is being applied. Few commands ask for theirs, so the trailer is decoded only then. Apply thread.</summary>
/// <remarks>The slow log asks after each write that took a millisecond, which any write can on a busy machine.
/// So the answer costs nothing for the entry's other commands.</remarks>
internal sealed class EntryUsers
{
    private readonly ArrayBufferWriter<byte> _changes = new();
    private EntryHeader _header;
    private int _command;

    // The user after so many bytes of the changes.
    private LoggedUser _user;
    private int _readBytes;

    /// <summary>Users have changed since the entry's commands were admitted.</summary>
    public bool AreStale { get; private set; }

    /// <summary>The user of the present command. Its login means nothing unless the entry <see cref="EntryHeader.HasLogins"/>.</summary>
    public LoggedUser Current
    {
        get
        {
            _readBytes += BatchUsers.Follow(_changes.WrittenSpan[_readBytes..], _header, _command, ref _user);
            return _user;
        }
    }

    public void Begin(ReadOnlySpan<byte> payload, EntryHeader header, long storedRevision)
    {
        (_header, _command) = (header, -1);
        (_user, _readBytes) = (BatchUsers.First, 0);
        AreStale = header.HasLogins && BatchUsers.RevisionIn(payload) < storedRevision;
        _changes.ResetWrittenCount();
        if (header.HasLogins || header.HasUsers)
        {
            _changes.Write(BatchUsers.ChangesOf(payload, header));
        }
    }

    /// <summary>The next command or transaction begins.</summary>
    public void Advance() => _command++;

    /// <returns>Null: a node has given the present command.</returns>
    public string? FindSender() => _header.HasLogins && _command >= 0 && Current.Login != LoginState.Unchecked ? Current.Name : null;
}
