using System.Globalization;
using System.Text;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Sync;

/// <summary>
/// Times of expiry at a target that is behind its source. The target would delete a key by its clock, and then a later command of the source
/// that lets the key live on would find nothing. So keys get a time far away until the target has caught up. The source says when a key goes.
/// </summary>
internal static class SuspendedTtls
{
    /// <summary>Thirty thousand years. A time from here to twice as much is one that was moved by so much.</summary>
    public const long Shift = 1L << 50;

    /// <summary>A time that has passed already, of a target that has caught up: the source deletes the key, or lets it live on, in a
    /// moment.</summary>
    private const long GraceMs = 60_000;

    private const int PageKeys = 1000;

    public static long Hold(long timeMs) => timeMs < Shift ? Math.Max(timeMs, 0) + Shift : timeMs;

    /// <summary>The time for a target that has caught up.</summary>
    public static long WithGrace(long timeMs, long nowMs) => timeMs > nowMs ? timeMs : nowMs + GraceMs;

    /// <summary>The command changes the time of a key that exists at the source, and leaves its value.</summary>
    public static bool ChangesTime(CommandArgs args) =>
        args.Count > 1 && (Ascii.EqualsIgnoreCase(args[0], "PEXPIREAT"u8) || Ascii.EqualsIgnoreCase(args[0], "EXPIREAT"u8) || Ascii.EqualsIgnoreCase(args[0], "PERSIST"u8));

    /// <summary>The same for fields of a hash.</summary>
    public static bool ChangesFieldTime(CommandArgs args) =>
        args.Count > 1 && (Ascii.EqualsIgnoreCase(args[0], "HPEXPIREAT"u8) || Ascii.EqualsIgnoreCase(args[0], "HPERSIST"u8));

    /// <summary>Writes a command of the stream with another time.</summary>
    /// <param name="holds">The target has not caught up.</param>
    /// <returns>False: there is no time in it, or it can stay.</returns>
    public static bool TryReplace(CommandArgs args, bool holds, long nowMs, RespWriter target)
    {
        var at = IndexOfTime(args, out var unit);
        if (at == 0 || !CommandNumbers.TryParse(args[at], out var time) || time >= Shift / unit || (!holds && time * unit > nowMs))
        {
            return false;
        }

        // The source sends what has had an effect, so the conditions of PEXPIREAT are fulfilled.
        var isExpire = ChangesTime(args);
        var words = isExpire ? 3 : args.Count;
        target.ArrayHeader(words);
        for (var i = 0; i < words; i++)
        {
            if (i == at)
            {
                target.Bulk(CommandNumbers.Text(holds ? Hold(time * unit) : nowMs + GraceMs));
            }
            else
            {
                target.Bulk(i == 0 && isExpire ? "PEXPIREAT"u8 : args[i]);
            }
        }

        return true;
    }

    /// <summary>Gives all keys of a target the times that they have at the source.</summary>
    /// <param name="isFinal">No write follows, so a key whose time has passed goes at once.</param>
    /// <exception cref="IOException">The target is away.</exception>
    public static void Release(ISyncTarget target, bool isFinal)
    {
        foreach (var master in target.Masters)
        {
            using var connection = RespClient.Open(master);

            // A node of a cluster may refuse this key, and knows the command all the same. A user may not have the right to it.
            var knowsMoments = !connection.Ask("PEXPIRETIME", "x").IsUnavailable;
            foreach (var database in ServerDatabases.WithKeys(connection))
            {
                _ = connection.Require("SELECT", $"{database}");
                foreach (var page in ServerDatabases.Scan(connection, PageKeys))
                {
                    Release(connection, Array.ConvertAll(page, static key => key.Text!), knowsMoments, isFinal);
                }
            }
        }
    }

    private static void Release(RespClient connection, byte[][] keys, bool knowsMoments, bool isFinal)
    {
        foreach (var key in keys)
        {
            connection.Send((knowsMoments ? "PEXPIRETIME"u8 : "PTTL"u8).ToArray(), key);
        }

        var times = Array.ConvertAll(keys, _ => long.Parse(Answer(connection), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture));
        var now = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        var changed = 0;
        for (var i = 0; i < keys.Length; i++)
        {
            var time = times[i] + (knowsMoments ? 0 : now);
            if (time is >= Shift and < 2 * Shift)
            {
                connection.Send("PEXPIREAT"u8.ToArray(), keys[i], CommandNumbers.Text(isFinal ? time - Shift : WithGrace(time - Shift, now)));
                changed++;
            }
        }

        for (; changed > 0; changed--)
        {
            _ = Answer(connection);
        }
    }

    /// <exception cref="IOException">It is an error. The key would keep its time far away, so all keys are looked at again.</exception>
    private static string Answer(RespClient connection)
    {
        var reply = connection.Read();
        return reply.IsError ? throw new IOException($"the target: {reply}") : reply.ToString();
    }

    /// <returns>0: there is none.</returns>
    private static int IndexOfTime(CommandArgs args, out int unit)
    {
        unit = Ascii.EqualsIgnoreCase(args[0], "EXPIREAT"u8) ? 1000 : 1;
        if (unit == 1000 || Ascii.EqualsIgnoreCase(args[0], "PEXPIREAT"u8))
        {
            return args.Count > 2 ? 2 : 0;
        }

        if (Ascii.EqualsIgnoreCase(args[0], "RESTORE"u8))
        {
            return args.HasWord(4, "ABSTTL"u8) && !args[2].SequenceEqual("0"u8) ? 2 : 0;
        }

        for (var i = 3; i + 1 < args.Count && Ascii.EqualsIgnoreCase(args[0], "SET"u8); i++)
        {
            if (Ascii.EqualsIgnoreCase(args[i], "PXAT"u8))
            {
                return i + 1;
            }
        }

        return 0;
    }
}
