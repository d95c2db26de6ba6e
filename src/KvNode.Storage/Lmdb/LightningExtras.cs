using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using LightningDB;
using LightningDB.Native;
using static LightningDB.Native.Lmdb;

namespace KvNode.Storage.Lmdb;

/// <summary>The calls that LightningDB's classes lack. They pass its private handles to its own declarations of LMDB's functions.</summary>
internal static unsafe class LightningExtras
{
    private const uint FreePagesHandle = 0;

    /// <summary>LightningDB's finalizers throw, which ends the process, or abort a write transaction on the wrong thread.</summary>
    [SuppressMessage("Usage", "CA1816", Justification = "The finalizer of another class must never run")]
    public static T WithoutFinalizer<T>(this T created)
        where T : class, IDisposable
    {
        GC.SuppressFinalize(created);
        return created;
    }

    public static bool IsOutermostWrite(this LightningTransaction transaction) => transaction is { IsReadOnly: false, ParentTransaction: null };

    /// <summary>Only LMDB 1.0 tells it.</summary>
    public static byte* MapAddress(this LightningEnvironment environment)
    {
        _ = mdb_env_info(HandleOf(environment), out var info);
        return *(byte**)&info;
    }

    /// <summary>Unlike <see cref="MDBValue.AsSpan"/>, it refuses the negative length that a damaged record may have.</summary>
    public static ReadOnlySpan<byte> AsCheckedSpan(this MDBValue value) => value.AsWritableSpan();

    /// <summary>Unlike <see cref="LightningTransaction.GetStats"/>, it allocates nothing.</summary>
    public static MDBResultCode ReadStats(this LightningTransaction transaction, LightningDatabase database, out MDBStat stats) =>
        mdb_stat(HandleOf(transaction), HandleOf(database), out stats);

    /// <summary>LMDB's list of free pages has no name by which to open it.</summary>
    public static LightningDatabase OpenFreePages(this LightningTransaction transaction)
    {
        var database = transaction.OpenDatabase().WithoutFinalizer();
        HandleOf(database) = FreePagesHandle;
        return database;
    }

    /// <summary>Disposes, and also frees a cursor that has outlived its read transaction.</summary>
    public static void Close(this LightningCursor cursor)
    {
        if (cursor.Transaction is { IsReadOnly: true, State: not LightningTransactionState.Ready })
        {
            mdb_cursor_close(HandleOf(cursor));
            HandleOf(cursor) = 0;
        }
        else
        {
            cursor.Dispose();
        }
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_handle")]
    public static extern ref nint HandleOf(LightningEnvironment environment);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_handle")]
    public static extern ref nint HandleOf(LightningTransaction transaction);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_handle")]
    private static extern ref nint HandleOf(LightningCursor cursor);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_handle")]
    private static extern ref uint HandleOf(LightningDatabase database);
}
