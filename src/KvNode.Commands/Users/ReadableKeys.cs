using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Users;

/// <summary>The keys that the user of a running command may read, for a handler whose rights depend on stored state. A key counts if one of the
/// selectors that have the command and the database may read it. For a listing, the right to write it is enough.</summary>
/// <remarks>Entries below cluster level 6 have no such checks, so there it has all keys.</remarks>
internal sealed class ReadableKeys
{
    private static readonly ReadableKeys All = new(selectors: null, stepsPerKey: 0);

    private readonly List<Selector>? _selectors;
    private readonly int _stepsPerKey;

    private ReadableKeys(List<Selector>? selectors, int stepsPerKey) => (_selectors, _stepsPerKey) = (selectors, stepsPerKey);

    public bool AreAll => _selectors is null;

    public ListedRanges Ranges { get; private init; } = ListedRanges.All;

    private bool IsListing { get; init; }

    public static ReadableKeys Of(in ReadContext cx) => cx.Level < Since.RightsToUnnamedKeys ? All : Of(cx.State, UserOf(cx), cx.Args, cx.Db.Database);

    public static ReadableKeys Of(in WriteContext cx) => CommandUser.Of(cx) is { } user ? Of(cx.State, user, cx.Args, cx.Db.Database) : All;

    /// <summary>The keys that SCAN shows. As in Redis these are all, unless <c>acl-strict-keyspace</c> is in force.</summary>
    public static ReadableKeys ToList(in ReadContext cx) => cx.State.Users.IsStrict ? Of(cx.State, UserOf(cx), cx.Args, cx.Db.Database).ForListing(cx.Db.Meter) : All;

    /// <summary>The same for KEYS.</summary>
    public static ReadableKeys ToList(ChunkedContext cx, CommandArgs args) =>
        cx is { State: { Users.IsStrict: true } state, User: { } user } ? Of(state, user, args, cx.Db.Database).ForListing(cx.Db.Meter) : All;

    public static ReadableKeys Of(ClusterState state, Caller user, CommandArgs args, int database)
    {
        var isKnown = state.Table.TryFindRow(args, out var command);
        Invariant.Check(isKnown, "a command that runs has a row");
        var rights = ((User)user).Rights;
        var selectors = new List<Selector>();
        foreach (var selector in rights.Selectors)
        {
            if (selector.Databases.Contains(database) && selector.Commands.Contains(command!, args))
            {
                selectors.Add(selector);
            }
        }

        return selectors.Exists(static selector => selector.ReadsAllKeys) ? All : new ReadableKeys(selectors, rights.StepsPerKey);
    }

    /// <summary>Writes a read's denial, and adds it to ACL LOG. Its object is the command, because the user may not learn the key.</summary>
    /// <param name="error">Begins with NOPERM. A script's reply has no client, and its host logs the denial by that word.</param>
    public static void Deny(ClusterState state, CommandArgs args, RespWriter reply, bool isWithinTransaction, ReadOnlySpan<byte> error)
    {
        reply.Error(error);
        if (ClientInfo.Behind(reply) is { } client)
        {
            state.Users.Refusals.Add(Denial.Key, isWithinTransaction, Encoding.Latin1.GetString(args[0]), client.User, client);
        }
    }

    /// <summary>As <see cref="Deny"/>, for a write and a key that follows from its arguments. ACL LOG names that key, so that an operator can grant it.</summary>
    public static void DenyKey(scoped in WriteContext cx, scoped ReadOnlySpan<byte> key, scoped ReadOnlySpan<byte> error)
    {
        cx.Reply.Error(error);
        var log = cx.State.Users.Refusals;
        log.KeyOfDeniedWrite = Encoding.Latin1.GetString(key[..Math.Min(key.Length, CommandLimits.RefusedNameBytesMax)]);
        if (ClientInfo.Behind(cx.Reply) is { } client)
        {
            log.Add(Denial.Key, isWithinTransaction: cx.ScriptBudget is not null, log.KeyOfDeniedWrite, client.User, client);
        }
    }

    public bool ContainsAll(List<byte[]> keys, WorkMeter meter) => keys.TrueForAll(key => Contains(key, meter));

    /// <summary>One pattern allows every key that begins so.</summary>
    public bool ContainsPrefix(byte[] prefix) => _selectors?.Exists(selector => selector.HasPrefix(prefix, isWritten: false)) != false;

    public bool Contains(ReadOnlySpan<byte> key, WorkMeter meter) => _selectors is null || IsAllowed(_selectors, key, meter);

    private static Caller UserOf(in ReadContext cx) => cx.User ?? CommandUser.OfRead(cx.State, cx.Db, cx.Reply);

    private bool IsAllowed(List<Selector> selectors, ReadOnlySpan<byte> key, WorkMeter meter)
    {
        meter.Visit((long)_stepsPerKey * key.Length, _stepsPerKey);
        foreach (var selector in selectors)
        {
            if (IsListing ? selector.Lists(key) : selector.Reads(key))
            {
                return true;
            }
        }

        return false;
    }

    private ReadableKeys ForListing(WorkMeter meter)
    {
        if (_selectors is null)
        {
            return this;
        }

        meter.Visit(0, _stepsPerKey);
        return new ReadableKeys(_selectors, _stepsPerKey) { IsListing = true, Ranges = new(_selectors.SelectMany(static selector => selector.KeyPrefixes)) };
    }
}
