using System.Buffers.Binary;
using KvNode.Archive.Format;
using KvNode.Commands;
using KvNode.Commands.Keys;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types;
using KvNode.Protocol.Resp;
using KvNode.Raft.Snapshots;
using KvNode.Search;
using KvNode.Server.Options;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Tools;

/// <summary>
/// <c>kvnode --parse-snapshot FILE</c>: a snapshot as RESP commands, ready for <c>redis-cli --pipe</c>.
/// </summary>
/// <remarks>
/// <para>Reads KvNode's <c>state.bin</c> (an LZ4 frame) and those of the original kvnode and of bitraft (gzip).</para>
/// <para>Nothing is written before the whole input has been read once and verified, checksums and end included: so a
/// damaged file gives no output at all, not the part before the damage. For that the input is read twice; one that
/// cannot be read again (a pipe) is copied, still compressed, to an unnamed file in the temporary directory (TMPDIR)
/// first. Only the definitions of search indexes, the rules of time series, and the ids of pending stream entries that may be deleted, stay in memory.
/// Should the second reading fail (the file changed meanwhile), the output is cut inside a
/// command, which redis-cli reports as an error.</para>
/// <para>A bitraft file whose keys all begin with <c>k</c> cannot be told from a kvnode file. Such a file is taken as
/// kvnode's, with a note on the error stream that names the way to say otherwise.</para>
/// </remarks>
internal static class ParseSnapshot
{
    private const uint Lz4FrameMagic = 0x184D2204;
    private const int CopyBytes = 256 * 1024;

