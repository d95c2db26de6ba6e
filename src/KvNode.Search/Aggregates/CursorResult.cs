using KvNode.Native;
using KvNode.Search.Queries;
using KvNode.Search.Records;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Search.Aggregates;

/// <summary>A place between two rows of a <see cref="CursorResult"/>.</summary>
internal readonly record struct RowPosition(int Block, int Offset);

/// <summary>The result of an FT.AGGREGATE with a cursor: in a file without a name, and in memory where the disk has no room. One thread at a time.</summary>
/// <remarks>A row is <see cref="Packed"/>: its <see cref="Row.Bytes"/>, the number of fields, and their names and values.</remarks>
internal sealed class CursorResult(CursorDisk disk) : IDisposable
{
    // A value begins with one of these. A list adds its length.
    private const int NullMark = 0;
    private const int TextMark = 1;
    private const int ListMark = 2;

    // Each has whole rows. Without bytes it is in the file.
    private readonly List<(byte[]? Bytes, long FileAt, int Length)> _blocks = [];
    private SafeFileHandle? _file;
    private long _fileBytes;

    public long MemoryBytes { get; private set; }

    public bool HasRowAt(RowPosition position) => position.Block < _blocks.Count;

    /// <param name="budget">It pays for the blocks in memory.</param>
    public void Fill(IEnumerable<Row> rows, QueryBudget budget)
    {
        var block = new List<byte>();
        foreach (var row in rows)
        {
            budget.Fit(2 * row.Bytes);
            block.AddNumber(row.Bytes);
            block.AddNumber(row.Fields.Count);
            foreach (var (name, value) in row.Fields)
            {
                block.AddString(name.ToBytes());
                Pack(value, block);
            }

            if (block.Count < SearchLimits.CursorBlockBytes)
            {
                continue;
            }

            if (!TrySpill(block.AsSpan()))
            {
                budget.Remedy = "the disk has no room for the rows of its cursor";
                Keep(block, budget);
            }

            block.Clear();
        }

        if (block.Count > 0)
        {
            Keep(block, budget);
        }
    }

    /// <summary>Reads the next rows: at least one, and no more once they have so many bytes.</summary>
    public List<List<(string Name, Value Value)>> Read(ref RowPosition position, int count, long bytesMax)
    {
        var rows = new List<List<(string Name, Value Value)>>();
        var bytes = 0L;
        while (WantsMore() && HasRowAt(position))
        {
            var rest = new Packed(RestOfBlock(position));
            while (WantsMore() && rest.HasMore)
            {
                var length = rest.Rest.Length;
                var rowBytes = rest.Number();
                ReadQuota.Current?.Spend(rowBytes);
                ReadQuota.Report(ReadMemory.Query, bytes + rowBytes);
                rows.Add(UnpackFields(ref rest));

                // Row.Bytes leaves the names out.
                bytes += Math.Max(rowBytes, length - rest.Rest.Length);
            }

            position = rest.HasMore ? position with { Offset = _blocks[position.Block].Length - rest.Rest.Length } : new RowPosition(position.Block + 1, 0);
        }

        return rows;

        bool WantsMore() => rows.Count < count && bytes < bytesMax;
    }

    /// <summary>Any thread: the file's blocks are freed on the thread pool.</summary>
    public void Dispose()
    {
        if (_file is { } file)
        {
            disk.Count(-_fileBytes);
            _ = Task.Run(() => file.Dispose());
            _file = null;
        }
    }

    private static void Pack(Value value, List<byte> block)
    {
        if (value.List is { } list)
        {
            block.AddNumber(ListMark + list.Length);
            Array.ForEach(list, element => Pack(element, block));
        }
        else if (value.IsAbsent)
        {
            block.AddNumber(NullMark);
        }
        else
        {
            block.AddNumber(TextMark);
            block.AddString(value.AsReply);
        }
    }

    private static List<(string Name, Value Value)> UnpackFields(ref Packed rest)
    {
        var fields = new List<(string Name, Value Value)>();
        for (var left = rest.Number(); left > 0; left--)
        {
            fields.Add((rest.String().ToText(), Unpack(ref rest)));
        }

        return fields;
    }

    private static Value Unpack(ref Packed rest)
    {
        var mark = rest.Number();
        if (mark < ListMark)
        {
            return new Value(mark == NullMark ? null : rest.String().ToArray());
        }

        var list = new Value[mark - ListMark];
        for (var i = 0; i < list.Length; i++)
        {
            list[i] = Unpack(ref rest);
        }

        return new Value(List: list);
    }

    private void Keep(List<byte> block, QueryBudget budget)
    {
        budget.Hold(2L * block.Count);
        _blocks.Add(([.. block], 0, block.Count));
        MemoryBytes += block.Count;
    }

    private bool TrySpill(ReadOnlySpan<byte> block)
    {
        try
        {
            if (!disk.HasRoom)
            {
                return false;
            }

            _file ??= NamelessFile.Create(disk.Directory!);
            RandomAccess.Write(_file, block, _fileBytes);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }

        _blocks.Add((null, _fileBytes, block.Length));
        _fileBytes += block.Length;
        disk.Count(block.Length);
        return true;
    }

    private ReadOnlySpan<byte> RestOfBlock(RowPosition position)
    {
        var (bytes, fileAt, length) = _blocks[position.Block];
        if (bytes is not null)
        {
            return bytes.AsSpan(position.Offset);
        }

        ReadQuota.Report(ReadMemory.Scratch, length);
        var rest = LargeArrays.Make(length - position.Offset);
        try
        {
            if (RandomAccess.Read(_file!, rest, fileAt + position.Offset) != rest.Length)
            {
                throw new EndOfStreamException();
            }

            return rest;
        }
        catch (IOException e)
        {
            throw new SearchException($"ERR the file of the cursor cannot be read: {e.Message}");
        }
    }
}
