using System.Text;
using KvNode.Commands.Settings;
using KvNode.Raft.Identity;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.RedisFiles;

/// <summary>Knows whether a node can drop its state for the files of a Redis. That must lose nothing, and must bring no deleted key back.</summary>
/// <remarks>
/// <para>A state is unused if no client has ever written. The revision counts all writes, but also those by which a start applies its settings.
/// So such a start notes the revision that it has reached.</para>
/// <para>A state is empty if it has no keys, and clients have left nothing else but settings. A file that was there when a client deleted keys may be
/// their backup, so only a later file counts. The times of a file cannot tell that, because <c>mv</c> and <c>cp -p</c> keep them. So the running node
/// looks for a moment without keys and files, and its stop notes the revision if no key has changed since.</para>
/// <para>A missing or damaged note only makes the state count as used. PERSISTED, in the data directory:</para>
/// <code>
/// unused-revision, empty-revision:  the cluster's id in hexadecimal, blank, the revision
/// </code></remarks>
internal sealed class UnusedState(NodeOptions options, Store store, ulong cluster)
{
    private const long Never = -1;

    private readonly string _unusedPath = Path.Combine(options.DataDirectory, DataFiles.UnusedRevision);
    private readonly string _emptyPath = Path.Combine(options.DataDirectory, DataFiles.EmptyRevision);

    // The store's count of changes at the last poll, at the last look, and at the last look that found neither keys nor files.
    private long _changesAtPoll = Never;
    private long _changesAtLook = Never;
    private long _changesAtEmpty = Never;

    public bool IsUnused => !store.HasKeys() && Revision is var revision && (revision == 0 || revision == Read(_unusedPath));

    /// <summary>The store has no keys, and none has changed since the files of a Redis have come.</summary>
    public bool IsOlderThanFiles => !store.HasKeys() && Revision == Read(_emptyPath);

    /// <summary>Clients have left more than keys and settings, such as users, functions or search indexes.</summary>
    public bool HasOtherRecords
    {
        get
        {
            // Settings, the cache of scripts, and what nodes keep for themselves: see SystemDatabase.
            var dispensable = "cbqsWPtrL"u8;
            var ofStarts = Math.Max(0, Read(_unusedPath));
            using var view = store.OpenView();
            using var system = new SystemDatabase(view);
            using var records = view.Scan(default);
            while (records.MoveNext())
            {
                if (!dispensable.Contains(records.Key[0]) && view.TryGetInfo(records.Key, out var info) && info.Revision > ofStarts)
                {
                    return true;
                }
            }

            return false;
        }
    }

    private long Revision
    {
        get
        {
            using var view = store.OpenView();
            return view.Revision;
        }
    }

    /// <summary>The node has replayed its log, and has not written yet.</summary>
    public void Begin()
    {
        var changes = store.Status.KeyChanges;
        _changesAtEmpty = IsUnused || IsOlderThanFiles ? changes : Never;
    }

    /// <summary>The state was unused before this start applied its settings.</summary>
    /// <exception cref="IOException">The note cannot be written.</exception>
    public void NoteStart()
    {
        var revision = Revision;
        if (!IsUnused && store.Status.KeyChanges == 0)
        {
            Write(_unusedPath, revision);
        }
    }

    /// <summary>Looks once after the writes have paused, so a busy node pays nothing. One thread at a time.</summary>
    public void Poll()
    {
        var changes = store.Status.KeyChanges;
        if (changes == _changesAtPoll)
        {
            Look(changes);
        }

        _changesAtPoll = changes;
    }

    /// <summary>The node applies no entry any more.</summary>
    /// <exception cref="IOException">The note cannot be written.</exception>
    public void NoteStop()
    {
        Look(store.Status.KeyChanges);
        if (_changesAtEmpty == _changesAtLook && !IsUnused && !IsOlderThanFiles)
        {
            Write(_emptyPath, Revision);
        }
    }

    private void Look(long changes)
    {
        if (changes != _changesAtLook && !store.HasKeys() && options.RedisFiles.FindAny(options.DataDirectory) is null)
        {
            _changesAtEmpty = changes;
        }

        _changesAtLook = changes;
    }

    private long Read(string path) =>
        File.Exists(path) && File.ReadAllText(path).Split(' ') is [var id, var text] && id == $"{cluster:x16}" && long.TryParse(text, out var revision) ? revision : Never;

    private void Write(string path, long revision) => DurableFile.Replace(options.DataDirectory, Path.GetFileName(path), Encoding.ASCII.GetBytes($"{cluster:x16} {revision}"));
}
