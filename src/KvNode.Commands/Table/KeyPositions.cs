using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table;

/// <summary>The positions of a command's keys among its arguments: for <c>foreach</c>.</summary>
internal struct KeyPositions
{
    /// <summary>The word before the keys of some commands.</summary>
    public const string Word = "STREAMS";

    private readonly KeySpec _named;
    private readonly KeySpec _counted;
    private bool _isCounted;

    public KeyPositions(CommandSpec spec, CommandArgs args)
    {
        var keys = spec.Keys;
        _named = keys with { Last = Math.Min(keys.Last < 0 ? args.Count + keys.Last : keys.Last, args.Count - 1) };
        if (spec.KeyRules.CountAt > 0 && spec.KeyRules.CountAt < args.Count && CommandNumbers.TryParse(args[spec.KeyRules.CountAt], out var count))
        {
            var last = Math.Clamp(spec.KeyRules.CountAt + (count * spec.KeyRules.CountStep), 0, args.Count - 1);
            _counted = new KeySpec(spec.KeyRules.CountAt + 1, (int)last, spec.KeyRules.CountStep);
        }
        else if (spec.KeyRules.StreamsWordFrom > 0)
        {
            _counted = FindAnnounced(args);
        }
    }

    /// <summary>The keys behind the word; as many ids follow them.</summary>
    private static KeySpec FindAnnounced(CommandArgs args)
    {
        for (var i = 1; i < args.Count; i++)
        {
            if (Ascii.EqualsIgnoreCase(args[i], Word))
            {
                return new KeySpec(i + 1, i + ((args.Count - i - 1) / 2), 1);
            }

            // A group and a consumer can have any name, this word too.
            i += Ascii.EqualsIgnoreCase(args[i], "GROUP"u8) ? 2 : 0;
        }

        return default;
    }

    /// <summary>Finds the key of a result: it stands behind the word STORE or STOREDIST.</summary>
    /// <param name="after">The one that was found before; 0: none.</param>
    /// <returns>0: there is none.</returns>
    public static int NextTarget(CommandSpec spec, CommandArgs args, int after = 0)
    {
        for (var i = Math.Max(spec.KeyRules.TargetWordFrom, after + 1); spec.KeyRules.TargetWordFrom > 0 && i < args.Count - 1; i++)
        {
            if (Ascii.EqualsIgnoreCase(args[i], "STORE"u8) || Ascii.EqualsIgnoreCase(args[i], "STOREDIST"u8))
            {
                return i + 1;
            }

            // SORT has a pattern behind these, which can be any word.
            i += Ascii.EqualsIgnoreCase(args[i], "BY"u8) || Ascii.EqualsIgnoreCase(args[i], "GET"u8) ? 1 : 0;
        }

        return 0;
    }

    public int Current { get; private set; }

    public readonly KeyPositions GetEnumerator() => this;

    public bool MoveNext()
    {
        if (!_isCounted)
        {
            Current = Current == 0 ? _named.First : Current + _named.Step;
            if (Current > 0 && Current <= _named.Last)
            {
                return true;
            }

            _isCounted = true;
            Current = _counted.First - _counted.Step;
        }

        Current += _counted.Step;
        return Current <= _counted.Last && _counted.First > 0;
    }
}
