using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Finds, when a store is opened, the damage that no later read could notice.</summary>
/// <remarks>A wrong bit in a page number can lead to an old copy of the same leaf, in which each checksum is right. A wrong bit in the list of free pages
/// makes LMDB write over a page that is in use. Both show only when all page numbers are compared: no page may have two owners. The branches name all
/// leaves, so the check reads about a hundredth of the file. The branches of a very large file wait for its first flush. For the pages that
/// the check leaves out, <see cref="CheckedPages"/> refuses a number that leads to a free page.</remarks>
/// <param name="path">The data file, which may not exist yet.</param>
/// <param name="scope">Null: the size of the file decides.</param>
internal sealed class StartCheck(string path, PageScope? scope)
{
    private readonly PageScope _scope = scope ?? ScopeOf(new FileInfo(path));

    /// <summary>Damage in a page of the index of expiry, which the caller must mend or throw; null: the check has found none.</summary>
    public DiskFormatException? IndexDamage { get; private set; }

    /// <summary>Runs before LMDB opens the file.</summary>
    /// <exception cref="DiskFormatException">The file is damaged.</exception>
    public void VerifyPages()
    {
        // The keyspace creates a missing file, and refuses one that has lost its end.
        if (File.Exists(path) && CutFile.Find(path) is null)
        {
            var index = new IndexFindings(_scope == PageScope.Leaves ? PageScope.Keys : _scope);
            Verify(path, _scope, index);
            IndexDamage = index.Findings.Lines is [var finding, ..] ? DamagedRecord.Of(finding) : null;
        }
    }

    /// <summary>Runs before anybody else uses the keyspace.</summary>
    /// <inheritdoc cref="VerifyPages" path="/exception"/>
    public void VerifyOpened(DiskKeyspace disk)
    {
        disk.BeforeFirstWrite = _scope < PageScope.Branches ? () => Verify(path, PageScope.Branches) : null;
        disk.NoteFreePages();
        var reader = disk.RentReader();
        try
        {
            if (SystemCheck.Find(reader) is { } finding)
            {
                throw DamagedRecord.Of(finding);
            }

            disk.Rotten.Load(reader);
        }
        finally
        {
            disk.ReturnReader(reader);
        }
    }

    /// <summary>Checks an open file at any later time. A write transaction may be under way, because it changes no page of the committed state.</summary>
    /// <inheritdoc cref="VerifyPages" path="/exception"/>
    public static void VerifyLeaves(string path) => Verify(path, PageScope.Leaves);

    private static void Verify(string path, PageScope pages, IndexFindings? index = null)
    {
        var findings = new Findings();
        _ = PageCheck.Run(path, findings, out _, CancellationToken.None, scope: pages, index: index);
        if (findings.Lines.Count > 0)
        {
            throw DamagedRecord.Of(findings.Lines[0]);
        }
    }

    private static PageScope ScopeOf(FileInfo file) => (file.Exists ? file.Length : 0) switch
    {
        <= StoreLimits.LeavesCheckedFileBytesMax => PageScope.Leaves,
        <= StoreLimits.BranchesCheckedFileBytesMax => PageScope.Branches,
        _ => PageScope.Roots,
    };
}
