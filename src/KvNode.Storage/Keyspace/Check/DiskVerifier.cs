using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>The result of a check of the data on disk.</summary>
public sealed record DiskVerifyReport
{
    /// <summary>One line per fault; empty means that all is as it must be. At most <see cref="FindingsMax"/>, the last
    /// saying that there were more.</summary>
    public required IReadOnlyList<string> Findings { get; init; }

    /// <summary>User keys found by walking.</summary>
    public required long Keys { get; init; }

    /// <summary>Index and term of the last applied entry, as the state record says.</summary>
    public required ulong AppliedIndex { get; init; }
    public required ulong AppliedTerm { get; init; }

    /// <summary>Index and term of the last snapshot installed as a whole; 0 when there was none.</summary>
    public required ulong InstalledIndex { get; init; }
    public required ulong InstalledTerm { get; init; }

    /// <summary>Length of data.mdb.</summary>
    public required long FileBytes { get; init; }

    /// <summary>Most findings that are listed.</summary>
    public const int FindingsMax = 100;
}

/// <summary>Walks the data of a stopped node and reports what is wrong with it.</summary>
/// <remarks>
/// Opens read-only and without LMDB's lock file, so nothing on disk changes; the caller holds the
/// <see cref="DirectoryLock"/> to be sure that the node is stopped. LMDB keeps no checksums of its own: damage to keys and
/// strings shows by ours, other damage where one of the layout's rules is broken.
/// </remarks>
public static class DiskVerifier
{
    private const string DataFile = "data.mdb";
    private const int ReadersMax = 4;

    /// <summary>Reads every record.</summary>
    /// <exception cref="NativeLibraryMissingException">No liblmdb.</exception>
    public static DiskVerifyReport Verify(string directory, ValueLayouts layouts, IJobProgress? progress = null, CancellationToken cancellation = default)
    {
        NativeLibraries.Require();
        var findings = new Findings();
        var file = new FileInfo(Path.Combine(directory, DataFile));
        if (!file.Exists)
        {
            findings.Add($"'{file.FullName}' does not exist");
            return Report(findings, default, 0, 0);
        }

        var state = default(DiskState);
        var keys = 0L;
        try
        {
            // Past the end of the file a mapped page is a SIGBUS, not an error.
            if (CutFile.Find(file.FullName) is { } cut)
            {
                findings.Add(cut);
                return Report(findings, default, 0, file.Length);
            }

            if (!PageCheck.Run(file.FullName, findings, out var lostPages, cancellation, progress))
            {
                return Report(findings, default, 0, file.Length);
            }

            if (lostPages > 0)
            {
                findings.Add($"{lostPages} pages of {DataFile} are neither in use nor free. If nothing else is damaged, RAFT COMPACT regains them");
            }

            using var environment = LmdbEnvironment.Open(directory,
                LmdbEnvironment.ReadOnlyFlags, file.Length, file.Length, ReadersMax);

            if (DiskDatabases.TryOpenExisting(environment, directory, out var databases))
            {
                using var transaction = environment.BeginRead();
                progress?.Begin("verifying the tables");
                var structure = new StructureCheck(transaction, databases, findings, cancellation);
                if (structure.Run())
                {
                    // Sound links are what a walk from key to key rests on.
                    state = structure.State;
                    var reader = new DiskReader(transaction, environment, databases, new ReadVerifier(damaged: null));
                    keys = new ContentCheck(reader, layouts, structure.Removed, findings, progress, cancellation).Run();
                    if (findings.Lines.Count == 0 && SystemCheck.Find(reader) is { } finding)
                    {
                        findings.Add(finding);
                    }

                    if (findings.Lines.Count == 0)
                    {
                        progress?.Begin("verifying the sizes");
                        SizeCheck.Run(reader, layouts, findings, cancellation);
                    }
                }
            }
            else
            {
                findings.Add("data.mdb is an empty LMDB file");
            }
        }
        catch (Exception e) when (e is LmdbException or DiskFormatException)
        {
            findings.Add(e.Message);
        }

        return Report(findings, state, keys, file.Length);
    }

    private static DiskVerifyReport Report(Findings findings, in DiskState state, long keys, long fileBytes) => new()
    {
        Findings = findings.Lines,
        Keys = keys,
        AppliedIndex = state.AppliedIndex,
        AppliedTerm = state.AppliedTerm,
        InstalledIndex = state.InstalledIndex,
        InstalledTerm = state.InstalledTerm,
        FileBytes = fileBytes,
    };
}

/// <summary>The faults that a check found, up to a limit.</summary>
internal sealed class Findings
{
    private readonly List<string> _lines = [];

    public IReadOnlyList<string> Lines => _lines;

    public void Add(string finding)
    {
        if (_lines.Count < DiskVerifyReport.FindingsMax - 1)
        {
            _lines.Add(finding);
        }
        else if (_lines.Count == DiskVerifyReport.FindingsMax - 1)
        {
            _lines.Add("and more");
        }
    }
}
