using KvNode.Protocol.Resp;
using KvNode.Scripts;

namespace KvNode.Commands.Scripting;

/// <summary>Copies of a command's keys and arguments, for KEYS and ARGV. The next run uses the short arrays again. One thread at a time.</summary>
internal sealed class ScriptWords
{
    private readonly byte[][] _words = [.. Enumerable.Repeat<byte[]>([], CommandLimits.ScriptWordsKept)];
    private int _count;

    /// <summary>The arguments from a position on. They are valid until <see cref="End"/>.</summary>
    public ReadOnlySpan<byte[]> Copy(CommandArgs args, int first)
    {
        var count = args.Count - first;
        if (count > _words.Length)
        {
            return args.CopyFrom(first);
        }

        for (var i = 0; i < count; i++)
        {
            var word = args[first + i];
            if (word.Length == _words[i].Length)
            {
                word.CopyTo(_words[i]);
            }
            else
            {
                _words[i] = word.ToArray();
            }
        }

        _count = count;
        return _words.AsSpan(0, count);
    }

    /// <summary>Drops the long arrays: the script may keep them.</summary>
    public void End()
    {
        for (var i = 0; i < _count; i++)
        {
            if (_words[i].Length > Script.BorrowedBytesMax)
            {
                _words[i] = [];
            }
        }

        _count = 0;
    }
}
