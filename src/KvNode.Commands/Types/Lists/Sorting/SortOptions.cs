using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Lists.Sorting;

/// <summary>The options of SORT. Patterns and the target are positions among the arguments.</summary>
internal struct SortOptions()
{
    /// <summary>0: elements are compared themselves.</summary>
    public int ByAt { get; private set; }

    /// <summary>BY a pattern without <c>*</c>: the elements stay as they are.</summary>
    public bool KeepsOrder { get; private set; }

    public List<int> Gets { get; } = [];

    /// <summary>0: the elements are returned.</summary>
    public int StoreAt { get; private set; }

    public long Offset { get; private set; }

    /// <summary>Negative: all.</summary>
    public long Count { get; private set; } = -1;

    public bool IsDescending { get; private set; }

    /// <summary>Bytes are compared, not numbers.</summary>
    public bool IsAlpha { get; private set; }

    /// <summary>False after the error.</summary>
    public static bool TryRead(CommandArgs args, RespWriter reply, bool mayStore, out SortOptions options)
    {
        options = new SortOptions();
        for (var i = 2; i < args.Count; i++)
        {
            var more = args.Count - i - 1;
            if (Is(args[i], "ASC"u8) || Is(args[i], "DESC"u8))
            {
                options.IsDescending = args[i].Length == 4;
            }
            else if (Is(args[i], "ALPHA"u8))
            {
                options.IsAlpha = true;
            }
            else if (Is(args[i], "LIMIT"u8) && more >= 2)
            {
                if (!options.TryReadLimit(args[++i], args[++i], reply))
                {
                    return false;
                }
            }
            else if (more == 0 || !options.TryReadName(args, i++, mayStore))
            {
                return reply.Refuse(RespError.Syntax);
            }
        }

        return true;
    }

    /// <summary>The elements that LIMIT leaves of so many.</summary>
    public readonly (int First, int Count) Within(int length)
    {
        var first = (int)Math.Clamp(Offset, 0, length);
        return (first, Count < 0 ? length - first : (int)Math.Min(Count, length - first));
    }

    private static bool Is(ReadOnlySpan<byte> word, ReadOnlySpan<byte> option) => Ascii.EqualsIgnoreCase(word, option);

    private bool TryReadLimit(ReadOnlySpan<byte> offset, ReadOnlySpan<byte> count, RespWriter reply)
    {
        if (CommandNumbers.TryParse(offset, out var first) && CommandNumbers.TryParse(count, out var most))
        {
            (Offset, Count) = (first, most);
            return true;
        }

        return reply.Refuse(RespError.NotInteger);
    }

    private bool TryReadName(CommandArgs args, int at, bool mayStore)
    {
        if (Is(args[at], "GET"u8))
        {
            Gets.Add(at + 1);
        }
        else if (Is(args[at], "BY"u8))
        {
            ByAt = at + 1;
            KeepsOrder |= !args[at + 1].Contains((byte)'*');
        }
        else if (mayStore && Is(args[at], "STORE"u8))
        {
            StoreAt = at + 1;
        }
        else
        {
            return false;
        }

        return true;
    }
}
