using System.Security.Cryptography;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Search.Schemas;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Indexes store these stems and terms. If a digest differs with another Lucene.Net or .NET, the program must keep the old results.</summary>
public sealed class StemmerTests
{
    private const string Latin = "aabcdeefghiijklmnnooprrssttuvyz";

    /// <summary>Each word has up to eight parts, which are letters and the ends of samples.</summary>
    [Theory]
    [InlineData("english", Latin, "nationalization hopefulness dying agreed abilities", "A3D658F0F959BDAD")]
    [InlineData("arabic", "اأإآلوبكفهةنتيى", "والكتابات مدرستها معلمون", "CD3AF5F78F92F1C0")]
    [InlineData("armenian", "աեիոըւնրցվդկյթմ", "ությունների գրեցինք քաղաքներով", "A103A736C56327B5")]
    [InlineData("basque", Latin, "etxeetako zaldiarekin egitea edertasuna", "E96AD75BA454D05A")]
    [InlineData("catalan", Latin + "àéèíóç·", "nacionalitats cantaríem ràpidament", "DD9CF0D7C5BA6CAE")]
    [InlineData("danish", Latin + "æøå", "muligheden husenes løbende venligst", "BC9E91996B9D599E")]
    [InlineData("dutch", Latin + "ëé", "mogelijkheden lopende regering bruikbaar", "441BA8019DCF7265")]
    [InlineData("finnish", Latin + "äö", "huoneeseen vapaiden taloissammekin kauniisiin", "931E39D444BF06E3")]
    [InlineData("french", Latin + "éèâîç", "heureusement finissaient nationalités journaux", "6B6780F34DDD5DB1")]
    [InlineData("german", Latin + "äöü", "möglichkeiten zeitungen typischem kleinsten", "B1DD7AB8E8FA3F95")]
    [InlineData("greek", "αεηιουωσνμτ", "κυματων γραφουμε ερχομαστε", "878FA568D4068027")]
    [InlineData("hindi", "कतनयरएािीुेों़्", "लडकियों खाएंगे", "953B79D6F635C8F8")]
    [InlineData("hungarian", Latin + "áéöőüű", "házaitokban kertből emberként", "82BF1D2DEAA3BA75")]
    [InlineData("indonesian", Latin, "membacakan perbukuannya diambillah", "B4D39502224E2227")]
    [InlineData("irish", Latin + "áéíóú", "bhfuil eolaíochta gcathair molfaidh", "9946AB4600F92DA2")]
    [InlineData("italian", Latin + "àèìò", "velocemente parlerebbero mandarglielo nazioni", "588D2E4D2369DF45")]
    [InlineData("norwegian", Latin + "æøå", "mulighetene husenes løpende vennlig", "AEDC849B24E807B0")]
    [InlineData("portuguese", Latin + "ãõáêç", "informações falaríamos rapidamente", "5901D975F06242D8")]
    [InlineData("romanian", Latin + "ăâîşţ", "naţionalităţilor lucrează vorbeşte", "420DB77CE2428EAA")]
    [InlineData("russian", "аеиоуыяюйьвлмнстшх", "красивейшими прочитавшись возможность", "21BBA7C25E62536A")]
    [InlineData("spanish", Latin + "áéíóñ", "informaciones hablaríamos diciéndoselo", "DF921DB133DFE873")]
    [InlineData("swedish", Latin + "åäö", "möjligheterna bilarnas löpande", "A81CFA11253CB13C")]
    [InlineData("turkish", Latin + "ıöüçşğ", "evlerindekiler kitaplarımızdan gelmişsiniz", "6FC6AF1DC355D6ED")]
    public void TheStemsAreFrozen(string name, string letters, string samples, string digest)
    {
        var language = Named(name);
        var roots = samples.Split(' ');
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var state = 1UL;
        for (var i = 0; i < 10_000; i++)
        {
            var word = new StringBuilder();
            for (var parts = 1 + Next(8); parts > 0; parts--)
            {
                var root = roots[Next(roots.Length)];
                _ = word.Append(Next(3) == 0 ? root[Next(root.Length)..] : letters.Substring(Next(letters.Length), 1));
            }

            hash.AppendData([.. language.StemOf(Encoding.UTF8.GetBytes(word.ToString())), 0]);
        }

        Assert.Equal(digest, Convert.ToHexString(hash.GetHashAndReset(), 0, 8));

        // The runtime does not promise the sequence of its own generator.
        int Next(int end)
        {
            state = unchecked((state * 6364136223846793005) + 1442695040888963407);
            return (int)(state >> 33) % end;
        }
    }

