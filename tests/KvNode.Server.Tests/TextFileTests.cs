using System.Text;
using KvNode.Commands;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Text files in the forms in which editors and shells save them.</summary>
public sealed class TextFileTests
{
    [Theory]
    [InlineData("utf-8", "")]
    [InlineData("utf-8", "\uFEFF")]
    [InlineData("utf-8", "\uFEFF\uFEFF")]
    [InlineData("utf-16", "\uFEFF")]
    [InlineData("utf-16BE", "\uFEFF")]
    public void EachEncodingAndLineEndGivesTheSameLines(string encoding, string mark)
    {
        var file = TextFile.Parse("f", Encoding.GetEncoding(encoding).GetBytes(mark + "a ä\r\n\n c\r\uFEFFd\nlast"));
        Assert.Equal(["f:1 a ä", "f:2 ", "f:3  c", "f:4 d", "f:5 last"], file.Lines.Select(static line => $"{line.Source} {line.Text}"));
        Assert.Equal((byte)'a', file.RequireUtf8().Span[0]);
    }

    [Fact]
    public void BytesThatAreNotUtf8StayAndAreNoText()
    {
        var file = TextFile.Parse("f", Encoding.Latin1.GetBytes("a\n # ä\nä\n"));
        Assert.True(file.Lines[1].IsBlankOrComment);
        Assert.Equal([0xE4], file.Lines[2].Bytes.ToArray());
        Assert.StartsWith("f:3: the line is not UTF-8", Assert.Throws<TextFileException>(() => file.Lines[2].Text).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("abc\n\0\0\0\0", "f:2: the line has a NUL byte")]
    [InlineData("\xFF\xFE#\0\n\0#\0x", "f: the file begins as UTF-16, but is not UTF-16 near byte 8")]
    [InlineData("\xFF\xFE#\0\0\xDC#\0", "f: the file begins as UTF-16, but is not UTF-16 near byte 4")]
    public void DamagedTextIsRefusedWithItsPlace(string bytes, string message) => Assert.StartsWith(
        message, Assert.Throws<TextFileException>(() => TextFile.Parse("f", Encoding.Latin1.GetBytes(bytes))).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("utf-16", "")]
    [InlineData("utf-16BE", "")]
    [InlineData("utf-32", "\uFEFF")]
    [InlineData("utf-32BE", "\uFEFF")]
    public void OtherWideEncodingsAreRefusedByName(string encoding, string mark) => Assert.Equal(
        "f:1: the line has a NUL byte, as in a binary file, in UTF-32, or in UTF-16 without a byte order mark; save the file as UTF-8",
        Assert.Throws<TextFileException>(() => TextFile.Parse("f", Encoding.GetEncoding(encoding).GetBytes(mark + "port 1\n"))).Message);

    [Fact]
    public void AFileMayBeAsLargeAsItsLimit()
    {
        using var directory = new TempDirectory("text");
        var path = directory.Sub("f");
        File.WriteAllText(path, "12345");
        Assert.Equal("12345", TextFile.Read(path, 5).Lines[0].Text);
        Assert.EndsWith("larger than 4 bytes", Assert.Throws<TextFileException>(() => TextFile.Read(path, 4)).Message, StringComparison.Ordinal);
    }
}
