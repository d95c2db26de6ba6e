using System.Globalization;
using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>The commands by which a master of a Redis Cluster tells its replicas of an atomic migration of slots.</summary>
/// <remarks><code>
/// Redis 8:   CLUSTER SYNCSLOTS CONF ASM-TASK "name:source:target:import|migrate:state:first-last first-last ..."
///            TRIMSLOTS RANGES count first last ...                  it deletes the keys of slots that it does not have
/// Valkey 9:  CLUSTER SYNCSLOTS ESTABLISH SOURCE id NAME name SLOTSRANGE first last ...
///            CLUSTER SYNCSLOTS FINISH STATE state NAME name ...
/// </code>
/// Between the beginning and the end of an import, the keys come as commands that make them from nothing.</remarks>
internal static class SlotMigration
{
    /// <summary>The command changes no key.</summary>
    public static bool IsNote(CommandArgs args) => args.Count > 2 && Ascii.EqualsIgnoreCase(args[0], "CLUSTER"u8) && Ascii.EqualsIgnoreCase(args[1], "SYNCSLOTS"u8);

    public static bool IsTrim(CommandArgs args) => args.Count > 2 && Ascii.EqualsIgnoreCase(args[0], "TRIMSLOTS"u8);

    /// <summary>Valkey's command that deletes the keys of a slot.</summary>
    public static bool IsFlush(CommandArgs args) => args.Count > 2 && Ascii.EqualsIgnoreCase(args[0], "CLUSTER"u8) && Ascii.EqualsIgnoreCase(args[1], "FLUSHSLOT"u8);

    /// <exception cref="SourceException">They are no slots.</exception>
    public static SlotRange[] SlotsOfTrim(CommandArgs args) => Ranges(WordsOf(args)[3..]);

    /// <summary>The import of which a note tells, and its slots: none if it has ended. Null: the note tells of something else.</summary>
    /// <exception cref="SourceException">They are no slots.</exception>
    public static (string Name, SlotRange[] Slots)? ImportOf(CommandArgs note) => WordsOf(note)[2..] switch
    {
        ["CONF", "ASM-TASK", var task] when task.Split(':') is [var name, _, _, "import", var state, var slots] =>
            (name, state is "completed" or "failed" or "canceled" ? [] : Ranges(slots.Split(' ', '-'))),
        ["ESTABLISH", "SOURCE", _, "NAME", var name, "SLOTSRANGE", .. var slots] => (name, Ranges(slots)),
        ["FINISH", "STATE", _, "NAME", var name, ..] => (name, []),
        _ => null,
    };

    /// <returns>The id of the master that the slots leave; null: it is no note of Redis 8.</returns>
    public static string? OldMasterOf(CommandArgs note) =>
        WordsOf(note)[2..] is ["CONF", "ASM-TASK", var task] && task.Split(':') is [_, var source, ..] ? source : null;

    /// <param name="numbers">First and last slots by turns.</param>
    /// <exception cref="SourceException">They are no slots.</exception>
    public static SlotRange[] Ranges(string[] numbers) =>
        [.. numbers.Chunk(2).Select(static pair => new SlotRange(SlotOf(pair[0]), SlotOf(pair[^1])))];

    private static string[] WordsOf(CommandArgs args) => Array.ConvertAll(args.CopyFrom(0), Encoding.Latin1.GetString);

    private static int SlotOf(string text) => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var slot) && slot < ClusterSlots.Count
        ? slot
        : throw new SourceException($"its stream is damaged: '{text}' is no slot");
}
