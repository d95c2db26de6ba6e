using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>Commands of one subject, which must answer as those of its <see cref="Oracles"/> do, to the byte.</summary>
/// <remarks>
/// To add a family, write a file like <see cref="StringFamily"/> and add its name to <see cref="All"/>. To add a command, add it to
/// a script, and to <see cref="Random"/> in a line that shows its form. <see cref="Script"/> explains the form of both.
/// KvNode's intended differences stand in <see cref="Difference.All"/>.
/// </remarks>
/// <param name="Scripts">Each begins with empty databases. They show what each command does, each error and each edge.</param>
/// <param name="Random">Forms of commands, from which long random sequences are made.</param>
public sealed record Family(string Name, string[] Scripts, string[] Random)
{
    public static Family[] All { get; } =
    [
        StringFamily.Family,
        BitFamily.Family,
        LongStringFamily.Family,
        HyperLogLogFamily.Family,
        KeyFamily.Family,
        MoveFamily.Family,
        HashFamily.Family,
        FieldTimeFamily.Family,
        FieldTimeFamily.OfRedis,
        FieldTimeFamily.OfValkey,
        SetFamily.Family,
        ListFamily.Family,
        SortFamily.Family,
        SortedSetFamily.Family,
        SizeFamily.Family,
        GeoFamily.Family,
        StreamFamily.Family,
        StreamFamily.OfRedis8,
        TransactionFamily.Family,
        ScriptFamily.Family,
        FunctionFamily.Family,
        ConnectionFamily.Family,
        MessageFamily.Family,
        OperationsFamily.Family,
        UserFamily.Family,
        NewerFamilies.MultiSet,
        NewerFamilies.Counters,
        NewerFamilies.Digests,
        NewerFamilies.Algebra,
        NewerFamilies.OfValkey,
        NewerRepliesFamily.Family,
    ];

    /// <summary>The servers to compare with: the scripts and the random commands run beside each, in RESP2 and RESP3.</summary>
    public Oracle[] Oracles { get; init; } = [Oracle.Redis7];

    /// <summary>The servers beside which at least one script runs.</summary>
    public IEnumerable<Oracle> ScriptOracles => Enum.GetValues<Oracle>().Where(oracle => ScriptsBeside(oracle).Any());

    /// <summary>A script that begins with names of oracles, as in <c>Redis8 Valkey9: PING</c>, runs beside these instead of the family's.</summary>
    public IEnumerable<string> ScriptsBeside(Oracle oracle) =>
        from script in Scripts
        let parts = Enum.GetNames<Oracle>().Any(name => script.StartsWith(name, StringComparison.Ordinal)) ? script.Split(": ", 2) : [script]
        where parts.Length == 1 ? Oracles.Contains(oracle) : parts[0].Split(' ').Contains($"{oracle}")
        select parts[^1];

    public override string ToString() => Name;
}
