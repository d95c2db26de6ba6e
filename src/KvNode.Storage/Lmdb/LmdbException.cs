using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using KvNode.Native;
using LightningDB;

namespace KvNode.Storage.Lmdb;

/// <summary>LMDB refused. Unless it is one of the kinds below, the store is not to be written any more.</summary>
/// <remarks>
/// The caller acts by the kind. <see cref="MapFullException"/>: grow the map, repeat. <see cref="PageFullException"/>: repeat.
/// <see cref="DiskFullException"/>: keep the data, repeat later. Anything else: stop the node; the data is as it was at the last successful commit.
/// </remarks>
public class LmdbException(int code, string operation, string meaning)
    : IOException($"LMDB: {operation}: {meaning} (code {code})")
{
    // MDB_SHORT_WRITE of LMDB 1.0, for which 0.9 says EIO.
    private const int ShortWrite = -30772;

    /// <summary>A negative MDB_* code or a positive errno.</summary>
    public int Code { get; } = code;

    /// <summary>The files are damaged or are not LMDB's; waiting and trying again does not help.</summary>
    public bool IsDamage => (MDBResultCode)Code is MDBResultCode.PageNotFound or MDBResultCode.Corrupted
        or MDBResultCode.VersionMismatch or MDBResultCode.Invalid or MDBResultCode.Incompatible;

    /// <summary>The disk failed under a write or a sync (LMDB reads through the map), so what was written may be gone.</summary>
    public bool IsDiskFailure => Code == Linux.EIO;

    /// <summary>The system does not let this user.</summary>
    public bool IsPermission => Code == Linux.EACCES;

    /// <summary>The code that LMDB 0.9 has for the same error on Linux.</summary>
    internal static int CodeOf(MDBResultCode result) => (int)result == ShortWrite ? Linux.EIO : SystemError.OfCode((int)result);

    /// <summary>Explains a return code to the person who reads the log.</summary>
    /// <remarks>LightningDB's names for positive codes are those of Windows, and mean something else here.</remarks>
    internal static string Describe(MDBResultCode code) => (MDBResultCode)CodeOf(code) switch
    {
        MDBResultCode.PageNotFound or MDBResultCode.Corrupted => "the data file is damaged. Unless another member has the data, restore a backup or run kvnode salvage",
        MDBResultCode.Panic => "an earlier commit failed while writing its meta page; restart the node",
        MDBResultCode.VersionMismatch => "the data file was written by an incompatible LMDB",
        MDBResultCode.Invalid => "data.mdb is not an LMDB file",
        MDBResultCode.MapFull => "the memory map is full",
        MDBResultCode.ReadersFull => "all reader slots are taken",
        MDBResultCode.TxnFull => "the transaction holds too many changed pages",
        MDBResultCode.PageFull => "a page could not be split",
        MDBResultCode.BadTxn => "the transaction failed earlier and can only be aborted",
        (MDBResultCode)Linux.ENOENT => "no such file or directory",
        (MDBResultCode)Linux.EIO => "input/output error or short write",
        (MDBResultCode)Linux.ENOMEM => "the address space or memory is exhausted",
        (MDBResultCode)Linux.EACCES => "permission denied",
        (MDBResultCode)Linux.EINVAL => "invalid argument or handle",
        _ => Marshal.PtrToStringUTF8(LightningDB.Native.Lmdb.mdb_strerror((int)code)) ?? "unknown error",
    };

    /// <param name="first">Told of the exception before it is thrown.</param>
    [DoesNotReturn]
    internal static void Throw(MDBResultCode code, string operation, Action<Exception>? first = null)
    {
        var exception = Create(code, operation);
        first?.Invoke(exception);
        throw exception;
    }

    internal static void ThrowIfError(MDBResultCode code, string operation)
    {
        if (code != MDBResultCode.Success)
        {
            Throw(code, operation);
        }
    }

    /// <summary>Tells the two good results of a lookup apart, and throws for any other.</summary>
    internal static bool IsFound(MDBResultCode code, string operation, Action<Exception>? first)
    {
        if (code is not (MDBResultCode.Success or MDBResultCode.NotFound))
        {
            Throw(code, operation, first);
        }

        return code == MDBResultCode.Success;
    }

    internal static LmdbException Of(LightningException failure, string operation) => Create(ResultOf(failure), operation);

    /// <summary>A failed open has its code in the inner exception.</summary>
    internal static MDBResultCode ResultOf(LightningException failure) => (MDBResultCode)(failure.InnerException as LightningException ?? failure).StatusCode;

    private static LmdbException Create(MDBResultCode code, string operation) => code == MDBResultCode.MapFull
        ? new MapFullException(operation)
        : new LmdbException(CodeOf(code), operation, Describe(code));
}

/// <summary>The map has no room for this transaction. Abort it, grow the map, do it again.</summary>
internal sealed class MapFullException(string operation)
    : LmdbException((int)MDBResultCode.MapFull, operation, Describe(MDBResultCode.MapFull));

/// <summary>LMDB has failed to split a page. Abort the transaction and do it again: the <see cref="SplitGuard"/> then takes more care.</summary>
internal sealed class PageFullException(string operation)
    : LmdbException((int)MDBResultCode.PageFull, operation, Describe(MDBResultCode.PageFull));

/// <summary>There is no space for this transaction now, on disk or in the address space. Nothing of it was kept and
/// nothing before it was lost, so the same work may be tried again later; reads go on.</summary>
internal sealed class DiskFullException(int code, string operation, string meaning) : LmdbException(code, operation, meaning);
