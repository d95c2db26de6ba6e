using KvNode.Conformance.SameAsRedis;
using KvNode.Testing;

namespace KvNode.Conformance.Processors;

/// <summary>Seeded commands of all types, whose results stay in the state.</summary>
/// <remarks>
/// A comparison of the last states misses a wrong value that a later command has replaced, and each wrong reply that a script could have stored.
/// So half of the commands run in a script, which records the reply in a hash under the number of its step. Each member runs that script for itself.
/// The other half runs directly, and a step after each pipeline records the payloads of its keys.
/// </remarks>
internal sealed class MixedLoad(Random random)
{
    public const int ResultsDatabase = 9;
    public const string ResultsKey = "results";

    private const int PipelineCommands = 50;
    private const int PipelinesPerFamily = 3;
    private const int NumberRounds = 15;
    private const int Scripts = 300;
    private const int Operands = 40;
    private const int Documents = 400;

    // The first argument is the step, and the others are those of "run". MessagePack keeps all bits of a double.
    private static readonly string Recorder = $$"""
        local result = run(unpack(ARGV, 2))
        local packed = cmsgpack.pack(result)
        redis.call('SELECT', {{ResultsDatabase}})
        redis.call('HSET', '{{ResultsKey}}', ARGV[1], #packed > 200 and packed:sub(1, 160) .. redis.sha1hex(packed) or packed)
        return type(result) == 'table' and result.err and result or 1
        """;

    private const string Call = "redis.setresp(3) return redis.pcall(...)";

    private const string DumpKeys = """
        local all = {}
        for database = 0, 2 do
            redis.call('SELECT', database)
            for _, key in ipairs(redis.call('KEYS', (...))) do all[#all + 1] = key .. '=' .. redis.sha1hex(redis.call('DUMP', key)):sub(1, 8) end
        end
        return all
        """;

    // These have no data, or would lock the test out.
    private static readonly string[] OtherFamilies = ["connections", "messages", "operations", "users"];

    // These would remove the results or the indexes, or need a second server.
    private static readonly string[] OtherCommands = ["FLUSHALL", "FLUSHDB", "SWAPDB", "<other>"];

    private readonly List<string> _steps = [];
    private readonly Dictionary<string, string?> _errors = new(StringComparer.Ordinal);

    /// <summary>What each step has done, by its number.</summary>
    public IReadOnlyList<string> Steps => _steps;

    public int Commands { get; private set; }

    /// <summary>Creates the series and the indexes, and tries each write of the command table.</summary>
    public void SendFirst(RespClient client)
    {
        Assert.All(Pipeline(client, [.. NumberForms.Setup.Concat(IndexedDocuments.Indexes).Select(Script.Words)]), static reply => Assert.False(reply.IsError, reply.Text));
        var words = new RowWords(client);
        var keys = WriteRowCases.Keys.Replace("FLUSHALL", "PDEL ?", StringComparison.Ordinal).Split([';', '\n'], StringSplitOptions.TrimEntries);
        foreach (var line in WriteRowCases.All.Concat(WriteRowCases.OfJson).Concat(WriteRowCases.OfOtherModules).Where(IsHarmless))
        {
            _ = Pipeline(client, Array.ConvertAll(keys, words.Of));
            foreach (var command in line.Split("; "))
            {
                _ = Pipeline(client, [words.Of(command)]);
            }

            RecordKeys(client, "?", line);
        }
    }

    public void SendRound(RespClient client)
    {
        SendFamilies(client);
        SendNumbers(client);
        SendScripts(client);
        SendDocuments(client);
    }

    public void SendNumbers(RespClient client)
    {
        for (var round = 0; round < NumberRounds; round++)
        {
            var forms = NumberForms.Commands.ToArray();
            random.Shuffle(forms);
            foreach (var (form, reply) in forms.Zip(SendForms(client, forms, "n:*")))
            {
                Count(form, reply);
            }
        }
    }

    public void SendRecorded(RespClient client, string command) => Assert.Equal(":1", client.Text(Recorded(command, Call, Script.Words(command))));

    /// <summary>A form that always fails would test nothing.</summary>
    public void RequireEachFormHasSucceeded()
    {
        var failures = string.Join('\n', _errors.Where(static pair => pair.Value is not null).Select(static pair => $"{pair.Key}: {pair.Value}"));
        Assert.True(failures.Length == 0, $"these have never succeeded:\n{failures}");
    }

