using System.Text;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Knows whether a client has ever written to a node. If none has, the node can drop its state for the files of a Redis, and loses nothing.</summary>
/// <remarks>The revision counts all writes, but also those by which a start applies its settings. So such a start notes the revision that it has reached.
/// A missing or damaged note only makes the state count as used. PERSISTED, in the data directory:
/// <code>
/// unused-revision:  the cluster's id in hexadecimal, blank, the revision
/// </code></remarks>
internal sealed class UnusedState(string directory, Store store, ulong cluster)
{
    private readonly string _path = Path.Combine(directory, "unused-revision");

    public bool IsUnused
    {
        get
        {
            var revision = Revision;
            return !store.HasKeys() && (revision == 0 || (File.Exists(_path) && File.ReadAllText(_path) == LineOf(revision)));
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

    /// <summary>The state was unused before this start applied its settings.</summary>
    /// <exception cref="IOException">The note cannot be written.</exception>
    public void NoteStart()
    {
        var revision = Revision;
        if (!IsUnused && store.Status.KeyChanges == 0)
        {
            using var file = PrivateFiles.Create(_path);
            file.Write(Encoding.ASCII.GetBytes(LineOf(revision)));
            file.Flush(flushToDisk: true);
        }
    }

    private string LineOf(long revision) => $"{cluster:x16} {revision}";
}
