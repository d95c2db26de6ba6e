using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>Decodes a compressed document only as far as a path reads it. It charges nothing.</summary>
/// <remarks>A singular path that begins with a name looks at no byte behind that member of the root, but for the comma.</remarks>
internal struct JsonPrefix
{
    private const int FirstBytes = 256;

    // The state of the search for the member's end.
    private int _at;
    private int _depth;
    private int _memberAt;
    private bool _isInString;

    /// <returns>The document, or a beginning in which the path has the same matches at the same price.</returns>
    public static ReadOnlySpan<byte> Read(StringValue document, JsonPath path)
    {
        if (document.IsWhole || path.IsRoot || !path.IsSingular || path.Segments[0].Selectors[0] is not PathSelector.Name name)
        {
            return document.Join();
        }

        // Further on, the search costs more than the rest of the decoding.
        var searchedMax = document.Length / 2;
        var search = new JsonPrefix { _memberAt = 1 };
        byte[] text = [];
        for (var length = FirstBytes; length <= searchedMax; length = Math.Max(ChunkedString.BlockBytes, 2 * length))
        {
            text = Extend(text, document, length);
            if (search.TryPass(text, name.Text))
            {
                return text;
            }
        }

        return Extend(text, document, document.Length);
    }

    private static byte[] Extend(byte[] text, StringValue document, int length)
    {
        ReadQuota.Report(ReadMemory.Scratch, length);
        var longer = LargeArrays.Make(length);
        text.CopyTo(longer, 0);
        document.CopyTo(text.Length, longer.AsSpan(text.Length));
        return longer;
    }

    /// <returns>True when the text has the root's member of this name, and the comma behind it.</returns>
    private bool TryPass(ReadOnlySpan<byte> text, ReadOnlySpan<byte> name)
    {
        while (_at < text.Length)
        {
            if (_isInString)
            {
                PassString(text);
                continue;
            }

            switch ((char)text[_at++])
            {
                case '"':
                    _isInString = true;
                    break;
                case '[' or '{':
                    _depth++;
                    break;
                case ']' or '}':
                    _depth--;
                    break;
                case ',' when _depth == 1:
                    if (text[_memberAt..].StartsWith(name))
                    {
                        return true;
                    }

                    _memberAt = _at;
                    break;
                default:
                    break;
            }
        }

        return false;
    }

    /// <summary>Goes behind the closing quote or the next escape, or to the end of the text.</summary>
    private void PassString(ReadOnlySpan<byte> text)
    {
        var distance = text[_at..].IndexOfAny((byte)'"', (byte)'\\');
        if (distance < 0)
        {
            _at = text.Length;
            return;
        }

        _isInString = text[_at + distance] == '\\';
        _at += distance + (_isInString ? 2 : 1);
    }
}
