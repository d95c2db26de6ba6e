using System.Text;
using KvNode.Commands.Settings;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Table.Features;

/// <summary>The namespaces that were full at the client's node when it logged a script, and what the script has stored in them. Apply thread.</summary>
/// <remarks>
/// <para>A script's keys may be undeclared, and its text does not tell whether it adds a job or finishes one. So each node runs it with a
/// <see cref="SpaceTally"/>, as on the disk reserve, and all undo it if it has stored more in these namespaces than it has earned.</para>
/// PERSISTED in the log, from cluster level 7 on. A name has a <c>!</c> at its end if not even a worker may store there any more:
/// <code>
/// NOSPACE IN allowance name[,name ...] command [arg ...]
/// </code>
/// </remarks>
internal sealed class FullNamespaces
{
    /// <summary>The argument at which the script's command begins.</summary>
    public const int CommandAt = 4;

    private const char ClosedMark = '!';

    private readonly NamespaceSet _namespaces;
    private readonly LimitSet _full;
    private readonly LimitSet _closed;
    private readonly SpaceTally _tally = new();
    private int? _lastStored;
    private int? _forbidden;

    /// <param name="namespaces">The present ones. A name that they lack has no limit any more.</param>
    public FullNamespaces(NamespaceSet namespaces, CommandArgs args)
    {
        _namespaces = namespaces;
        _tally.Limit(CommandNumbers.TryParseInt(args[2], out var allowance) ? allowance : 0);
        var names = Encoding.ASCII.GetString(args[3]).Split(',');
        for (var group = KeyGroups.Rest; group < namespaces.All.Count; group++)
        {
            _closed |= names.Contains(namespaces.NameOf(group) + ClosedMark) ? LimitSet.Of(group) : default;
            _full |= names.Contains(namespaces.NameOf(group)) ? LimitSet.Of(group) : default;
        }

        _full |= _closed;
    }

    /// <summary>The name of the namespace for which the script must be undone; null: its writes stay.</summary>
    public string? Exceeded => (_forbidden ?? (_tally.IsExceeded ? _lastStored : null)) is { } group ? _namespaces.NameOf(group) : null;

    public static bool AreNamedBy(CommandArgs args) => args.Count > CommandAt && args[1].SequenceEqual("IN"u8);

    /// <summary>Puts the namespaces before a script.</summary>
    public static byte[] LogForm(CommandArgs script, long allowanceBytes, IEnumerable<(string Name, bool IsClosed)> full)
    {
        var names = string.Join(',', full.Select(static space => space.IsClosed ? space.Name + ClosedMark : space.Name));
        return script.Behind(0, "NOSPACE"u8.ToArray(), "IN"u8.ToArray(), Encoding.ASCII.GetBytes($"{allowanceBytes}"), Encoding.ASCII.GetBytes(names));
    }

    /// <summary>Runs a write of the script, unless no allowance could cover it.</summary>
    public void Run(WriteCommand command, ref WriteContext cx)
    {
        var need = SpaceNeed.Of(_namespaces.Groups, command, cx.Args, cx.Db.Database);
        if (((need.Brings & _full) | (need.Stores & _closed)) is { IsEmpty: false } forbidden)
        {
            _forbidden ??= forbidden.First;
            cx.Reply.Error(SpaceNeed.Refusal(_namespaces.NameOf(forbidden.First)));
            return;
        }

        var (writtenBefore, replyAt) = (cx.Db.Meter.WrittenBytes, cx.Reply.Length);
        cx.State.Space.Run(command, ref cx);
        var stored = need.Stores & _full;
        if (!stored.IsEmpty || command.SpaceOf(cx.Args) == SpaceUse.Takes)
        {
            _lastStored = stored.IsEmpty ? _lastStored : stored.First;
            _tally.Count(command, ref cx, writtenBefore, replyAt);
        }
    }
}
