using System.Security.Cryptography;
using System.Text;
using KvNode.Search.Queries;
using KvNode.Search.Schemas;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class TokenizerTests
{
    /// <summary>Stored records have this table.</summary>
    [Fact]
    public void TheLowerCaseTableIsFrozen()
    {
        var all = Encoding.UTF8.GetBytes(string.Concat(Enumerable.Range(0, 0x20000).Where(Rune.IsValid).Select(char.ConvertFromUtf32)));
        Assert.Equal("83BE22F29F52B34E6727AEE593FD7F5C", Convert.ToHexString(SHA256.HashData(Tokenizer.Of(all, unescapes: false)), 0, 16));
    }

    [Theory]
    [InlineData("One, two-3_x.", "one|two|3_x")]
    [InlineData(@"a\-B\ c \\ d\", @"a-b c|\|d")]
    [InlineData("ÄΣЖ İẞ Ⓐ—日本", "äσж|İß|Ⓐ—日本")]
    [InlineData("a\0b\\\0\\\u0001\\\u0002", "a|b\0\u0001\u0002")]
    public void TextSplitsIntoWords(string text, string expected)
    {
        var words = new List<byte[]>();
        for (ReadOnlySpan<byte> rest = Encoding.UTF8.GetBytes(text); Tokenizer.TryTakeWord(ref rest, out var word);)
        {
            words.Add(Tokenizer.Of(word, unescapes: true));
            Assert.DoesNotContain((byte)0, words[^1]);
        }

        Assert.Equal(expected, string.Join('|', words.Select(static word => Encoding.UTF8.GetString(Tokenizer.Show(word)))));
    }

    /// <summary>The words have each ending and each exception of the stemmer's rules. A document's word below four letters is its own stem.</summary>
    [Fact]
    public void AWordFindsEachWordWithItsStem()
    {
        var roots = "d l t sk go us id ug on ear gent sing new hop hopp happ cr sa agr a poss sens rel gener commun analo condit nation proc inn café".Split(' ');
        var endings = (" s es e y ie ies ied ed eed ing ying ly li edly ingly tion tional ency ence ancy ance ably able ible bility ibility ble bly ently izer ize ization ational "
            + "ation ator ate alism ality ally al fulness ful ously ousness iveness ivity ive gy gist lessly alize icate icity ical ness ative er ement ion l").Split(' ');
        var words = roots.SelectMany(root => endings.SelectMany(first => ((string[])["", "s", "ed", "ing", "ly", "ness"]).Select(second => root + first + second)));
        var missed =
            from word in words.Distinct().Where(static word => word.Length > 1).Select(Encoding.UTF8.GetBytes)
            group word by Wire.Text(Language.English.StemOf(word)) into forms
            from word in forms
            let pattern = TermPattern.Forms(word, Language.English, Language.English)
            from form in forms
            where form.Length >= 4 && !(form.Append((byte)0).ToArray().StartsWith(pattern.Prefix) && pattern.Test?.Invoke(form) is null or 0)
            select $"{Wire.Text(word)} misses {Wire.Text(form)}";
        Assert.Empty(missed);
    }
}
