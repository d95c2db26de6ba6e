namespace KvNode.Commands.Users;

/// <summary>The keys that a command names, and whether it reads or writes them: what its row's key specifications say.</summary>
internal static class CommandKeys
{
    private const KeyAccess Writing = KeyAccess.Insert | KeyAccess.Delete | KeyAccess.Update;

    /// <param name="At">The argument.</param>
    public readonly record struct Place(int At, bool IsRead, bool IsWritten);

    public static List<Place> Of(CommandSpec spec, CommandArgs args)
    {
        var places = new List<Place>();
        foreach (var at in new KeyPositions(spec, args))
        {
            var access = spec.KeyCountAt > 0 && at > spec.KeyCountAt ? spec.CountedAccess
                : at > spec.Keys.First && spec.FurtherAccess != KeyAccess.None ? spec.FurtherAccess
                : AccessOf(spec, args);
            if (!access.HasFlag(KeyAccess.NotKey))
            {
                places.Add(new Place(at, access.HasFlag(KeyAccess.Access), (access & Writing) != KeyAccess.None));
            }
        }

        for (var at = KeyPositions.NextTarget(spec, args); at > 0; at = KeyPositions.NextTarget(spec, args, at))
        {
            places.Add(new Place(at, IsRead: false, IsWritten: true));
        }

        return places;
    }

    /// <summary>SET and BITFIELD read only with some options.</summary>
    private static KeyAccess AccessOf(CommandSpec spec, CommandArgs args)
    {
        if (!spec.KeyAccess.HasFlag(KeyAccess.Variable))
        {
            return spec.KeyAccess;
        }

        return spec.Name switch
        {
            "SET" when !args.HasWord(3, "GET"u8) && !Compares(args, 3) => KeyAccess.Overwrite | KeyAccess.Update,
            "BITFIELD" when !args.HasWord(2, "SET"u8) && !args.HasWord(2, "INCRBY"u8) => KeyAccess.ReadOnly | KeyAccess.Access,
            "DELEX" when Compares(args, 2) => KeyAccess.ReadWrite | KeyAccess.Access | KeyAccess.Delete,
            _ => spec.KeyAccess,
        };
    }

    /// <summary>The reply tells whether the key has a certain value.</summary>
    private static bool Compares(CommandArgs args, int from) => args.HasWord(from, "IFEQ"u8) || args.HasWord(from, "IFNE"u8);
}
