using System.Security.Cryptography;
using System.Text;
using KvNode.Commands;
using KvNode.Commands.Scripting;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Shards.Records;

/// <summary>The users, functions, loaded scripts and settings that a new shard gets from the one that it meets.</summary>
/// <remarks>PERSISTED in the log, as the words of a RESP array, three for each item:
/// <code>
/// "user" name rules      "function" key value      "script" sha1 source      "settings" "" text      "line" key record
/// </code></remarks>
internal static class SharedState
{
    private const int ItemWords = 3;
    private const string User = "user";
    private const string Function = "function";
    private const string Script = "script";
    private const string Settings = "settings";
    private const string Line = "line";

    /// <summary>Equal for two shards with the same functions, and users with the same rules in the same order.</summary>
    public static string ExactDigest(KeyspaceView view, ClusterState state) =>
        HashOf(CommandArgs.Encode([.. Words(User, Users(view, state)), .. Words(Function, SystemDatabase.ReadAll(view, FunctionStore.LetterOfFunctions))]));

    /// <summary>A line for each user and function: its kind, its name, and a hash that does not depend on the order of rules. ON THE WIRE.</summary>
    public static string Inventory(KeyspaceView view, ClusterState state) => string.Join('\n',
    [
        .. state.Users.In(view).Values.Select(static user => $"{User} '{user.Name}' {HashOf(Encoding.Latin1.GetBytes(user.Rights.Canonical))}"),
        .. SystemDatabase.ReadAll(view, FunctionStore.LetterOfFunctions)
            .Select(static function => $"{Function} '{Encoding.Latin1.GetString(function.Item1.AsSpan(FunctionStore.LetterOfFunctions.Length))}' {HashOf(function.Item2)}"),
    ]);

    /// <summary>For the shard's record: the <see cref="ExactDigest"/>, and a blank and a hash of the <see cref="Inventory"/>.</summary>
    public static string Digest(IFeatureHost host)
    {
        using var view = host.OpenView();
        return $"{ExactDigest(view, host.State)} {HashOf(Encoding.Latin1.GetBytes(Inventory(view, host.State)))}";
    }

    /// <summary>Compares two results of <see cref="Digest"/>. A new shard has none for a moment.</summary>
    public static bool Differ(string digest, string other) =>
        digest.Length > 0 && other.Length > 0 && !digest.Split(' ').Intersect(other.Split(' '), StringComparer.Ordinal).Any();

    /// <exception cref="IOException">It is too large for one entry.</exception>
    public static byte[] Read(IFeatureHost host)
    {
        using var view = host.OpenView();
        byte[][] words =
        [
            .. Words(User, Users(view, host.State)), .. Words(Function, SystemDatabase.ReadAll(view, FunctionStore.Letters)),
            .. Words(Script, ScriptStore.Loaded(view)), .. Words(Settings, [([], ClusterSettings.In(view).ToText())]),
            .. Words(Line, LineRecord.AllIn(view).Select(static line => (Encoding.Latin1.GetBytes(line.Key), line.Record.Encode()))),
        ];
        return words.Sum(static word => (long)word.Length) <= ShardLimits.ShardSharedBytesMax ? CommandArgs.Encode(words)
            : throw new IOException($"its users, functions and scripts have more than {ShardLimits.ShardSharedBytesMax} bytes: SCRIPT FLUSH removes the scripts");
    }

    /// <summary>Replaces users, functions and settings, and adds the scripts.</summary>
    /// <param name="shared">Made by <see cref="Read"/>.</param>
    public static void Apply(ref WriteContext cx, ReadOnlySpan<byte> shared)
    {
        var items = CommandReader.Parse(shared).CopyFrom(0).Chunk(ItemWords).ToLookup(static item => Encoding.ASCII.GetString(item[0]), StringComparer.Ordinal);
        cx.State.Users.Replace(cx.Db, [.. items[User].Select(static item => (Encoding.Latin1.GetString(item[1]), item[2]))]);
        foreach (var item in cx.Level >= Since.LineRecords ? items[Line] : [])
        {
            LineRecord.Adopt(cx.Db, Encoding.Latin1.GetString(item[1]), LineRecord.Decode(item[2]));
        }

        cx.State.Sink?.WatchFunctions(cx.Db);
        FunctionStore.Clear(cx.Db);
        foreach (var item in items[Function])
        {
            using var system = new SystemDatabase(cx.Db);
            cx.Db.SetString(item[1], item[2]);
        }

        foreach (var item in items[Script])
        {
            _ = ScriptStore.Add(cx.Db, item[1], item[2], isLoaded: true);
        }

        var settings = ClusterSettings.In(cx.Db).WithShared(items[Settings].Single()[2]);
        settings.Save(cx.Db);
        cx.State.TakeSettings(settings, cx.Db, cx.Channels, cx.Stats);
    }

    private static string HashOf(byte[] bytes) => Convert.ToHexStringLower(SHA256.HashData(bytes).AsSpan(0, 16));

    private static IEnumerable<(byte[], byte[])> Users(KeyspaceView view, ClusterState state) =>
        state.Users.In(view).Values.Select(static user => (Encoding.Latin1.GetBytes(user.Name), UserDirectory.RecordOf(user.Rights)));

    private static IEnumerable<byte[]> Words(string kind, IEnumerable<(byte[] Name, byte[] Value)> items) =>
        items.SelectMany(item => (byte[][])[ShardWords.Of(kind), item.Name, item.Value]);
}