    [Theory]
    [InlineData("german", "64F9616D3C05A017")]
    [InlineData("turkish", "44D9A2BB8A727926")]
    [InlineData("catalan", "4DAC9D403A8C421C")]
    public void TheTermsOfAllCharactersAreFrozen(string name, string digest)
    {
        var all = Enumerable.Range(0, 0x40010).Concat(Enumerable.Range(0xE0000, 0x200)).Where(Rune.IsValid).Select(static point => $"a{new Rune(point)}b");
        var marks = Enumerable.Range(0x300, 0x30).Concat([0x1161, 0x11A8, 0x3099, 0x309A]);
        var letters = Enumerable.Range(0x40, 0x440).Concat(Enumerable.Range(0x1EA0, 0x60)).Concat(Enumerable.Range(0x3040, 0xC0)).Concat([0x1100, 0xAC00]);
        var marked = letters.SelectMany(letter => marks.Select(mark => $"{(char)letter}{(char)mark}"));
        var terms = new List<byte>();
        var reader = new WordReader(Encoding.UTF8.GetBytes(string.Join(' ', all.Concat(marked))), Named(name));
        while (reader.TryRead(terms))
        {
            terms.Add(0);
        }

        Assert.Equal(digest, Convert.ToHexString(SHA256.HashData(terms.ToArray()), 0, 8));
    }

    [Fact]
    public void AnyBytesGiveTermsAndStemsThatARecordCanHold() => Seeds.Run(nameof(AnyBytesGiveTermsAndStemsThatARecordCanHold), static random =>
    {
        byte[][] pieces = [[0], [0xFF], [0xE6, 0xB3], .. @"\ \' ' s e i y I ki ler en ß ς ال ी 𐐀 法 ｶ ﾞ".Split(' ').Concat(["\u0308", "\u00AD"]).Select(Encoding.UTF8.GetBytes)];
        for (var i = 0; i < 20_000; i++)
        {
            var language = Language.All[i % Language.All.Length];
            var alphabet = random.GetItems(pieces, 3);
            byte[] text = [.. random.GetItems(alphabet, random.Next(1 << random.Next(8))).SelectMany(static piece => piece)];
            var reader = new WordReader(text, language);
            for (var term = new List<byte>(); reader.TryRead(term); term.Clear())
            {
                var stem = language.StemOf([.. term]);
                if (stem.Length == 0 || stem.AsSpan().Contains((byte)0) || term.Contains(0))
                {
                    Assert.Fail($"{language.Name}: {Convert.ToHexString(text)}");
                }
            }
        }
    });

    [Fact]
    public void AStemmerThatLeavesItsBufferLeavesTheWord() => Assert.Equal("word"u8.ToArray(), Stemmers.Run(static (letters, _) => letters.AsSpan(letters.Length + 1), "word"u8));

    [Theory]
    [InlineData("english", 64)]
    [InlineData("french", 96)]
    public void AVeryLongWordIsItsOwnStem(string name, int bytesMax)
    {
        Assert.Equal(bytesMax - 1, Named(name).StemOf(Wire.Bytes("chats".PadLeft(bytesMax, 'b'))).Length);
        Assert.Equal(bytesMax + 1, Named(name).StemOf(Wire.Bytes("chats".PadLeft(bytesMax + 1, 'b'))).Length);
    }

    [Fact]
    public void TheSettingAndTheSamplesHaveAllLanguages()
    {
        Assert.Equal(Language.All.Select(static language => language.Name), ClusterSettings.SearchLanguages, StringComparer.Ordinal);
        Assert.Equal(LanguageSamples.All.Select(static sample => sample.Language), ClusterSettings.SearchLanguages, StringComparer.Ordinal);
    }

    private static Language Named(string name) => Language.All.Single(language => language.Name == name);
}
