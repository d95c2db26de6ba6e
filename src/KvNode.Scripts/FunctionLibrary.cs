using KvNode.Scripts.Execution;
using KvNode.Scripts.Libraries;
using KvNode.Scripts.Syntax;
using KvNode.Scripts.Values;

namespace KvNode.Scripts;

/// <summary>A function of a library, for <c>FCALL</c> and <c>FUNCTION LIST</c>.</summary>
/// <param name="Name">By which it is called.</param>
/// <param name="Description">Null when the library gives none.</param>
/// <param name="Flags">Its declared properties.</param>
public sealed record LibraryFunction(string Name, byte[]? Description, ScriptFlags Flags)
{
    /// <summary>The flags in the words of the library.</summary>
    public IReadOnlyList<string> FlagNames => ScriptHeader.NamesOf(Flags);
}

/// <summary>The result of loading a library.</summary>
/// <param name="Library">Null when the source is wrong.</param>
/// <param name="Error">The error in the words of an error reply, without <c>-</c> and line end. Empty when there is none.</param>
/// <param name="Steps">Steps used.</param>
/// <param name="Bytes">Memory used.</param>
/// <param name="Defect">The interpreter is wrong: the exception, for the log.</param>
public readonly record struct LibraryOutcome(
    FunctionLibrary? Library, byte[] Error, long Steps = 0, long Bytes = 0, Exception? Defect = null, bool IsOutOfBudget = false);

/// <summary>A compiled library of functions. It never changes, so any number of threads can run it at the same time.</summary>
/// <remarks>
/// Each call runs the library's source first. Variables outside its functions therefore begin anew: were they kept, nodes that
/// started at different moments would have different ones.
/// </remarks>
public sealed class FunctionLibrary
{
    private readonly byte[] _body;
    private readonly Closure _main;
    private readonly ScriptEnvironment _globals;
    private readonly Dictionary<string, IRunnable> _byName = new(StringComparer.OrdinalIgnoreCase);

    private FunctionLibrary(string name, byte[] body, Closure main, IReadOnlyList<LibraryFunction> functions, in ScriptSettings settings)
    {
        FollowsRedis70 = settings.FollowsRedis70;
        LacksJsonArrayMarks = settings.LacksJsonArrayMarks;
        ReportsRedis8 = settings.ReportsRedis8;
        _globals = Environments.Of(settings).Functions;
        Name = name;
        Functions = functions;
        _body = body;
        _main = main;
        foreach (var function in functions)
        {
            _ = _byName.TryAdd(function.Name, new Runnable(this, function));
        }
    }

    public string Name { get; }

    public IReadOnlyList<LibraryFunction> Functions { get; }

    /// <summary>It was loaded with <see cref="ScriptSettings.FollowsRedis70"/>. It keeps those globals, because they may decide which functions it
    /// registers.</summary>
    public bool FollowsRedis70 { get; }

    /// <summary>The same for <see cref="ScriptSettings.LacksJsonArrayMarks"/>.</summary>
    public bool LacksJsonArrayMarks { get; }

    /// <summary>The same for <see cref="ScriptSettings.ReportsRedis8"/>.</summary>
    public bool ReportsRedis8 { get; }

    /// <summary>The name that a source gives its library; null when its first line is wrong.</summary>
    public static string? NameOf(ReadOnlySpan<byte> source) => ReadHeader(source, out var name) is null ? name : null;

    /// <summary>Compiles a library and runs it once, so that it registers its functions.</summary>
    /// <param name="source">Its first line is <c>#!lua name=...</c></param>
    /// <param name="host">Takes the lines of <c>redis.log</c>. A library cannot run commands while it is loaded.</param>
    /// <param name="settings">Limits of the run.</param>
    public static LibraryOutcome Load(ReadOnlySpan<byte> source, IScriptHost host, in ScriptSettings settings)
    {
        if (ReadHeader(source, out var name) is { } problem)
        {
            return new LibraryOutcome(null, Script.ErrorOf(problem));
        }

        try
        {
            var body = Script.BodyOf(source);
            return Register(name, body, new Closure(Parser.Parse(body, "@user_function", Environments.Of(settings).Functions), []), host, settings);
        }
        catch (SyntaxException e)
        {
            return new LibraryOutcome(null, Script.ErrorOf("Error compiling function: " + e.Message));
        }
    }

    /// <summary>One of the functions, whose name may be in any letter case; null when there is none.</summary>
    public IRunnable? Find(string function) => _byName.GetValueOrDefault(function);

    private static LibraryOutcome Register(string name, byte[] body, Closure main, IScriptHost host, in ScriptSettings settings)
    {
        // A stored library is loaded again at later cluster levels, and must have the same functions then.
        using var run = new ScriptRun(Environments.Of(settings).Functions, host, settings with { HasUnguardedMath = true }, "");
        var problem = run.Load(main, out var abort);
        LibraryFunction[] functions = [.. run.Machine.Functions.Select(static function =>
            new LibraryFunction(function.Name, function.Description?.Bytes, function.Flags))];
        problem = problem is not null ? "Error registering functions: " + problem
            : functions.Length == 0 ? "No functions registered"
            : null;
        return new LibraryOutcome(
            problem is null ? new FunctionLibrary(name, body, main, functions, settings) : null,
            problem is null ? [] : Script.ErrorOf(problem),
            run.Machine.StepsUsed,
            run.Machine.BytesUsed,
            Defect: abort is BudgetException ? null : abort,
            IsOutOfBudget: abort is BudgetException);
    }

    /// <summary>Returns what is wrong with it, or null.</summary>
    private static string? ReadHeader(ReadOnlySpan<byte> source, out string name)
    {
        const string NameOption = "name=";
        name = "";
        if (!ScriptHeader.IsPresent(source))
        {
            return "Missing library metadata";
        }

        if (ScriptHeader.LineOf(source) is not { } line || ScriptHeader.Split(line) is not { } words)
        {
            return "Invalid library metadata";
        }

        var options = words.Skip(1).ToArray();
        if (options.FirstOrDefault(static word => !word.StartsWith(NameOption, StringComparison.OrdinalIgnoreCase)) is { } unknown)
        {
            return "Invalid metadata value given: " + unknown;
        }

        if (options.Length != 1)
        {
            return options.Length == 0
                ? "Library name was not given"
                : "Invalid metadata value, name argument was given multiple times";
        }

        name = options[0][NameOption.Length..];
        var engine = words[0][2..];
        return !FunctionRegistration.IsName(name)
            ? FunctionRegistration.NameProblem
            : engine.Equals("lua", StringComparison.OrdinalIgnoreCase) ? null : $"Engine '{engine}' not found";
    }

    private sealed class Runnable(FunctionLibrary library, LibraryFunction function) : IRunnable
    {
        public ScriptFlags Flags => function.Flags;

        public ReadOnlySpan<byte> Source => library._body;

        public ScriptOutcome Run(
            IScriptHost host, ReadOnlySpan<byte[]> keys, ReadOnlySpan<byte[]> arguments, in ScriptSettings settings)
        {
            using var run = new ScriptRun(library._globals, host, settings, function.Name);
            return run.Execute(library._main, function.Name, keys, arguments);
        }
    }
}
