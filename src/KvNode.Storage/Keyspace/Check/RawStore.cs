using System.Text;
using KvNode.Storage.Lmdb;
using LightningDB;

namespace KvNode.Storage;

/// <summary>The LMDB tables of a stopped store as bytes, for a caller that knows an earlier format. It changes nothing on disk.</summary>
/// <remarks>The caller holds the <see cref="DirectoryLock"/>. One thread at a time. Spans live until the store is disposed.</remarks>
public sealed class RawStore : IDisposable
{
    public const string FileName = "data.mdb";

    private const int ReadersMax = 4;

    private readonly string _path;
    private readonly LmdbEnvironment _environment;
    private readonly LmdbTransaction _transaction;

    private RawStore(string folder)
    {
        _path = Path.Combine(folder, FileName);
        if (CutFile.Find(_path) is { } cut)
        {
            throw new DiskFormatException(cut);
        }

        FileBytes = new FileInfo(_path).Length;
        _environment = LmdbEnvironment.Open(
            folder, LmdbEnvironment.ReadOnlyFlags, FileBytes, FileBytes, ReadersMax);
        try
        {
            _transaction = _environment.BeginRead();
        }
        catch
        {
            _environment.Dispose();
            throw;
        }
    }

    public long FileBytes { get; }

    /// <summary>The store's format version; 0 when it cannot be read. <see cref="DiskVerifier"/> then says why.</summary>
    /// <param name="folder">The folder that has LMDB's files.</param>
    public static uint FormatOf(string folder)
    {
        NativeLibraries.Require();
        try
        {
            // This is a start's first look at the file, and LMDB would crash at a damaged page on the way to the record.
            if (!PageCheck.Run(Path.Combine(folder, FileName), new Findings(), out _, CancellationToken.None, scope: PageScope.Roots))
            {
                return 0;
            }

            using var store = new RawStore(folder);
            return store.TryGet(Layout.SystemRecords, Layout.FormatKey, out var record) && Layout.TryReadFormat(record, out var version) ? version : 0;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return 0;
        }
    }

    /// <summary>Checks every page, and opens the store.</summary>
    /// <param name="folder">The folder that has LMDB's files.</param>
    /// <exception cref="DiskFormatException">The file is damaged.</exception>
    public static RawStore Open(string folder)
    {
        var findings = new Findings();
        return PageCheck.Run(Path.Combine(folder, FileName), findings, out _, CancellationToken.None)
            ? new RawStore(folder)
            : throw new DiskFormatException(findings.Lines[0]);
    }

    /// <exception cref="DiskFormatException">There is no such table.</exception>
    public bool TryGet(scoped ReadOnlySpan<byte> table, scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value) =>
        _transaction.TryGet(HandleOf(table), key, out value);

    /// <exception cref="DiskFormatException">There is no such table.</exception>
    public RawCursor OpenCursor(ReadOnlySpan<byte> table) => new(_transaction.OpenCursor(HandleOf(table)));

    public void Dispose()
    {
        _transaction.Dispose();
        _environment.Dispose();
    }

    private LightningDatabase HandleOf(ReadOnlySpan<byte> table) => _transaction.TryOpenDatabase(table, create: false, out var handle)
        ? handle
        : throw new DiskFormatException($"'{_path}' lacks the database '{Encoding.ASCII.GetString(table)}'; it is damaged");
}

/// <summary>Walks a table of a <see cref="RawStore"/> in ascending order. Dispose it before the store.</summary>
public sealed class RawCursor : IDisposable
{
    private readonly LmdbCursor _cursor;

    internal RawCursor(LmdbCursor cursor) => _cursor = cursor;

    public ReadOnlySpan<byte> Key => _cursor.Key;

    public ReadOnlySpan<byte> Value => _cursor.Value;

    /// <summary>Moves to the first record whose key is equal or greater.</summary>
    public bool Seek(ReadOnlySpan<byte> key) => key.IsEmpty ? _cursor.MoveFirst() : _cursor.SeekAtOrAfter(key);

    public bool MoveNext() => _cursor.MoveNext();

    public void Dispose() => _cursor.Dispose();
}
