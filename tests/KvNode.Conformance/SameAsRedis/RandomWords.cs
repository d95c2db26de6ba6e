using System.Globalization;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>Random words by name, for the forms of random commands. A family adds here what it needs.</summary>
internal static class RandomWords
{
    private static readonly string[] Rules =
    [
        "on", "off", "nopass", ">a", ">b", "resetpass", "reset", "~*", "~k1*", "~k?", "%R~k[0-5]", "%W~k*", "%RW~k3", "%W~k3", "resetkeys", "&*", "&k1*", "resetchannels", "+@all",
        "-@all", "+get", "(~k* +@all)", "(%R~k2 &k*)", "clearselectors", "%x~", "sanitize-payload", "&k*)",
    ];

    private static readonly int[] Edges = [4, 4076, 4076, 2 * 4076, 16 * 1024, 10 * 4076, 64 * 4076];

    // Zeros, the ends of the ranges of doubles, floats and integers, and values whose sums and products overflow.
    private static readonly string[] EdgeDoubles =
    [
        "0", "-0", "-0.0", "1", "-1", "0.5", "-2.5", "5e-324", "2.2250738585072014e-308", "1e-45", "3.4028235677973366e38", "1e154", "-1e200", "1.7976931348623157e308",
        "-1.7976931348623157e308", "2147483648", "-2147483649", "4294967296.5", "9007199254740993", "9223372036854775808", "-9223372036854777856", "18446744073709551616",
    ];

    private static readonly string[] NotFinite = ["inf", "-inf", "nan", "-nan"];

    // Each stands alone: of several wrong rules, a node may name another one than Redis.
    private static readonly string[] WrongRules = ["+nosuch", "+@all)", "(~k1", "(+nosuch)", "%x~", "foo", "#1"];

    private static readonly Dictionary<string, Func<Random, string>> ByName = new()
    {
        ["key"] = static random => $"k{random.Next(12)}",
        ["field"] = static random => $"f{random.Next(5)}",
        ["field-time"] = static random => random.Next(6) == 0 ? "1" : $"400000000000{random.Next(4)}",
        ["field-condition"] = static random => ((string[])["NX", "XX", "GT", "LT"])[random.Next(4)],
        ["member"] = static random => $"m{random.Next(9)}",
        ["wide"] = static random => new string((char)('a' + random.Next(8)), 10 + (30 * random.Next(3))),
        ["id"] = static random => $"{random.Next(1, 40)}-{random.Next(3)}",
        ["ms"] = static random => $"{random.Next(1, 40)}",
        ["database"] = static random => $"{random.Next(3)}",
        ["text"] = static random => random.Next(8) == 0 ? "''" : new string((char)('a' + random.Next(26)), random.Next(1, 40)),
        ["float"] = static random => Float(random),
        ["double"] = static random => BitConverter.Int64BitsToDouble(random.NextInt64(1, 0x7FF0_0000_0000_0000)).ToString("R", CultureInfo.InvariantCulture),
        ["finite double"] = FiniteDouble,
        ["any double"] = static random => random.Next(6) == 0 ? NotFinite[random.Next(NotFinite.Length)] : FiniteDouble(random),
        ["offset"] = static random => $"{random.Next(60)}",
        ["bit"] = static random => $"{random.Next(200)}",
        ["far offset"] = static random => $"{NearEdge(random)}",
        ["far bit"] = static random => $"{(NearEdge(random) * 8) + random.Next(8)}",
        ["long text"] = static random => new string((char)('a' + random.Next(26)), NearEdge(random)),
        ["long"] = static random => $"{random.NextInt64(long.MinValue, long.MaxValue) >> random.Next(64)}",
        ["encoding"] = static random => random.Next(2) == 0 ? $"i{random.Next(1, 65)}" : $"u{random.Next(1, 64)}",
        ["overflow"] = static random => random.Next(3) switch { 0 => "WRAP", 1 => "SAT", _ => "FAIL" },
        ["count"] = static random => $"{random.Next(5)}",
        ["side"] = static random => random.Next(2) == 0 ? "LEFT" : "RIGHT",
        ["place"] = static random => random.Next(2) == 0 ? "BEFORE" : "AFTER",
        ["score"] = static random => $"{random.Next(1, 9) * 0.5m}",
        ["longitude"] = static random => $"{(random.Next(3) == 0 ? random.Next(-179, 180) : 13 + random.Next(4))}.{random.Next(1, 1000):D3}",
        ["latitude"] = static random => $"{(random.Next(3) == 0 ? random.Next(-84, 85) : 36 + random.Next(4))}.{random.Next(1, 1000):D3}",
        ["place near"] = static random => $"{13 + random.Next(4)}.{random.Next(1000):D3} {36 + random.Next(4)}.{random.Next(1000):D3}",
        ["distance"] = static random => $"{(int)Math.Pow(20_000, random.NextDouble())}",
        ["int"] = static random => $"{random.Next(-9, 10)}",
        ["glob"] = static random => random.Next(3) switch { 0 => "*", 1 => "k1*", _ => "k[0-5]" },
        ["ttl"] = static random => random.Next(3) == 0 ? "0" : "5000",
        ["moment"] = static random => random.Next(4) == 0 ? "1" : $"{33_177_117_420 + random.Next(9)}",
        ["condition"] = static random => random.Next(3) switch { 0 => "GT", 1 => "NX", _ => "XX" },
        ["user"] = static random => $"u{random.Next(3)}",
        ["rule"] = static random => Rules[random.Next(Rules.Length)],
        ["wrong rule"] = static random => WrongRules[random.Next(WrongRules.Length)],
    };

    public static string Next(string name, Random random) => ByName[name](random);

    /// <summary>Close to a length at which a string changes its form, or to the end of a chunk.</summary>
    private static int NearEdge(Random random) => (random.Next(60) == 0 ? 1024 * 1024 : Edges[random.Next(Edges.Length)]) + random.Next(-3, 4);

    /// <summary>Also valid in JSON.</summary>
    private static string FiniteDouble(Random random) => random.Next(4) switch
    {
        0 => EdgeDoubles[random.Next(EdgeDoubles.Length)],
        1 => (random.Next(2) == 0 ? "-" : "") + Next("double", random),
        _ => ((random.NextDouble() - 0.5) * Math.Pow(10, random.Next(4))).ToString("R", CultureInfo.InvariantCulture),
    };

    private static string Float(Random random)
    {
        var digits = $"{random.NextInt64((long)Math.Pow(10, random.Next(1, 19)))}";
        var point = random.Next(digits.Length + 1);
        var exponent = random.Next(4) == 0 ? $"e{random.Next(-20, 20)}" : "";
        var isNegative = random.Next(2) == 0 && digits != "0"; // our scores know no negative zero
        return $"{(isNegative ? "-" : "")}{digits[..point]}.{digits[point..]}{exponent}";
    }
}
