using System.Diagnostics.CodeAnalysis;
using System.Text;
using KvNode.Native;
using LightningDB;

namespace KvNode.Storage.Lmdb;

/// <summary>A transaction whose errors are <see cref="LmdbException"/>s. Disposing it aborts what was not committed.</summary>
/// <remarks>The write transaction stays on one thread from begin to end; a read transaction (MDB_NOTLS) may move but
/// serves one thread at a time. Spans handed out live until the transaction is reset or ends, and in the write
/// transaction until its next change. A change returns its result, because only the caller can tell a full disk from a broken one.</remarks>
internal sealed class LmdbTransaction(LightningTransaction transaction, LmdbEnvironment environment) : IDisposable
{
    private readonly Action<Exception>? _damaged = transaction.IsReadOnly ? environment.Damaged : null;

    /// <summary>Of the write transaction only, and not of its child. The portable path sees none, because it touches no private field of its LMDB.</summary>
    public DirtyPages Dirty { get; } = transaction.IsOutermostWrite() && !Platform.IsPortable ? new DirtyPages(LightningExtras.HandleOf(transaction)) : default;

    /// <summary>Of the write transaction only.</summary>
    public FreeList Free => new(Handle);

    /// <summary>Of a read transaction: the number of the one that committed what it sees.</summary>
    public nuint Number => transaction.Id;

    /// <inheritdoc cref="LmdbEnvironment.MainDatabase"/>
    public LightningDatabase MainDatabase => environment.MainDatabase;

    public LmdbEnvironment Environment => environment;

    /// <summary>The address of <c>MDB_txn</c>.</summary>
    internal nint Handle => LightningExtras.HandleOf(transaction);

    private bool HasEnded => transaction.State == LightningTransactionState.Released;

    /// <summary>Begins a transaction within the write transaction, which nobody may use until the child has ended.</summary>
    /// <remarks>The child's commit only hands its changes to the parent. An error in the child leaves the parent as it was.</remarks>
    public LmdbTransaction BeginChild()
    {
        try
        {
            return new LmdbTransaction(transaction.BeginTransaction().WithoutFinalizer(), environment);
        }
        catch (LightningException e)
        {
            throw LmdbException.Of(e, "begin of a child transaction");
        }
    }

    /// <summary>Lets the snapshot go; only <see cref="Renew"/> and <see cref="Dispose"/> may follow.</summary>
    public void Reset() => transaction.Reset();

    /// <summary>Takes the newest snapshot.</summary>
    public void Renew()
    {
        while (true)
        {
            try
            {
                _ = transaction.Renew();
                return;
            }
            catch (LightningException e)
            {
                environment.ThrowUnlessRecovered(e, "renew of a read transaction");
            }
        }
    }

    /// <summary>Opens a named database; false when it is absent and not to be created.</summary>
    /// <param name="database">Once this transaction has committed, it serves all others. It ends with the environment.</param>
    public bool TryOpenDatabase(ReadOnlySpan<byte> name, bool create, [NotNullWhen(true)] out LightningDatabase? database)
    {
        var configuration = new DatabaseConfiguration { Flags = create ? DatabaseOpenFlags.Create : DatabaseOpenFlags.None };
        try
        {
            database = transaction.OpenDatabase(Encoding.UTF8.GetString(name), configuration).WithoutFinalizer();
            return true;
        }
        catch (LightningException e) when (LmdbException.ResultOf(e) == MDBResultCode.NotFound)
        {
            database = null;
            return false;
        }
        catch (LightningException e)
        {
            throw LmdbException.Of(e, "open of a named database");
        }
    }

    public bool TryGet(LightningDatabase database, scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        var (result, _, found) = transaction.Get(database, key);
        var isFound = LmdbException.IsFound(result, "get", _damaged);
        value = isFound ? found.AsCheckedSpan() : default;
        return isFound;
    }

    /// <summary>Stores, replacing.</summary>
    public MDBResultCode Put(LightningDatabase database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var result = transaction.Put(database, key, value);
        if (result == MDBResultCode.Success && value.Length > CheckedPages.InlineBytes && TryGet(database, key, out var stored))
        {
            environment.NoteValue(stored);
        }

        return result;
    }

    public MDBResultCode Delete(LightningDatabase database, ReadOnlySpan<byte> key) => transaction.Delete(database, key);

    /// <summary>Frees all pages of a database. LMDB reads its branches for that, but no leaf unless a value has pages of its own.</summary>
    public MDBResultCode Truncate(LightningDatabase database) => transaction.TruncateDatabase(database);

    /// <summary>Stores the record of an empty tree for a named database, as LMDB's commit would. LMDB reads it at the transaction's first use of that database.</summary>
    /// <param name="name">The key in the <see cref="MainDatabase"/>.</param>
    public MDBResultCode ForgetTree(ReadOnlySpan<byte> name)
    {
        Span<byte> record = stackalloc byte[PageFile.TreeBytes];
        PageFile.WriteEmptyTree(record);
        using var cursor = OpenCursor(MainDatabase);
        return cursor.Put(name, record, flags: (CursorPutOptions)PageFile.DataIsTree);
    }

    public LmdbStatistics Statistics(LightningDatabase database)
    {
        LmdbException.ThrowIfError(transaction.ReadStats(database, out var stats), "statistics of a database");
        return new LmdbStatistics(stats);
    }

    public LmdbCursor OpenCursor(LightningDatabase database)
    {
        try
        {
            return new LmdbCursor(transaction.CreateCursor(database).WithoutFinalizer(), _damaged, environment);
        }
        catch (LightningException e)
        {
            throw LmdbException.Of(e, "open of a cursor");
        }
    }

    /// <summary>Ends the transaction. After an error nothing was committed.</summary>
    public MDBResultCode Commit()
    {
        ObjectDisposedException.ThrowIf(HasEnded, this);
        var result = environment.Commit(transaction);
        Dispose();
        return result;
    }

    public void Dispose()
    {
        if (HasEnded)
        {
            return;
        }

        transaction.Dispose();
        if (!transaction.IsReadOnly)
        {
            Dirty.End();
        }
    }
}
