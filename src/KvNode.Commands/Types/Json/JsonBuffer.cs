using System.Runtime.CompilerServices;
using KvNode.Storage;

namespace KvNode.Commands.Types.Json;

/// <summary>A text in the making. The meter pays for its memory.</summary>
internal sealed class JsonBuffer(WorkMeter meter, int expectedBytes = 0, int bytesMax = CommandLimits.JsonBytesMax)
{
    public static readonly string TooLong = $"ERR the JSON document would be longer than {CommandLimits.JsonBytesMax} bytes";

    private byte[] _bytes = [];

    /// <summary>A caller may lower it.</summary>
    public int Length { get; set; }

    /// <summary>Some bytes did not fit, so the text is void.</summary>
    public bool IsFull { get; private set; }

    public ReadOnlySpan<byte> Written => _bytes.AsSpan(0, Length);

    public ReadOnlyMemory<byte> Memory => _bytes.AsMemory(0, Length);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Add(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length <= _bytes.Length - Length || TryGrow((long)Length + bytes.Length))
        {
            bytes.CopyTo(_bytes.AsSpan(Length));
            Length += bytes.Length;
        }
    }

    /// <summary>Adds a comma, unless an array or an object has just begun.</summary>
    public void Separate() => Add(Written is [] or [.., (byte)'[' or (byte)'{'] ? default : ","u8);

    /// <summary>Adds characters of a string, as the stored text has them. PERSISTED.</summary>
    public void AddEscaped(ReadOnlySpan<byte> characters)
    {
        foreach (var character in characters)
        {
            if (JsonText.Escaped.IndexOf(character) is >= 0 and var at)
            {
                Add([(byte)'\\', JsonText.EscapeLetters[at]]);
            }
            else if (character < ' ')
            {
                Add("\\u00"u8);
                Add([(byte)('0' + (character >> 4)), "0123456789abcdef"u8[character & 15]]);
            }
            else
            {
                Add([character]);
            }
        }
    }

    private bool TryGrow(long length)
    {
        IsFull |= length > bytesMax;
        if (IsFull)
        {
            return false;
        }

        var capacity = (int)Math.Min(bytesMax, Math.Max(length, Math.Max(expectedBytes, 2L * _bytes.Length)));
        meter.Hold(capacity);
        var larger = LargeArrays.Make(capacity);
        Written.CopyTo(larger);
        meter.Release(_bytes.Length);
        _bytes = larger;
        return true;
    }
}
