using System.Buffers.Binary;
using System.Text;
using KvNode.Storage.Lmdb;
using LightningDB;

namespace KvNode.Storage;

/// <summary>LMDB's handles of the tables; good for every transaction of the environment they came from.</summary>
/// <remarks>All tables are created with the file. An empty one costs 60 bytes, and a reader then never meets a table that
/// its picture does not have.</remarks>
internal readonly struct DiskDatabases
{
    private readonly LightningDatabase[] _tables;

    private DiskDatabases(LightningDatabase system, LightningDatabase[] tables)
    {
        System = system;
        _tables = tables;
    }

    /// <summary>For each of <see cref="Tables.Names"/>, its key in LMDB's main database.</summary>
    public static byte[][] TreeKeys { get; } = Array.ConvertAll(Tables.Names, static name => PageFile.TreeKeyOf(name));

    public LightningDatabase System { get; }

    /// <summary>The handle of one of <see cref="Tables"/>.</summary>
    public LightningDatabase this[int table] => _tables[table];

    /// <summary>Opens what is there, and creates it all when the environment is new and empty.</summary>
    /// <exception cref="DiskFormatException">Not ours, or a format this program does not know.</exception>
    public static DiskDatabases Open(LmdbEnvironment environment, string directory)
    {
        if (!TryOpenExisting(environment, directory, out var databases))
        {
            Create(environment);
            if (!TryOpenExisting(environment, directory, out databases))
            {
                throw new DiskFormatException($"'{directory}' lost its databases while they were created");
            }
        }

        return databases;
    }

    /// <summary>Opens without writing; false when the environment is empty.</summary>
    /// <exception cref="DiskFormatException">As for <see cref="Open"/>.</exception>
    public static bool TryOpenExisting(LmdbEnvironment environment, string directory, out DiskDatabases databases)
    {
        databases = default;
        using var transaction = environment.BeginRead();
        if (!transaction.TryOpenDatabase(Layout.SystemRecords, create: false, out var system))
        {
            return transaction.Statistics(transaction.MainDatabase).Entries == 0 ? false : throw new DiskFormatException(
                $"'{directory}' holds an LMDB database that is not KvNode's; choose another directory");
        }

        CheckFormat(transaction, system, directory);
        var tables = new LightningDatabase[Tables.Count];
        for (var table = 0; table < tables.Length; table++)
        {
            var name = Tables.Name(table);
            if (!transaction.TryOpenDatabase(name, create: false, out var database))
            {
                throw new DiskFormatException($"'{directory}' lacks the database '{Encoding.ASCII.GetString(name)}'; it is damaged");
            }

            tables[table] = database;
        }

        // Committing a read transaction is what makes its handles outlive it.
        LmdbException.ThrowIfError(transaction.Commit(), "open of the databases");
        databases = new DiskDatabases(system, tables);
        return true;
    }

    /// <summary>Reads one of the records <c>state</c>, <c>databases</c> and <c>engine</c>, without its checksum.</summary>
    /// <param name="record">Empty when there is none.</param>
    /// <returns>False when it is damaged.</returns>
    public bool TryReadSystem(LmdbTransaction transaction, scoped ReadOnlySpan<byte> name, out ReadOnlySpan<byte> record)
    {
        if (!transaction.TryGet(System, name, out record))
        {
            return true;
        }

        var isSound = RecordChecksum.Matches(name, record);
        record = isSound ? record[..^RecordChecksum.Bytes] : default;
        return isSound;
    }

    /// <summary>Empties a table without reading its records, also for <see cref="DiskWriter.Before"/>. It must be the transaction's first use of the table.</summary>
    /// <remarks>If the branches may name pages of others, it must free no pages. The tree's pages then stay unused until a compaction.</remarks>
    public MDBResultCode Drop(LmdbTransaction transaction, int table, bool freesPages)
    {
        var result = freesPages ? transaction.Truncate(_tables[table]) : MDBResultCode.Success;
        return result == MDBResultCode.Success ? transaction.ForgetTree(TreeKeys[table]) : result;
    }

    private static void CheckFormat(LmdbTransaction transaction, LightningDatabase system, string directory)
    {
        if (!transaction.TryGet(system, Layout.FormatKey, out var record) ||
            !Layout.TryReadFormat(record, out var version))
        {
            throw new DiskFormatException($"'{directory}' has no readable format record; it is not KvNode's or is damaged");
        }

        if (version != Layout.FormatVersion)
        {
            throw new DiskFormatException($"'{directory}' is in data format {version}, and this program has format " +
                $"{Layout.FormatVersion}. Use the program that wrote it, or a newer one");
        }

        if (!transaction.TryGet(system, Layout.LevelKey, out var level) || level.Length != sizeof(uint) ||
            BinaryPrimitives.ReadUInt32BigEndian(level) > Layout.Level)
        {
            throw new DiskFormatException($"'{directory}' holds data of a newer cluster level than {Layout.Level}, the highest " +
                "that this program knows: use a newer program");
        }
    }

    private static void Create(LmdbEnvironment environment)
    {
        using var transaction = environment.BeginWrite();
        Invariant.Check(transaction.TryOpenDatabase(Layout.SystemRecords, create: true, out var system), "a database exists once it is created");
        for (var table = 0; table < Tables.Count; table++)
        {
            _ = transaction.TryOpenDatabase(Tables.Name(table), create: true, out _);
        }

        Span<byte> record = stackalloc byte[Layout.StateBytes];
        Layout.WriteFormat(record, Layout.FormatVersion);
        Put(transaction, system, Layout.FormatKey, record[..Layout.FormatBytes]);
        BinaryPrimitives.WriteUInt32BigEndian(record, Layout.FirstLevel);
        Put(transaction, system, Layout.LevelKey, record[..sizeof(uint)]);
        Layout.WriteState(record, new DiskState { NextCollectionId = Layout.FirstId }, Layout.FirstId);
        PutSealed(transaction, system, Layout.StateKey, record[..Layout.StateBytes]);
        PutSealed(transaction, system, Layout.DatabasesKey, DatabasesRecord.Of(DatabaseTables.First, new ByTable<KeyCounts>()));
        LmdbException.ThrowIfError(transaction.Commit(), "creation of the databases");
    }

    private static void PutSealed(LmdbTransaction transaction, LightningDatabase system, ReadOnlySpan<byte> name, ReadOnlySpan<byte> record)
    {
        byte[] whole = [.. record, .. new byte[RecordChecksum.Bytes]];
        RecordChecksum.Write(whole.AsSpan(record.Length), name, record);
        Put(transaction, system, name, whole);
    }

    private static void Put(LmdbTransaction transaction, LightningDatabase system, ReadOnlySpan<byte> name, ReadOnlySpan<byte> record) =>
        LmdbException.ThrowIfError(transaction.Put(system, name, record), "write of a system record");
}
