using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;
using KvNode.Scripts.Execution;
using KvNode.Scripts.Libraries;
using KvNode.Scripts.Syntax;
using KvNode.Scripts.Values;

namespace KvNode.Scripts;

/// <summary>A compiled script for <c>EVAL</c>. It never changes, so any number of threads can run it at the same time.</summary>
public sealed class Script : IRunnable
{
    /// <summary>A run only borrows a key or an argument of up to so many bytes.</summary>
    public const int BorrowedBytesMax = LuaString.UnsharedBytesMax;

    private readonly byte[] _body;
    private readonly Closure _main;

    // The parser looks the globals up, so other globals need another tree.
    private readonly Lazy<Closure> _mainOfRedis70;
    private readonly Lazy<Closure> _mainOfRedis74;
    private readonly Lazy<Closure> _mainOfRedis8;

    private Script(byte[] body, string sha1)
    {
        _body = body;
        _main = Parse(body, Environments.Current);
        _mainOfRedis70 = new(() => Parse(body, Environments.Redis70), LazyThreadSafetyMode.PublicationOnly);
        _mainOfRedis74 = new(() => Parse(body, Environments.Redis74), LazyThreadSafetyMode.PublicationOnly);
        _mainOfRedis8 = new(() => Parse(body, Environments.Redis8), LazyThreadSafetyMode.PublicationOnly);
        Sha1 = sha1;
    }

    /// <summary>The name by which <c>EVALSHA</c> calls it: 40 digits.</summary>
    public string Sha1 { get; }

    /// <summary>The script begins with a line <c>#!lua</c>. Redis is strict with such scripts, and lenient with others.</summary>
    public bool HasHeader { get; private init; }

    /// <summary>The flags of that line.</summary>
    public ScriptFlags Flags { get; private init; }

    /// <inheritdoc/>
    public ReadOnlySpan<byte> Source => _body;

    /// <summary>The name of a source for <c>EVALSHA</c>.</summary>
#pragma warning disable CA5350 // Redis chose SHA-1, and nothing here is kept secret by it.
    public static string NameOf(ReadOnlySpan<byte> source) => Convert.ToHexStringLower(SHA1.HashData(source));
#pragma warning restore CA5350

    /// <summary>The flags of a source that need not be compiled yet; none if its first line is wrong.</summary>
    public static ScriptFlags FlagsOf(ReadOnlySpan<byte> source) =>
        ScriptHeader.IsPresent(source) && ReadHeader(source, out var flags) is null ? flags : ScriptFlags.None;

    /// <param name="source">The text of the script.</param>
    /// <param name="script">Null when the text is wrong.</param>
    /// <param name="error">The error in the words of an error reply, without <c>-</c> and line end.</param>
    public static bool TryCompile(
        ReadOnlySpan<byte> source, [NotNullWhen(true)] out Script? script, [NotNullWhen(false)] out byte[]? error)
    {
        script = null;
        var flags = ScriptFlags.None;
        var hasHeader = ScriptHeader.IsPresent(source);
        var problem = hasHeader ? ReadHeader(source, out flags) : null;
        if (problem is null)
        {
            try
            {
                script = new Script(BodyOf(source), NameOf(source)) { HasHeader = hasHeader, Flags = flags };
            }
            catch (SyntaxException e)
            {
                problem = "Error compiling script (new function): " + e.Message;
            }
        }

        error = problem is null ? null : ErrorOf(problem);
        return script is not null;
    }

    /// <inheritdoc/>
    public ScriptOutcome Run(
        IScriptHost host, ReadOnlySpan<byte[]> keys, ReadOnlySpan<byte[]> arguments, in ScriptSettings settings)
    {
        var main = settings switch
        {
            { FollowsRedis70: true } => _mainOfRedis70.Value,
            { LacksJsonArrayMarks: true } => _mainOfRedis74.Value,
            { ReportsRedis8: true } => _mainOfRedis8.Value,
            _ => _main,
        };
        using var run = new ScriptRun(Environments.Of(settings).Scripts, host, settings, Sha1);
        return run.Execute(main, keys, arguments);
    }

    /// <summary>An error text as a reply: one line.</summary>
    internal static byte[] ErrorOf(string problem) => Encoding.Latin1.GetBytes("ERR " + problem.ReplaceLineEndings(" "));

    /// <summary>The source without the header. The empty line stays, so that errors name the right lines.</summary>
    internal static byte[] BodyOf(ReadOnlySpan<byte> source) =>
        (ScriptHeader.IsPresent(source) ? source[source.IndexOf((byte)'\n')..] : source).ToArray();

    private static Closure Parse(byte[] body, Environments globals) => new(Parser.Parse(body, "@user_script", globals.Scripts), []);

    /// <summary>Returns what is wrong with it, or null.</summary>
    private static string? ReadHeader(ReadOnlySpan<byte> source, out ScriptFlags flags)
    {
        const string FlagsOption = "flags=";
        flags = ScriptFlags.None;
        if (ScriptHeader.LineOf(source) is not { } line)
        {
            return "Invalid script shebang";
        }

        if (ScriptHeader.Split(line) is not { } words)
        {
            return "Invalid engine in script shebang";
        }

        if (words[0] != "#!lua")
        {
            return "Unexpected engine in script shebang: " + words[0];
        }

        foreach (var word in words.Skip(1))
        {
            if (!word.StartsWith(FlagsOption, StringComparison.Ordinal))
            {
                return "Unknown lua shebang option: " + word;
            }

            foreach (var name in word.Length == FlagsOption.Length ? [] : word[FlagsOption.Length..].Split(','))
            {
                if (!ScriptHeader.TryReadFlag(name, out var flag))
                {
                    return "Unexpected flag in script shebang: " + name;
                }

                flags |= flag;
            }
        }

        return null;
    }
}

/// <summary>A script, or a function of a library. Any number of threads can run one at the same time.</summary>
public interface IRunnable
{
    /// <summary>Its declared properties.</summary>
    ScriptFlags Flags { get; }

    /// <summary>The text of the script, or of the function's whole library, without the header.</summary>
    ReadOnlySpan<byte> Source { get; }

    /// <summary>Runs it on the calling thread, which needs 1 MiB of free stack.</summary>
    /// <param name="host">The server. Its exceptions end the run and reach the caller.</param>
    /// <param name="keys">The caller may change an array of up to <see cref="Script.BorrowedBytesMax"/> after the run. The script may keep longer ones.</param>
    /// <param name="arguments">The same holds for these.</param>
    /// <param name="settings">Limits of the run.</param>
    ScriptOutcome Run(IScriptHost host, ReadOnlySpan<byte[]> keys, ReadOnlySpan<byte[]> arguments, in ScriptSettings settings);
}
