namespace KvNode.Conformance.Processors;

/// <summary>Commands and Lua expressions that compute with doubles, as forms of <see cref="SameAsRedis.Script"/>.</summary>
/// <remarks>
/// x86-64 and arm64 differ in the sign of a new NaN, in the instructions that convert a double out of range to an integer, in minimum and maximum,
/// in fused multiply-add, and in the last bit of the C library's functions. These forms lead each of them into a stored value or a reply.
/// </remarks>
internal static class NumberForms
{
    /// <summary>Each expression succeeds with these arguments.</summary>
    public const string PlainOperands = "2 3 4";

    private const string Aggregators = "min max sum avg count first last range std.p std.s var.p var.s twa countNaN countAll";

    private const string CommandLines = """
        INCRBYFLOAT n:s{count} {any double} | HINCRBYFLOAT n:h {field} {any double} | INCREX n:s{count} BYFLOAT {finite double} | SET n:s{count} {finite double}
        ZADD n:z{count} {any double} {member} {any double} {member} | ZINCRBY n:z{count} {any double} {member} | ZADD n:z{count} GT INCR {any double} {member}
        ZUNIONSTORE n:z{count} 2 n:z{count} n:z{count} WEIGHTS {any double} {any double} | ZINTERSTORE n:i 2 n:z{count} n:z{count} WEIGHTS {any double} {any double}
        ZUNION 2 n:z{count} n:z{count} WEIGHTS {any double} 0 AGGREGATE MIN WITHSCORES | ZUNIONSTORE n:u 2 n:z{count} n:z{count} WEIGHTS -0 {any double} AGGREGATE MAX
        ZRANGE n:z{count} {any double} +inf BYSCORE WITHSCORES | ZCOUNT n:z{count} ({any double} {any double} | ZSCAN n:z{count} 0 | ZRANDMEMBER n:z{count} -3 WITHSCORES
        RPUSH n:l {finite double} | SORT n:l LIMIT 0 9 STORE n:sorted | SADD n:e {finite double} {long} | SPOP n:e
        GEOPOS n:z{count} {member} {member} | GEOHASH n:z{count} {member} {member} | GEODIST n:z{count} {member} {member}
        GEOADD n:g {longitude} {latitude} {text} {place near} {member} | GEODIST n:g {member} {member} ft | GEOPOS n:g {member}
        GEOSEARCHSTORE n:near n:g FROMLONLAT {longitude} {latitude} BYRADIUS {distance} km STOREDIST | GEORADIUS n:g {place near} {any double} mi STOREDIST n:around
        GEOSEARCHSTORE n:box n:g FROMLONLAT {longitude} {latitude} BYBOX {distance} {any double} km STOREDIST
        GEOSEARCH n:g BYPOLYGON 3 {place near} {place near} {longitude} {latitude} ASC WITHDIST WITHCOORD
        PFADD n:p{count} {long} {long} {long} {long} {long} {long} {long} {long} | PFCOUNT n:p{count} | PFMERGE n:p{count} n:p{count} n:dense | PFCOUNT n:p{count} n:dense
        JSON.SET n:j $ [{finite double},{long},[{finite double},{int}]] | JSON.NUMINCRBY n:j $..* {finite double} | JSON.NUMMULTBY n:j $[{count}] {finite double}
        JSON.NUMINCRBY n:j $[1] {long} | JSON.NUMMULTBY n:j $[1] {long} | JSON.GET n:j $..[?(@>{float})] | JSON.ARRINDEX n:j $ {finite double} | JSON.GET n:j
        BF.INSERT n:b{bit} CAPACITY 1{count} ERROR 0.0{bit}1 EXPANSION 1{count} ITEMS {long} {long} | BF.RESERVE n:r{long} 1e-1{count} 1{bit}
        BF.MADD n:b {long} {long} {long} {long} | BF.MEXISTS n:b {long} {int} | BF.INFO n:b | BF.DEBUG n:b
        TS.MADD n:t {bit} {any double} n:t {bit} {any double} n:t {bit} {finite double} n:t {bit} {float} | TS.ADD n:t {bit} {finite double} ON_DUPLICATE SUM
        TS.ADD n:t {bit} {any double} ON_DUPLICATE MIN | TS.ADD n:t {bit} {any double} ON_DUPLICATE MAX | TS.DEL n:t 1{offset} 1{offset}
        TS.ADD n:live * {any double} | TS.ADD n:live * {float} | TS.INCRBY n:counter {float} | TS.DECRBY n:counter {finite double} | TS.ADD n:counter * {float}
        TS.RANGE n:t - + FILTER_BY_VALUE {finite double} {finite double} | TS.INFO n:t DEBUG
        """;

