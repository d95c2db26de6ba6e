using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>Collects the entries of one node of a stream in Redis's format, and then the next node's. <see cref="RdbStreamWriter"/> shows the form.</summary>
/// <remarks>Redis keeps a node in memory as it finds it in a file. Entries that repeat their fields and have numbers as texts would take three times
/// the memory there, so a Redis that loads them could exceed its <c>maxmemory</c>.</remarks>
/// <param name="isPacked">Entries share the fields of the first one, and numbers are short. False: the payload of DUMP, whose bytes a script in the log can see.</param>
internal sealed class RdbStreamNode(int bytesMax, bool isPacked) : IDisposable
{
    // As a Redis cuts them by default.
    private const int EntriesMax = 100;
    private const int BytesMax = 4096;

    private const int SameFieldsFlag = 2;

    private readonly RespWriter _entries = new() { BytesMax = bytesMax };
    private readonly List<byte[]> _sharedFields = [];
    private int _count;
    private int _elements;

    /// <summary>Each entry is relative to this one.</summary>
    public StreamId First { get; private set; }

    public bool IsFull => _count == EntriesMax || _entries.Length >= BytesMax;

    public void Add(StreamId id, ReadOnlySpan<byte> entry)
    {
        if (_count++ == 0)
        {
            First = id;
            ShareFields(entry);
        }

        var fields = new StreamFields(entry);
        var isSame = HasSharedFields(entry);
        Write(isSame ? SameFieldsFlag : 0);
        Write(unchecked((long)(id.Ms - First.Ms)));
        Write(unchecked((long)(id.Number - First.Number)));
        if (!isSame)
        {
            Write(fields.Words / 2);
        }

        for (var i = 0; i < fields.Words; i++)
        {
            var word = fields.Next();
            if (!isSame || i % 2 == 1)
            {
                Write(word);
            }
        }

        var elements = isSame ? (fields.Words / 2) + 3 : fields.Words + 4;
        Write(elements);
        _elements += elements + 1;
    }

    /// <summary>Writes the list pack, and begins the next node.</summary>
    public void Close(RespWriter to)
    {
        using var head = new RespWriter();
        ListPackWriter.Write(head, _count);
        ListPackWriter.Write(head, 0);
        ListPackWriter.Write(head, _sharedFields.Count);
        foreach (var field in _sharedFields)
        {
            ListPackWriter.WriteShortest(head, field);
        }

        ListPackWriter.Write(head, 0);
        ListPackWriter.Close(to, head.Written, _entries.Written, _elements + _sharedFields.Count + 4);
        _entries.Reset();
        _sharedFields.Clear();
        (_count, _elements) = (0, 0);
    }

    public void Dispose() => _entries.Dispose();

    /// <summary>A long entry fills its node alone, so nothing could share its fields.</summary>
    private void ShareFields(ReadOnlySpan<byte> entry)
    {
        for (var fields = new StreamFields(entry); isPacked && entry.Length < BytesMax && 2 * _sharedFields.Count < fields.Words; _ = fields.Next())
        {
            _sharedFields.Add(fields.Next().ToArray());
        }
    }

    private bool HasSharedFields(ReadOnlySpan<byte> entry)
    {
        var fields = new StreamFields(entry);
        if (_sharedFields.Count == 0 || fields.Words != 2 * _sharedFields.Count)
        {
            return false;
        }

        foreach (var shared in _sharedFields)
        {
            if (!fields.Next().SequenceEqual(shared))
            {
                return false;
            }

            _ = fields.Next();
        }

        return true;
    }

    private void Write(long number)
    {
        if (isPacked)
        {
            ListPackWriter.WriteShortest(_entries, number);
        }
        else
        {
            ListPackWriter.Write(_entries, number);
        }
    }

    private void Write(ReadOnlySpan<byte> word)
    {
        if (isPacked)
        {
            ListPackWriter.WriteShortest(_entries, word);
        }
        else
        {
            ListPackWriter.Write(_entries, word);
        }
    }
}