    private static bool IsHarmless(string command) => !OtherCommands.Any(other => command.Contains(other, StringComparison.Ordinal));

    /// <summary>Each family has keys of its own, so that they have its type, and stay until the end.</summary>
    private void SendFamilies(RespClient client)
    {
        foreach (var (i, family) in Family.All.Where(static family => family.Random.Length > 0 && !OtherFamilies.Contains(family.Name, StringComparer.Ordinal)).Index())
        {
            string[] forms = [.. family.Random.Where(IsHarmless).Select(form => form.Replace("{key}", $"f{i}:{{key}}", StringComparison.Ordinal))];
            for (var pipeline = 0; pipeline < PipelinesPerFamily; pipeline++)
            {
                _ = SendForms(client, random.GetItems(forms, PipelineCommands), $"f{i}:*");
            }
        }
    }

    private void SendScripts(RespClient client)
    {
        // The generator's own result has 14 digits of a number.
        const string Watch = "local seen = {} local function watch(v) seen[#seen + 1] = type(v) == 'number' and struct.pack('d', v) or nil return v end";
        var generator = new ScriptGenerator((ulong)random.NextInt64(), isWatched: true);
        for (var i = 0; i < Scripts; i++)
        {
            var script = generator.Next();
            Count("generated scripts", Pipeline(client, [Recorded(script, $"{Watch} local text = (function() {script} end)() return {{text, seen}}", [])])[0]);
        }

        foreach (var expression in NumberForms.Expressions)
        {
            var body = NumberForms.BodyOf(expression);
            var operands = Enumerable.Range(0, Operands).Select(_ => Script.Fill("{any double} {any double} {count}", random)).Append(NumberForms.PlainOperands);
            Array.ForEach(Pipeline(client, [.. operands.Select(words => Recorded($"{expression} of {words}", body, Script.Words(words)))]), reply => Count(expression, reply));
        }
    }

    private void SendDocuments(RespClient client)
    {
        var documents = new IndexedDocuments(random);
        for (var sent = 0; sent < Documents; sent += PipelineCommands)
        {
            var writes = Enumerable.Range(0, PipelineCommands).SelectMany(_ => documents.Next());
            Assert.All(Pipeline(client, [.. writes]), static reply => Assert.False(reply.IsError, reply.Text));
        }

        Assert.All(IndexedDocuments.Indexes, create => Assert.NotEqual(0, client.Call("FT.SEARCH", create.Split(' ')[1], "*", "LIMIT", 0, 0, "TIMEOUT", 300_000)[0].Integer));
    }

    private RespValue[] SendForms(RespClient client, string[] forms, string pattern)
    {
        var commands = Array.ConvertAll(forms, form => Script.Fill(form, random));
        var replies = Pipeline(client, Array.ConvertAll(commands, command => random.Next(2) == 0 ? Script.Words(command) : Recorded(Cut(command), Call, Script.Words(command))));

        // A transaction may be open, and another database selected.
        Assert.Equal("+RESET", client.Text("RESET"));
        RecordKeys(client, pattern, string.Join("; ", commands.Select(Cut)));
        return replies;

        static string Cut(string command) => command[..Math.Min(command.Length, 200)];
    }

    private void RecordKeys(RespClient client, string pattern, string commands) =>
        Assert.Equal(":1", client.Text(Recorded($"the keys after {commands}", DumpKeys, [pattern])));

    /// <summary>The next step: a script that records what a function returns.</summary>
    private RespArgument[] Recorded(string description, string body, RespArgument[] arguments)
    {
        _steps.Add(description);
        return ["EVAL", $"local function run(...) {body} end {Recorder}", 0, _steps.Count - 1, .. arguments];
    }

    private RespValue[] Pipeline(RespClient client, RespArgument[][] commands)
    {
        Commands += commands.Length;
        Array.ForEach(commands, words => client.Send(words));
        client.Flush();
        return Array.ConvertAll(commands, _ => client.Read());
    }

    /// <summary>Keeps the first error of a form until it succeeds once.</summary>
    private void Count(string form, RespValue reply)
    {
        if (reply.IsError)
        {
            _ = _errors.TryAdd(form, reply.Text);
        }
        else
        {
            _errors[form] = null;
        }
    }
}