    // Each aggregator takes the place of "@".
    private const string AggregatorLines = """
        TS.RANGE n:t - + AGGREGATION @ 1{offset} EMPTY | TS.REVRANGE n:t - + AGGREGATION @ 2{count} | TS.GET n:live:@ LATEST
        """;

    private const string ExpressionLines = """
        x + y, x - y, x * y, x / y, x % y, x ^ y, -x | x * y + x, x * x - y * y, 1 / (x * 0) | x < y, x <= y, x == y | x .. '', tostring(y), tonumber(tostring(x))
        math.abs(x), math.ceil(x), math.floor(x), math.sqrt(x), math.deg(x), math.rad(x) | math.min(x, y), math.max(x, y), 1 / math.min(0, x), 1 / math.max(-x, 0)
        math.sin(x), math.cos(x), math.tan(x) | math.asin(x), math.acos(x), math.atan(x), math.atan2(x, y), math.atan2(y, x) | math.sinh(x), math.cosh(x), math.tanh(x)
        math.exp(x), math.log(x), math.log10(x), math.pow(x, y), math.pow(y, x) | math.fmod(x, y), math.modf(x) | math.frexp(x) | math.ldexp(x, y), math.ldexp(y, x)
        math.randomseed(x), math.random(), math.random(1000) | math.random(x) | math.random(x, y)
        string.format('%d %i %u %x %o', x, y, x, y, x) | string.format('%c', x) | string.format('%.17g %e %+.3f %G', x, x, y, x)
        ('abcdef'):sub(x, y), ('abcdef'):byte(x) | ('abcdef'):find('c', x) | string.char(x) | select(x, 1, 2, 3) | tonumber('11', x) | ({1, 2, 3})[x] | next({[x] = 1, [y] = 2})
        bit.tobit(x), bit.bor(x, y), bit.lshift(x, y), bit.arshift(y, x), bit.tohex(x, y)
        struct.pack('d', x), struct.pack('f', x), struct.pack('>d', -x) | struct.pack('bBhHiIlL', x, x, x, x, x, x, x, x) | struct.pack('f', (struct.unpack('f', '\1\0\128\255')))
        cmsgpack.pack(x, y, {x}), cmsgpack.unpack(cmsgpack.pack(x)) | cjson.encode({x, y}) | cjson.decode('[' .. x .. ']')
        redis.call('SET', 'n:lua', x), redis.call('GET', 'n:lua') | redis.call('ZADD', 'n:scores', x * y, x) | redis.call('INCRBY', 'n:count', x)
        """;

    /// <summary>The series <c>n:t</c> gets its samples in any order, and <c>n:live</c> in the order of time. Both have a rule for each aggregator.</summary>
    public static string[] Setup { get; } =
    [
        "JSON.SET n:j $ [1,2]", "BF.RESERVE n:b 0.01 4", $"PFADD n:dense {string.Join(' ', Enumerable.Range(0, 4000))}",
        "TS.CREATE n:t DUPLICATE_POLICY LAST CHUNK_SIZE 128 LABELS kind source", "TS.CREATE n:live DUPLICATE_POLICY LAST LABELS kind source",
        "TS.CREATE n:counter DUPLICATE_POLICY LAST IGNORE 1000 0.5 LABELS kind source",
        .. ForEachAggregator("TS.CREATE n:t:@ LABELS kind rule | TS.CREATERULE n:t n:t:@ AGGREGATION @ 25 | TS.CREATE n:live:@ | TS.CREATERULE n:live n:live:@ AGGREGATION @ 500"),
    ];

    public static string[] Commands { get; } =
    [
        .. Split(CommandLines), .. ForEachAggregator(AggregatorLines),
        .. Split("sum | avg | range | std.s | var.p").Select(static reducer => $"TS.MRANGE - + FILTER kind=rule GROUPBY kind REDUCE {reducer}"),
    ];

    /// <summary>Lists of values, from the numbers <c>x</c> and <c>y</c>.</summary>
    public static string[] Expressions { get; } = Split(ExpressionLines);

    /// <summary>A function of three arguments: <c>x</c>, <c>y</c>, and a digit that may replace one by a NaN of the processor. A parsed NaN has the same bits everywhere.</summary>
    public static string BodyOf(string expression) => $$"""
        local x, y, choice = ...
        x, y = tonumber(x), tonumber(y)
        if choice == '0' then x = (x - x) / (x - x) elseif choice == '1' and y < 0 then y = math.huge * (y - y) end
        local values = {pcall(function() return {{expression}} end)}
        return values[1] and values or type(values[2]) == 'table' and values[2] or {err = values[2]}
        """;

    private static string[] Split(string lines) => lines.Split(['|', '\n'], StringSplitOptions.TrimEntries);

    private static IEnumerable<string> ForEachAggregator(string lines) =>
        Aggregators.Split(' ').SelectMany(aggregator => Split(lines.Replace("@", aggregator, StringComparison.Ordinal)));
}
