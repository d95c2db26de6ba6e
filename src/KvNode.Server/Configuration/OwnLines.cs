using KvNode.Commands.Users;
using KvNode.Raft.Identity;

namespace KvNode.Server.Configuration;

/// <summary>The lines of this node, each with its <see cref="LineState"/>. Notes in the data directory tell a start which ones the operator has edited.</summary>
/// <remarks>PERSISTED: the file <c>access-lines</c> is a <see cref="LineList"/>. It exists also without any line, so that a first password counts as an
/// edit. A damaged file counts as a missing one. Any thread.</remarks>
internal sealed class OwnLines
{
    private const string FileName = DataFiles.AccessLines;

    private static readonly string KeyOfDefault = LineRecord.KeyOf(User.DefaultName);

    private readonly string _directory;
    private readonly ILogger _log;
    private readonly Lock _changing = new();
    private volatile LineList _present;
    private ulong? _savedVersion;

    /// <param name="isNew">The node has no state, so notes in its directory are those of another one.</param>
    /// <exception cref="IOException">The notes cannot be read.</exception>
    public OwnLines(string dataDirectory, bool isNew, ILogger log)
    {
        _directory = dataDirectory;
        _log = log;
        var path = Path.Combine(dataDirectory, FileName);
        var saved = !isNew && File.Exists(path) ? LineList.Decode(File.ReadAllBytes(path)) : null;
        _present = saved ?? new LineList([]);
        _savedVersion = saved?.Version;
        HadNotes = saved is not null;
    }

    /// <summary>False: the node is new or restored, or its last run was with a release before 1.6.0.</summary>
    public bool HadNotes { get; }

    public LineList Present => _present;

    /// <summary>The directory gets a new state, which has none of these lines.</summary>
    public static void Forget(string dataDirectory) => File.Delete(Path.Combine(dataDirectory, FileName));

    /// <summary>Takes the lines that the node has read.</summary>
    /// <param name="state">Of each line that differs from the notes.</param>
    /// <param name="isRemoved">For a noted line that is not among them. False: its file or flag is missing or empty, so it is only out of sight.</param>
    public void Take(IEnumerable<AccessLine> read, LineState state, Func<AccessLine, bool> isRemoved) => Change(lines =>
    {
        var next = read.ToDictionary(static line => line.Key, StringComparer.Ordinal);

        // Without its line, the user default would need no password.
        foreach (var noted in lines.Values.Where(line => line.Key != KeyOfDefault && (line is { Text: null, Record.Digest: LineRecord.NoLine } || isRemoved(line))))
        {
            _ = next.TryAdd(noted.Key, AccessLine.Of(noted.Key, noted.Record.Source, ""));
        }

        foreach (var line in next.Values)
        {
            var noted = lines.GetValueOrDefault(line.Key)?.Record;
            var isSame = noted?.Digest == line.Record.Digest && state != LineState.Settled;
            var taken = line with { Record = line.Record with { Grants = noted?.Grants ?? [] }, State = isSame ? lines[line.Key].State : state };
            lines[line.Key] = state == LineState.Settled ? taken.Settle() : taken;
        }
    });

    /// <summary>Settles those of these lines that the node still has.</summary>
    public void Settle(IEnumerable<AccessLine> settled) => Change(lines =>
    {
        foreach (var line in settled)
        {
            if (lines.TryGetValue(line.Key, out var own) && own.Record.Digest == line.Record.Digest && own.Text is not null)
            {
                lines[line.Key] = own.Settle();
            }
        }
    });

    private void Change(Action<Dictionary<string, AccessLine>> change)
    {
        using var changing = _changing.EnterScope();
        var lines = _present.Lines.ToDictionary(static line => line.Key, StringComparer.Ordinal);
        change(lines);
        _present = new LineList(lines.Values);
        var notes = new LineList(lines.Values.Select(static line => line with { Text = null }));
        if (notes.Version == _savedVersion)
        {
            return;
        }

        try
        {
            DurableFile.Replace(_directory, FileName, notes.Bytes.ToArray());
            _savedVersion = notes.Version;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A node must start on a full disk too.
            Log.UserWarning(_log, $"this node cannot note the lines of its users, so its next start may take them for edited ones: {e.Message}");
        }
    }
}