    /// <summary>Reads the file, or standard input for <c>-</c>. Returns the process's exit code.</summary>
    /// <param name="path">Also the directory of a backup, which contains the file.</param>
    /// <param name="error">Gets one line when something is wrong or worth saying.</param>
    public static int RunFile(
        string path,
        Stream standardInput,
        Stream output,
        TextWriter error,
        SnapshotDialect dialect = SnapshotDialect.Auto,
        SlotSet? slots = null)
    {
        if (path == "-")
        {
            return Run(standardInput, output, error, dialect, slots);
        }

        FileStream file;
        try
        {
            file = OpenFile(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return Fail(error, ExitCodes.NoInput, e.Message);
        }

        using (file)
        {
            return Run(file, output, error, dialect, slots);
        }
    }

    /// <summary>Writes the input's records as commands. Returns the process's exit code.</summary>
    /// <param name="input">Read from where it stands to its end; stays the caller's.</param>
    /// <param name="output">Gets commands only, and none unless the input is whole. Flushed, stays the
    /// caller's.</param>
    /// <param name="error">Gets one line when something is wrong or worth saying.</param>
    /// <param name="slots">Only the keys of these slots are wanted; null: all.</param>
    public static int Run(
        Stream input, Stream output, TextWriter error, SnapshotDialect dialect = SnapshotDialect.Auto, SlotSet? slots = null)
    {
        try
        {
            return Write(input, output, error, dialect, slots) is { } gap ? Fail(error, ExitCodes.NoInput, gap) : ExitCodes.Ok;
        }
        catch (SnapshotFormatException e)
        {
            return Fail(error, ExitCodes.BadData, e.Message);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return Fail(error, ExitCodes.InputOutput, e.Message);
        }
    }

    /// <param name="path">Also the directory of a backup, which contains the file.</param>
    public static FileStream OpenFile(string path) =>
        new(Directory.Exists(path) ? Path.Combine(path, SnapshotDirectory.StateFileName) : path, FileMode.Open, FileAccess.Read, FileShare.Read, bufferSize: 0);

    /// <summary>As <see cref="Run"/>, but a failure is an exception.</summary>
    /// <returns>Null, or the reason why the output lacks keys.</returns>
    public static string? Write(Stream input, Stream output, TextWriter notes, SnapshotDialect dialect, SlotSet? slots)
    {
        using var spool = input.CanSeek ? null : Spool(input);
        var missing = Convert(spool ?? input, output, notes, dialect, slots);
        return missing.IsEmpty ? null : $"the output lacks the slots {missing}, which were being handed over. "
            + "Take them from their target's backup; if that lacks them too, kvnode restore --detach of this one has their keys";
    }

    /// <summary>Reads the first bytes. True for a snapshot of the original kvnode or of bitraft.</summary>
    /// <exception cref="SnapshotFormatException">It is no snapshot.</exception>
    public static bool IsOfOtherProgram(Stream input) => Recognise(input) != Kind.Own;

    /// <returns>Null: the present record is not the slot table of a shard.</returns>
    public static SlotTable? TableAt(ISnapshotRecords records) =>
        records.Database == KeyspaceView.SystemDatabase && records.Key.SequenceEqual(PinnedRecord.Key) ? ReadTable(records) : null;

    /// <returns>The wanted slots that are left out because their target may have newer keys.</returns>
    private static SlotSet Convert(Stream input, Stream output, TextWriter error, SnapshotDialect dialect, SlotSet? slots)
    {
        var start = input.Position;
        var kind = Recognise(input);
        input.Position = start;
        bool stripPrefix;
        var contents = new Contents();
        using (var records = Open(kind, input))
        {
            stripPrefix = Survey(records, kind, dialect, error, contents);
        }

        var table = contents.Table;
        var missing = table?.SlotsIn(SlotState.Sealed).Intersect(slots ?? SlotSet.All) ?? SlotSet.Empty;
        if (table is not null)
        {
            var served = table.SlotsIn(SlotState.Served);
            slots = slots?.Intersect(served) ?? served;
            error.WriteLine($"kvnode: the snapshot is of a shard with the epoch {table.Epoch}; the output has the slots: {(slots.IsEmpty ? "none" : slots)}");
        }

        if (contents.LastDatabase >= StoreLimits.Databases)
        {
            error.WriteLine($"kvnode: the target needs --databases {contents.LastDatabase + 1}. With fewer, SELECT fails and keys go into a wrong database");
        }

        input.Position = start;
        using (var records = Open(kind, input))
        {
            if (records is SnapshotReader { Header: var header })
            {
                // The target knows the present time, so the same file always gives the same output.
                var jump = new RevisionJump(NowMs: 0, header.ClockMs, contents.ClockOffset);
                output.Write(RevisionCommands.EncodeScript(Math.Max(header.Revision, jump.Bound)));
            }

            // An index stands before the keys: database 0 is still selected, and it needs no backfill, which SKIPINITIALSCAN would leave out.
            contents.Indexes.ForEach(command => output.Write(command));
            Emit(records, stripPrefix, slots, contents, output);
        }

        output.Flush();
        return missing;
    }

    private static Kind Recognise(Stream input)
    {
        Span<byte> front = stackalloc byte[4];
        var length = input.ReadAtLeast(front, front.Length, throwOnEndOfStream: false);
        if (length == 4 && BinaryPrimitives.ReadUInt32LittleEndian(front) == Lz4FrameMagic)
        {
            return Kind.Own;
        }

        if (length >= 2 && front[0] == 0x1F && front[1] == 0x8B)
        {
            return Kind.Gzip;
        }

        throw new SnapshotFormatException(length == 0
            ? "the input is empty"
            : length == 4 && Cipher.Magic.StartsWith(front) ? "this is an encrypted object of an archive. Give kvnode restore the whole archive, and --backup-key-file"
            : "not a snapshot: neither an LZ4 frame (KvNode) nor gzip (kvnode, bitraft)");
    }

    private static ISnapshotRecords Open(Kind kind, Stream input) =>
        kind == Kind.Own ? new SnapshotReader(input, DataTypes.Layouts) : new LegacySnapshotReader(input);

    /// <summary>Reads to the end, so that everything is verified, and decides how keys are stored.</summary>
    /// <returns>True when the leading <c>k</c> must be taken off the keys.</returns>
    private static bool Survey(ISnapshotRecords records, Kind kind, SnapshotDialect dialect, TextWriter error, Contents contents)
    {
        var previous = new byte[StoreLimits.KeyBytesMax + 1];
        var previousLength = 0;
        var count = 0L;
        var prefixed = 0L;
        var ordered = true;
        var longest = 0;
        while (records.MoveNext())
        {
            var key = records.Key;
            ordered &= count == 0 || previous.AsSpan(0, previousLength).SequenceCompareTo(key) < 0;
            prefixed += !key.IsEmpty && key[0] == (byte)'k' ? 1 : 0;
            longest = Math.Max(longest, key.Length);
            key.CopyTo(previous);
            previousLength = key.Length;
            count++;
            contents.Table = TableAt(records) ?? contents.Table;
            contents.ClockOffset = OffsetAt(records) ?? contents.ClockOffset;
            NoteIndex(records, contents.Indexes);
            contents.LastDatabase = records.Database < StoreLimits.DatabasesMax ? records.Database : contents.LastDatabase;
            if (records.Database == KeyspaceView.SystemDatabase && FeedKeys.IsRecord(key))
            {
                contents.Feeds.Add((FeedKeys.DatabaseOf(key), FeedKeys.KeyOf(key).ToArray()));
            }

            if (DataType.Of(records.Info.Kind).PlanRewrite(records) is { } found)
            {
                contents.Plans[count] = found;
            }
        }

        var strip = kind == Kind.Gzip && (dialect == SnapshotDialect.KvNode
            || (dialect == SnapshotDialect.Auto && prefixed == count && ordered));
        if (strip && prefixed != count)
        {
            throw new SnapshotFormatException(
                $"{count - prefixed} of {count} keys do not begin with 'k': not a kvnode file "
                + "(bitraft's has no such prefix)");
        }

        if (longest > StoreLimits.KeyBytesMax + (strip ? 1 : 0))
        {
            throw new SnapshotFormatException($"key of {longest} bytes: over the limit of {StoreLimits.KeyBytesMax}");
        }

        if (strip && dialect == SnapshotDialect.Auto && count > 0)
        {
            error.WriteLine("kvnode: every key begins with 'k': read as a kvnode file, that letter taken off. "
                + "If bitraft wrote it, say --snapshot-format bitraft.");
        }

        return strip;
    }

    /// <summary>The file has the aliases first, and a server needs them last.</summary>
    private static void NoteIndex(ISnapshotRecords records, List<byte[]> commands)
    {
        if (records is { Database: KeyspaceView.SystemDatabase, Key: [IndexCatalog.DefinitionLetter, ..] })
        {
            commands.Insert(0, ReadValue(records));
        }
        else if (records is { Database: KeyspaceView.SystemDatabase, Key: [IndexCatalog.AliasLetter, .. var alias] })
        {
            commands.Add(CommandArgs.Encode("FT.ALIASADD"u8.ToArray(), alias.ToArray(), ReadValue(records)));
        }
    }

    private static byte[] ReadValue(ISnapshotRecords records)
    {
        using var record = new MemoryStream();
        var piece = new byte[Math.Min(CopyBytes, records.ValueLength)];
        for (int count; (count = records.ReadValue(piece)) > 0;)
        {
            record.Write(piece, 0, count);
        }

        return record.ToArray();
    }

    /// <returns>Null: the record in hand is another one.</returns>
    public static ClockOffset? OffsetAt(ISnapshotRecords records) =>
        records is { Database: KeyspaceView.SystemDatabase, ValueLength: sizeof(long) } && records.Key.SequenceEqual(ClockOffset.Key)
            ? ClockOffset.Read(ReadValue(records))
            : null;

    private static SlotTable ReadTable(ISnapshotRecords records)
    {
        try
        {
            return SlotTable.Parse(ReadValue(records));
        }
        catch (InvalidDataException e)
        {
            throw new SnapshotFormatException($"corrupt: {e.Message}", e);
        }
    }

    private static void Emit(ISnapshotRecords records, bool stripPrefix, SlotSet? slots, Contents contents, Stream output)
    {
        using var writer = new CommandWriter(records, contents.ClockOffset, output);
        var rule = contents.Table?.Rule ?? SpreadRule.Everything;
        foreach (var (database, key) in contents.Feeds.Where(feed => slots?.ContainsKey(rule, feed.Database, feed.Key) != false))
        {
            writer.RemoveFeed(database, key);
        }

        try
        {
            for (var number = 1L; records.MoveNext(); number++)
            {
                var key = stripPrefix ? records.Key[1..] : records.Key;
                if (slots is null || IsIn(slots, rule, records.Database, key))
                {
                    writer.Write(key, contents.Plans.GetValueOrDefault(number));
                }
            }
        }
        catch (SnapshotFormatException e)
        {
            // It was whole a moment ago. The output so far must not pass for the whole.
            writer.CutInsideCommand();
            throw new SnapshotFormatException(
                $"the file changed while it was read; the output is incomplete: {e.Message}", e);
        }

        writer.End();
    }

    /// <summary>A feed goes with its stream. Other records of the system database have no slot.</summary>
    private static bool IsIn(SlotSet slots, SpreadRule rule, int database, ReadOnlySpan<byte> key) => database == KeyspaceView.SystemDatabase
        ? !FeedKeys.IsRecord(key) || slots.ContainsKey(rule, FeedKeys.DatabaseOf(key), FeedKeys.KeyOf(key))
        : slots.ContainsKey(rule, database, key);

    /// <summary>An open file without a name: gone with the process, however that ends.</summary>
    public static FileStream Spool(Stream input)
    {
        var path = Path.Combine(Path.GetTempPath(), $"kvnode-parse-{Guid.NewGuid():N}");
        var options = new FileStreamOptions
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.ReadWrite,
            Share = FileShare.Delete,
            BufferSize = 0,
        };
        var file = PrivateFiles.Open(path, options, PrivateFiles.OwnerOnly);
        try
        {
            File.Delete(path);
            input.CopyTo(file, CopyBytes);
            file.Position = 0;
            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    private static int Fail(TextWriter error, int code, string message)
    {
        error.WriteLine($"kvnode: parse-snapshot: {message}");
        return code;
    }

    private enum Kind
    {
        Own,
        Gzip,
    }

    /// <summary>The findings of the first reading that the second one needs in advance.</summary>
    private sealed class Contents
    {
        /// <summary>Null: the snapshot is of no shard.</summary>
        public SlotTable? Table { get; set; }

        /// <summary>The commands that make the search indexes.</summary>
        public List<byte[]> Indexes { get; } = [];

        public int LastDatabase { get; set; }

        public ClockOffset ClockOffset { get; set; }

        public List<(int Database, byte[] Key)> Feeds { get; } = [];

        /// <summary>The plan of each value that needs one, by the number of its record.</summary>
        public Dictionary<long, IRewritePlan> Plans { get; } = [];
    }
}
