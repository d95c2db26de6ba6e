using System.Text;

namespace KvNode.Commands.Types.Json;

/// <summary>The options of JSON.GET that lay a text out for people.</summary>
internal ref struct JsonFormat
{
    private ReadOnlySpan<byte> _indent;
    private ReadOnlySpan<byte> _newline;
    private ReadOnlySpan<byte> _space;

    public readonly bool IsCompact => _indent.IsEmpty && _newline.IsEmpty && _space.IsEmpty;

    /// <returns>False: the word is no such option.</returns>
    public bool TrySet(ReadOnlySpan<byte> word, ReadOnlySpan<byte> value)
    {
        var (isIndent, isNewline, isSpace) = (Ascii.EqualsIgnoreCase(word, "INDENT"u8), Ascii.EqualsIgnoreCase(word, "NEWLINE"u8), Ascii.EqualsIgnoreCase(word, "SPACE"u8));
        _indent = isIndent ? value : _indent;
        _newline = isNewline ? value : _newline;
        _space = isSpace ? value : _space;
        return isIndent || isNewline || isSpace;
    }

    /// <returns>The target.</returns>
    public readonly JsonBuffer Apply(JsonText text, JsonBuffer target)
    {
        Add(text, target, depth: 0);
        return target;
    }

    private readonly void Add(JsonText text, JsonBuffer target, int depth)
    {
        if (text.Kind is not (JsonKind.Array or JsonKind.Object) || text.Bytes.Length == 2)
        {
            target.Add(text.Bytes);
            return;
        }

        foreach (var child in text.ChildrenAt(0))
        {
            // The opening bracket or a comma stands before each child.
            target.Add(text.Bytes.Slice(child.NameAt - 1, 1));
            BeginLine(text, target, depth + 1);
            target.Add(text.Bytes[child.NameAt..child.Start]);
            target.Add(child.NameAt < child.Start ? _space : default);
            Add(text.At(child), target, depth + 1);
        }

        BeginLine(text, target, depth);
        target.Add(text.Bytes[^1..]);
    }

    private readonly void BeginLine(JsonText text, JsonBuffer target, int depth)
    {
        text.Meter.Compute(depth);
        target.Add(_newline);
        for (var level = 0; level < depth; level++)
        {
            target.Add(_indent);
        }
    }
}
