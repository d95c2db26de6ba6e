using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table;

/// <summary>The keys that a command names, and whether it reads or writes them: what its row's key specifications say.</summary>
internal static class CommandKeys
{
    private const KeyAccess Writing = KeyAccess.Insert | KeyAccess.Delete | KeyAccess.Update;

    /// <param name="At">The argument.</param>
    public readonly record struct Place(int At, KeyAccess Access)
    {
        public bool IsRead => Access.HasFlag(KeyAccess.Access);

        public bool IsWritten => (Access & Writing) != KeyAccess.None;
    }

    public static List<Place> Of(CommandSpec spec, CommandArgs args, int level = ClusterLevel.OfThisProgram)
    {
        var places = new List<Place>();
        foreach (var at in new KeyPositions(spec, args))
        {
            var access = spec.KeyRules.CountAt > 0 && at > spec.KeyRules.CountAt ? spec.CountedAccess
                : at > spec.Keys.First && spec.KeyRules.FurtherAccess != KeyAccess.None ? spec.KeyRules.FurtherAccess
                : spec.KeyRules.AccessWith?.Invoke(args, level) ?? spec.KeyAccess;
            if (!access.HasFlag(KeyAccess.NotKey))
            {
                places.Add(new Place(at, access));
            }
        }

        for (var at = KeyPositions.NextTarget(spec, args); at > 0; at = KeyPositions.NextTarget(spec, args, at))
        {
            places.Add(new Place(at, KeyAccess.Overwrite | KeyAccess.Update));
        }

        return places;
    }

    /// <summary>The key or the channel for which a command was denied. The linked keys are numbered after the arguments.</summary>
    public static ReadOnlySpan<byte> NameAt(CommandSpec spec, CommandArgs args, int at)
    {
        if (at < args.Count)
        {
            return args[at];
        }

        var linked = new LinkedKeyWalk(spec, args, ClusterLevel.OfThisProgram);
        for (var i = args.Count; i <= at; i++)
        {
            _ = linked.MoveNext();
        }

        return linked.Current;
    }
}

/// <summary>The <see cref="KeyReach.LinkedKeys"/> of a command, for <c>foreach</c>. It holds the names of one payload at a time.</summary>
internal ref struct LinkedKeyWalk
{
    private readonly Func<CommandArgs, int, byte[][]>? _list;
    private readonly CommandArgs _args;
    private KeyPositions _positions;
    private ReadOnlySpan<byte[]> _rest;

    public LinkedKeyWalk(CommandSpec spec, CommandArgs args, int level)
    {
        if (level >= Since.RightsToUnnamedKeys && spec.Reach.LinkedKeys is { } list)
        {
            _list = list;
            _args = args;
            _positions = new KeyPositions(spec, args);
        }
    }

    public byte[] Current { get; private set; } = [];

    public readonly LinkedKeyWalk GetEnumerator() => this;

    public bool MoveNext()
    {
        while (_rest.IsEmpty)
        {
            if (_list is null || !_positions.MoveNext())
            {
                return false;
            }

            _rest = _list(_args, _positions.Current);
        }

        Current = _rest[0];
        _rest = _rest[1..];
        return true;
    }
}
