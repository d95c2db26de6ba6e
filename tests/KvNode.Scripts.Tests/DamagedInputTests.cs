using System.Text;
using KvNode.Testing;
using Xunit;

namespace KvNode.Scripts.Tests;

/// <summary>A damaged source, or a damaged argument of a library, gives a result or an error of Lua. The interpreter itself never fails.</summary>
[Trait("Soak", "Parsers")]
public sealed class DamagedInputTests
{
    private const int Inputs = 1000;

    private static readonly ScriptSettings Small = new() { StepsMax = 50_000, BytesMax = 1 << 20, Protocol = 2 };

    private static readonly byte[][] Sources =
    [
        .. ((string[])["language.txt", "libraries.txt", "packing.txt", "redis.txt"])
            .SelectMany(static file => File.ReadLines(Path.Combine(Repository.Root, "tests", "KvNode.Scripts.Tests", "testdata", file)))
            .Where(static line => !line.StartsWith("# ", StringComparison.Ordinal)).Select(Encoding.UTF8.GetBytes),
    ];

    [Fact]
    public void SourcesRunOrAreRefused() => Fuzz.Run(nameof(SourcesRunOrAreRefused), random =>
    {
        Fuzz.Feed(random, Sources, Inputs, static source =>
        {
            if (Script.TryCompile(source, out var script, out _))
            {
                Assert.Null(script.Run(new SilentHost(), [[1], [2]], [[3], [4]], Small).Defect);
            }
        });
        var withHeaders = Bytes(
            "#!lua flags=no-writes,allow-oom\nreturn [==[a\n]==] .. '\\065\\n' --[[ b ]] .. 0x1F .. 1e-3",
            "#!lua name='l'\nredis.register_function('f', function(keys, words) return #keys end)",
            "#!lua name=l\nredis.register_function{function_name = 'f', callback = function() end, flags = {'no-writes'}, description = 'd'}");
        Fuzz.Feed(random, withHeaders, Inputs / 5, static source =>
        {
            _ = Script.TryCompile(source, out _, out _);
            Assert.Null(FunctionLibrary.Load(source, new SilentHost(), Small).Defect);
        });
    });

    [Fact]
    public void JsonIsReadOrRefused() => Feed(
        nameof(JsonIsReadOrRefused),
        "return cjson.encode(cjson.decode(ARGV[1]))",
        """{"a":[1,-2.5e10,true,false,null],"b":{"c":"","":{}}}""", """ [ "\u00e9\ud83d\ude00\n\/\\\"" , [[[]]] , 0.1E-3 ] """, "[0x1F,-inf,nan,12]");

    [Fact]
    public void MessagePackIsReadOrRefused() => Feed(
        nameof(MessagePackIsReadOrRefused),
        "pcall(cmsgpack.unpack_one, ARGV[1], 1) pcall(cmsgpack.unpack_limit, ARGV[1], 2, 1) return cmsgpack.pack(cmsgpack.unpack(ARGV[1]))",
        [
            .. ((string[])
            [
                "82A1619301C0C3A16281FFC2", "DC0002CA3F800000CB3FF0000000000000", "DD00000002D90161DA000162DB0000000163", "DE000101CCFFDF00000001CD0100CE00010000",
                "CF0000000100000000D080D18000D280000000D38000000000000000", "9191918101C40161",
            ]).Select(static hex => Encoding.Latin1.GetString(Convert.FromHexString(hex))),
        ]);

    /// <summary>The input is a format, a bar, and the packed bytes.</summary>
    [Fact]
    public void StructsAreReadOrRefused() => Feed(
        nameof(StructsAreReadOrRefused),
        """
        local format, bytes = ARGV[1]:match('^([^|]*)|?(.*)$')
        pcall(struct.size, format)
        pcall(struct.pack, format, 1, -2, 3.5, 1e300, '5', '6', 7, 8)
        pcall(struct.unpack, format, bytes, tonumber(bytes))
        return struct.pack(format, struct.unpack(format, bytes))
        """,
        ">bBhHlL|0123456789012345678901", "<!4i3I8xfd|01234567890123456789012345678901", "Bc0sc2|\u0003abcde\0fg", "!8 T i16 =c1|0123456789012345678901234", "i2|2   ", "dc0|\0\0\0\0\0\0\0@ab");

    /// <summary>The input is a pattern, a text and a replacement, with bars between them.</summary>
    [Fact]
    public void PatternsAndFormatsAreReadOrRefused() => Feed(
        nameof(PatternsAndFormatsAreReadOrRefused),
        """
        local pattern, text, other = ARGV[1]:match('^([^|]*)|?([^|]*)|?(.*)$')
        pcall(string.find, text, pattern, tonumber(other))
        pcall(string.gsub, text, pattern, other)
        pcall(string.format, pattern, text, other, 1e308, -1, 0 / 0)
        for found in text:gmatch(pattern) do end
        """,
        "^(%a+)%s*=%s*(%d-)$|key = 12|%2%1%%", "%b()%f[%w]()[^%]a-c]?|(a(b))word|%0", "((.)%2*)[%x%-]+%z?|aaab-1F|3", ".-a*.-b|aaaaaaaaaaaa|-2", "%5.2s%-8q%099.99f%+#x%c|1|2", "%d%5.3g%e%i%u|12|0.5");

    private static byte[][] Bytes(params string[] texts) => [.. texts.Select(Encoding.Latin1.GetBytes)];

    private static void Feed(string test, string source, params string[] samples)
    {
        Assert.True(Script.TryCompile(Encoding.Latin1.GetBytes(source), out var script, out _));
        Fuzz.Run(test, random => Fuzz.Feed(random, Bytes(samples), Inputs, input => Assert.Null(script.Run(new SilentHost(), [], [input], Small).Defect)));
    }
}
