using System.Text;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Settings;

/// <summary>The commands that <c>rename-command</c> has given other names, or none. Immutable; any thread.</summary>
/// <remarks>Only the words of clients and scripts are translated: the log, replicas and the rules of users have the real names.
/// PERSISTED, as the text of the setting: <c>real=new</c> for each command, in lower case, sorted, with blanks between them.</remarks>
internal sealed class CommandRenames
{
    public const string Name = "rename-command";

    private readonly (byte[] Real, byte[] New)[] _names;
    private readonly (CommandTwin Twin, byte[] Refusal)[] _twins;

    private CommandRenames(string text, (byte[] Real, byte[] New)[] names)
    {
        (Text, _names) = (text, names);

        // An operator who has a line for the twin knows of it, and that line holds.
        _twins =
        [
            .. from twin in CommandTwin.All
               let original = Array.Find(twin.Originals, HasLostName)
               where original is not null && !Array.Exists(names, name => Ascii.EqualsIgnoreCase(name.Real, twin.Name))
               select (twin, twin.RefusalFor(original)),
        ];

        bool HasLostName(string real) => Array.Exists(names, name => Ascii.EqualsIgnoreCase(name.Real, real) && !Ascii.EqualsIgnoreCase(name.New, real));
    }

    public string Text { get; }

    /// <param name="names">The new name for each real one, in lower case; empty for a command that is disabled.</param>
    public static string TextOf(IReadOnlyDictionary<string, string> names) =>
        string.Join(' ', names.OrderBy(static name => name.Key, StringComparer.Ordinal).Select(static name => $"{name.Key}={name.Value}"));

    /// <param name="renames">Null for an empty text.</param>
    public static bool TryParse(string text, out CommandRenames? renames)
    {
        var pairs = Array.ConvertAll(text.Split(' ', StringSplitOptions.RemoveEmptyEntries), static pair => pair.Split('=', 2));
        var isSound = text.Length <= CommandLimits.SettingTextMax && Array.TrueForAll(pairs, static pair => pair is [{ Length: > 0 }, _]);
        renames = isSound && pairs.Length > 0
            ? new CommandRenames(text, Array.ConvertAll(pairs, static pair => (Encoding.Latin1.GetBytes(pair[0]), Encoding.Latin1.GetBytes(pair[1]))))
            : null;
        return isSound;
    }

    /// <summary>Gives a command its real name. Only a command with a new name is copied.</summary>
    /// <returns>False: the name belongs to no command any more.</returns>
    public bool TryTranslate(scoped ref CommandArgs args)
    {
        if (!TryFind(args[0], out var real))
        {
            return false;
        }

        args = real is null ? args : CommandReader.Parse(args.Behind(1, real));
        return true;
    }

    /// <param name="real">Null: the word is no new name.</param>
    /// <inheritdoc cref="TryTranslate" path="/returns"/>
    public bool TryFind(ReadOnlySpan<byte> word, out byte[]? real)
    {
        var isGone = false;
        foreach (var names in _names)
        {
            if (names.New.Length > 0 && Ascii.EqualsIgnoreCase(word, names.New))
            {
                real = names.Real;
                return true;
            }

            isGone |= Ascii.EqualsIgnoreCase(word, names.Real);
        }

        real = null;
        return !isGone;
    }

    /// <summary>Finds out whether a call is a disabled <see cref="CommandTwin"/>.</summary>
    /// <param name="args">After <see cref="TryTranslate"/>.</param>
    /// <returns>The error; null: the call may run.</returns>
    public byte[]? RefusalOfTwin(CommandArgs args)
    {
        foreach (var (twin, refusal) in _twins)
        {
            if (twin.Matches(args))
            {
                return refusal;
            }
        }

        return null;
    }

    /// <summary>The command has no name at all.</summary>
    /// <param name="name">Of a subcommand: <c>config|get</c>.</param>
    public bool IsDisabled(string name) =>
        Array.Exists(_names, names => names.New.Length == 0 && Ascii.EqualsIgnoreCase(names.Real, name.Split('|')[0]));
}
