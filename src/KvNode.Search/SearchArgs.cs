using System.Text;
using KvNode.Commands;
using KvNode.Protocol.Resp;

namespace KvNode.Search;

/// <summary>Reads the arguments of a search command from left to right. Each member throws <see cref="SearchException"/> for a wrong one.</summary>
/// <param name="level">The cluster level whose options are known.</param>
internal sealed class SearchArgs(byte[][] words, int at, int level = ClusterLevel.OfThisProgram)
{
    private int _at = at;

    // The option whose values are being read.
    private string _option = words[0].ToText();

    public bool HasMore => _at < words.Length;

    /// <summary>The next word is an integer that is not negative.</summary>
    public bool IsAtCount => HasMore && CommandNumbers.TryParse(words[_at], out var count) && count >= 0;

    /// <summary>Takes the next word, in upper case.</summary>
    public string Option() => _option = Next() is var word && Ascii.IsValid(word) ? word.ToUpperInvariant() : word;

    /// <summary>Takes the next word if it is this one.</summary>
    public bool Take(string option)
    {
        var isThere = HasMore && Ascii.EqualsIgnoreCase(words[_at], option);
        (_at, _option) = isThere ? (_at + 1, option) : (_at, _option);
        return isThere;
    }

    /// <summary>Takes ASC or DESC, if one comes next.</summary>
    public bool TakeDescending() => !Take("ASC") && Take("DESC");

    public byte[] Bytes() => HasMore ? words[_at++] : throw Bad("Expected an argument, but none provided");

    public string Next() => Bytes().ToText();

    public long Integer(long least, long most) => CommandNumbers.TryParse(Bytes(), out var number) && number >= least && number <= most
        ? number : throw Bad($"Expected an integer from {least} to {most}");

    public double Number() => RespDouble.TryParse(Bytes(), out var number) && number >= 0 && double.IsFinite(number)
        ? number : throw Bad("Expected a number that is not negative");

    /// <summary>Takes a count, and so many words.</summary>
    public SearchArgs Counted()
    {
        if (!CommandNumbers.TryParse(Bytes(), out var number) || number < 0 || number > words.Length - _at)
        {
            throw Bad("Expected a count, and then so many arguments");
        }

        var count = (int)number;
        _at += count;
        return new SearchArgs(words[(_at - count - 1).._at], 1, level) { _option = _option };
    }

    /// <summary>Takes all further words.</summary>
    public byte[][] Rest()
    {
        (var rest, _at) = (words[_at..], words.Length);
        return rest;
    }

    /// <summary>Refuses an option of a definition in an entry below cluster level 4.</summary>
    public void RequireSearchOptions(string option)
    {
        if (level < Since.SearchOptions)
        {
            throw SearchException.Lacks($"{option} below cluster level {Since.SearchOptions}");
        }
    }

    public SearchException Bad(string reason) => new($"Bad arguments for {SearchException.Show(_option)}: {reason}");

    /// <summary>The error for the last <see cref="Option"/>.</summary>
    /// <param name="lacking">The options that Redis has in this place.</param>
    public SearchException Unknown(params ReadOnlySpan<string> lacking) =>
        lacking.Contains(_option) ? SearchException.Lacks(_option) : new($"Unknown argument `{SearchException.Show(words[_at - 1].ToText())}`");
}
