using System.Net.Sockets;
using KvNode.Archive.Format;
using KvNode.Archive.Reading;
using KvNode.Commands;
using KvNode.Native;
using KvNode.Raft;
using KvNode.Raft.Snapshots;
using KvNode.Server.Execution;
using KvNode.Server.Network;
using KvNode.Server.Options;
using KvNode.Server.RedisFiles;
using KvNode.Storage;
using KvNode.Storage.Lmdb;
using KvNode.Storage.Snapshots;
using Microsoft.AspNetCore.Connections;

namespace KvNode.Server.Hosting;

/// <summary>How the program ends when something in the world is wrong, and what it says then.</summary>
/// <param name="Message">For people; names what to do where that is known.</param>
internal sealed record Failure(int ExitCode, string Message)
{
    /// <summary>
    /// Explains an exception to the person who started the program. An unknown exception is a defect of ours, and its
    /// message carries the stack.
    /// </summary>
    public static Failure Of(Exception exception) => exception switch
    {
        LoadStoppedException => new(ExitCodes.Ok, exception.Message),
        OversizeLoadException => new(ExitCodes.Usage, exception.Message),
        SyncFailedException => new(ExitCodes.SyncFailed, exception.Message),
        EntryFailedException => new(ExitCodes.Internal, $"{exception.Message}. This is a defect of kvnode, please report it: {exception.InnerException}"),
        EntryMemoryException => new(ExitCodes.System, exception.Message),
        OutOfMemoryException => new(ExitCodes.System, $"the system has refused memory: set --memory to this process's limit, or raise that ({exception.Message})"),
        JoinRefusedException or LevelTooLowException => new(ExitCodes.JoinRefused, exception.Message),
        NodeRemovedException => new(ExitCodes.Removed, exception.Message),
        NativeLibraryMissingException or DllNotFoundException => new(ExitCodes.LibraryMissing, exception.Message),
        OneShardException => new(ExitCodes.OneShard, exception.Message),
        StaleKeysException => new(ExitCodes.Stale, exception.Message),
        DirectoryLockedException => new(ExitCodes.InUse, exception.Message),
        ListenException { InnerException: { } cause } => Of(cause) with { Message = exception.Message },
        CannotCreateException => new(ExitCodes.CannotCreate, exception.Message),
        LmdbException { IsPermission: true } => new(ExitCodes.NoPermission, exception.Message),
        LmdbException { IsDiskFailure: true } => new(ExitCodes.SyncFailed, exception.Message),
        LmdbException { IsDamage: true } or DiskFormatException => new(ExitCodes.BadData, exception.Message),
        SnapshotFormatException or SnapshotInvalidException => new(ExitCodes.BadData, exception.Message),
        SecurityFileException or TextFileException or HistoryChoiceException or ArchiveKeyException => new(ExitCodes.Usage, exception.Message),
        LogCorruptException or InvalidDataException => new(ExitCodes.BadData, exception.Message),
        FileNotFoundException or DirectoryNotFoundException or MomentNotFoundException or FilesLostException => new(ExitCodes.NoInput, exception.Message),
        UnauthorizedAccessException => new(ExitCodes.NoPermission, exception.Message),
        AddressInUseException => new(ExitCodes.InUse, exception.Message),
        SocketException { SocketErrorCode: SocketError.AddressAlreadyInUse } => new(ExitCodes.InUse, exception.Message),
        SocketException { SocketErrorCode: SocketError.AccessDenied } => new(ExitCodes.NoPermission, exception.Message),
        SocketException => new(ExitCodes.System, exception.Message),
        IOException { InnerException: AddressInUseException or SocketException } => Of(exception.InnerException),
        IOException => new(ExitCodes.InputOutput, exception.Message),
        TypeInitializationException { InnerException: { } cause } => Of(cause),
        AggregateException { InnerExceptions: [var only] } => Of(only),
        _ => new(ExitCodes.Internal, $"this is a defect of kvnode, please report it: {exception}"),
    };
}

/// <summary>The source of a restore does not hold the state that was asked for.</summary>
internal sealed class MomentNotFoundException(string message) : IOException(message);

/// <summary>A backup has only one shard, and its caller may take it for the whole cluster.</summary>
internal sealed class OneShardException(string message) : IOException(message);

/// <summary>The keys are back, but some of them may lack a client's write or their old content.</summary>
internal sealed class StaleKeysException(string message) : Exception(message);
