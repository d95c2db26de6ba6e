using KvNode.Commands.Settings;
using KvNode.Commands.Types.Hashes;
using KvNode.Search.Schemas;
using KvNode.Storage;

namespace KvNode.Search.Records.Vectors;

/// <summary>Gives vectors their codes, in the leader's logged steps from cluster level 4 on. All that it decides is PERSISTED. Apply thread.</summary>
/// <remarks>New and changed vectors go into new blocks. When too many codes are stale, or too many blocks short, a pass replaces all blocks.
/// So the work for one write is constant on average, whichever documents change.</remarks>
internal ref struct VectorCoder
{
    /// <summary>After so long without a block, an eighth of one is enough. A fast load thus gets only full blocks.</summary>
    public const int ShortBlockDelayMs = 1000;

    private const int DocumentsMin = 128;
    private const int ShortBlockDivisor = 8;
    private const int SpareBlocks = 8;
    private const int DeletionsMax = 1024;

    // The work of a record, beside one unit for each coordinate.
    private const int RecordWork = 256;

    private readonly Field _field;
    private readonly CodeForm _form;
    private readonly long _clockMs;
    private readonly List<byte> _name = [];
    private Collection _items;
    private CodeState _state;
    private long _work;

    private VectorCoder(WriteView view, byte[] key, Field field, CodeState state)
    {
        _items = new Collection(view, key, HashType.Tag);
        _field = field;
        _form = new CodeForm(field.Vector!);
        _clockMs = view.ClockMs;
        _state = state;
    }

    /// <summary>The time from which <see cref="Step"/> has work. Any thread.</summary>
    public static long NextStepMs(KeyspaceView view, Schema schema)
    {
        var items = new IndexItems(view, schema.Name);
        var nextMs = long.MaxValue;
        if (items.State is { IsDropping: false } index)
        {
            foreach (var field in VectorFieldsOf(schema))
            {
                nextMs = Math.Min(nextMs, NextStepMs(index, StateOf(items, field), new CodeForm(field.Vector!)));
            }
        }

        return nextMs;
    }

    public static void Step(WriteView view, Schema schema)
    {
        using var exempt = view.Meter.Exempt();
        using var system = new SystemDatabase(view);
        var items = new IndexItems(view, schema.Name);
        if (items.State is not { IsDropping: false } index)
        {
            return;
        }

        // The field that has waited longest comes first.
        var work = 0L;
        foreach (var field in VectorFieldsOf(schema).OrderBy(field => StateOf(items, field).CodedAtMs))
        {
            var coder = new VectorCoder(view, IndexCatalog.KeyOf(IndexCatalog.ItemsLetter, schema.Name), field, StateOf(items, field));
            work += coder.Run(index, SearchLimits.StepWorkMax - work);
        }
    }

    private static Field[] VectorFieldsOf(Schema schema) => Array.FindAll(schema.Fields, static field => field.Vector is not null);

    private static CodeState StateOf(IndexItems items, Field field) => CodeState.Read(items.Get(Items.Of(Items.CodeState, field)));

    private static long NextStepMs(IndexState index, in CodeState state, CodeForm form)
    {
        if (!state.Exists)
        {
            return index.Documents >= DocumentsMin ? 0 : long.MaxValue;
        }

        if (state.HasPass || IsWasteful(state, form) || index.Documents == 0)
        {
            return 0;
        }

        return NextBlockMs(Math.Max(state.TailVectors, state.MarkedVectors), state, form);
    }

    private static long NextBlockMs(long waiting, in CodeState state, CodeForm form)
    {
        if (waiting >= form.BlockCodes)
        {
            return 0;
        }

        return waiting >= form.BlockCodes / ShortBlockDivisor ? state.CodedAtMs + ShortBlockDelayMs : long.MaxValue;
    }

    /// <summary>A third of the codes are stale, or the blocks are half empty.</summary>
    private static bool IsWasteful(in CodeState state, CodeForm form) =>
        2 * state.Codes > 3 * state.Vectors || state.Blocks > (2 * state.Vectors / form.BlockCodes) + SpareBlocks;

    /// <returns>The work that it has done.</returns>
    private long Run(IndexState index, long workMax)
    {
        while (_work < workMax && NextStepMs(index, _state, _form) <= _clockMs)
        {
            _work += RecordWork;
            Advance(index);
            if (_state.Exists)
            {
                _ = _items.Put(Collection.Member, Items.Of(Items.CodeState, _field), _state.Record);
            }
            else
            {
                _items.DeleteKnown(Collection.Member, Items.Of(Items.CodeState, _field));
            }
        }

        _items.Save();
        return _work;
    }

    /// <summary>Each kind of work gets a turn, so that writes cannot hold up a pass.</summary>
    private void Advance(IndexState index)
    {
        if (!_state.Exists)
        {
            _state.CodedNumber = index.LastNumber;
            BeginPass();
        }
        else if (_state.HasPass)
        {
            ContinuePass();
        }
        else if (IsWasteful(_state, _form))
        {
            BeginPass();
        }
        else if (index.Documents == 0)
        {
            _state = default;
        }

        if (NextBlockMs(_state.TailVectors, _state, _form) <= _clockMs)
        {
            CodeTail();
        }

        if (NextBlockMs(_state.MarkedVectors, _state, _form) <= _clockMs)
        {
            CodeMarked();
        }
    }

    private void BeginPass()
    {
        _state.Generation++;
        _state.PassedNumber = 0;
        _state.PassEnd = _state.CodedNumber;
        _state.Blocks = 0;
        _state.Codes = 0;
    }

    private void ContinuePass()
    {
        if (_state.PassedNumber < _state.PassEnd)
        {
            using var builder = new BlockBuilder(_form);
            Fill(builder, _state.PassedNumber + 1, _state.PassEnd);
            Store(builder);
            _state.PassedNumber = builder.IsFull ? builder.LastNumber : _state.PassEnd;
            if (_state.Generation == 1)
            {
                _state.Vectors += builder.Count;
            }
        }

        if (_state.IsReady && TryDeleteReplaced() && _state.PassedNumber == _state.PassEnd)
        {
            _state.PassEnd = 0;
        }
    }

    private void CodeTail()
    {
        using var builder = new BlockBuilder(_form);
        Fill(builder, _state.CodedNumber + 1, long.MaxValue);
        Store(builder);
        _state.CodedNumber = builder.LastNumber;
        _state.TailVectors -= builder.Count;
        _state.Vectors += builder.Count;
    }

    private void CodeMarked()
    {
        var start = Items.Of(Items.Mark, _field);
        var vectors = Items.Of(Items.Vector, _field);
        using var builder = new BlockBuilder(_form);
        foreach (var mark in Delete(start, Items.EndOf(start), _form.BlockCodes))
        {
            var number = Items.NumberOf(mark);
            Invariant.Check(_items.TryGet(Collection.Member, _name.Numbered(vectors, number), out var vector), "a mark goes with its vector");
            builder.Add(number, vector);
        }

        Store(builder);
        _state.MarkedVectors -= builder.Count;
    }

    private readonly void Fill(BlockBuilder builder, long first, long last)
    {
        var start = Items.Of(Items.Vector, _field);
        using var vectors = Scan(_name.Numbered(start, first), Items.EndOf(start));
        while (!builder.IsFull && vectors.MoveNext() && Items.NumberOf(vectors.Name) <= last)
        {
            builder.Add(Items.NumberOf(vectors.Name), vectors.Value);
        }
    }

    private void Store(BlockBuilder builder)
    {
        if (builder.Count == 0)
        {
            return;
        }

        builder.Build();
        var name = CodeBlock.NameOf(Items.ByteBlock, _field, _state.Generation, builder.LastNumber, _state.Blocks);
        _items.Put(Collection.Member, name, builder.Bytes, isNew: true);
        if (_form.HasSigns)
        {
            name[0] = Items.SignBlock;
            _items.Put(Collection.Member, name, builder.Signs, isNew: true);
        }

        _state.Blocks++;
        _state.Codes += builder.Count;
        _state.CodedAtMs = _clockMs;
        _work += builder.Count * (_form.Width + RecordWork);
    }

    /// <summary>Deletes older blocks whose vectors the pass has coded.</summary>
    /// <returns>False: some may be left.</returns>
    private bool TryDeleteReplaced()
    {
        if (_state.Generation == 1)
        {
            var signs = Items.Of(Items.Signs, _field);
            return Delete(signs, Items.EndOf(signs), DeletionsMax).Count < DeletionsMax;
        }

        var end = CodeBlock.NameOf(Items.ByteBlock, _field, _state.Generation - 1, _state.PassedNumber + 1);
        var names = Delete(Items.Of(Items.ByteBlock, _field), end, DeletionsMax);
        if (_form.HasSigns)
        {
            foreach (var name in names)
            {
                name[0] = Items.SignBlock;
                _items.DeleteKnown(Collection.Member, name);
            }
        }

        return names.Count < DeletionsMax;
    }

    /// <summary>Deletes the first records of a range, and returns their names.</summary>
    private List<byte[]> Delete(byte[] start, byte[] end, int most)
    {
        var names = new List<byte[]>();
        using (var records = Scan(start, end))
        {
            while (names.Count < most && records.MoveNext())
            {
                names.Add(records.Name.ToArray());
            }
        }

        foreach (var name in names)
        {
            _items.DeleteKnown(Collection.Member, name);
        }

        _work += names.Count * RecordWork;
        return names;
    }

    private readonly ItemCursor Scan(ReadOnlySpan<byte> start, byte[] end) => _items.Scan(Collection.Member, new KeyRange { Start = start, End = end, HasEnd = true });
}
