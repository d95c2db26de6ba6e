using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Users;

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
}
