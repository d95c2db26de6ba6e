using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;
using KvNode.Shards.Moves.Core;
using KvNode.Shards.Records;

namespace KvNode.Shards.Moves;

/// <summary>The steps of a move as commands. A step of the target has the same words on a shard link and in the log.</summary>
/// <remarks>PERSISTED and ON THE WIRE. <see cref="MoveLogCommands"/> has the syntax.
/// <code>
/// answer = status offset message [clock level digest]
/// </code>
/// An open import has no message. There the word carries <see cref="ShardTraits.Inventory"/>.
/// In the answer to a piece it carries <see cref="TargetAnswer.IsBusy"/>.</remarks>
internal static class MoveWords
{
    public const string Add = "MOVE.ADD";
    public const string Cancel = "MOVE.CANCEL";
    public const string Begin = "MOVE.BEGIN";
    public const string Seal = "MOVE.SEAL";
    public const string End = "MOVE.END";
    public const string Open = "MOVE.OPEN";
    public const string Piece = "MOVE.PIECE";
    public const string Closing = "MOVE.CLOSING";
    public const string Take = "MOVE.TAKE";
    public const string Drop = "MOVE.DROP";
    public const string Trim = "MOVE.TRIM";
    public const string Trimmed = "MOVE.TRIMMED";

    /// <summary>No step, and in no log. The reply to <c>MOVE.ROOM bytes</c> is an array of the reason why they do not fit, or an empty one.</summary>
    public const string Room = "MOVE.ROOM";

    // In the place of the inventory, in an answer that has none.
    private const string Busy = "busy";

    public static byte[] Encode(SourceStep step) => step switch
    {
        SourceStep.End end => Encode(End, end.Job, end.Attempt, (long)end.Decision, end.Fails ? 1L : 0L, end.Message),
        SourceStep.Begin => Encode(Begin, step.Job, step.Attempt),
        SourceStep.Seal => Encode(Seal, step.Job, step.Attempt),
    };

    public static byte[] Encode(TargetStep step) => step switch
    {
        TargetStep.Open open => Encode(Open, step.Source, step.Attempt, open.Job, open.Slots, open.WasAnswered ? 1 : 0),
        TargetStep.Piece piece => Encode(Piece, step.Source, step.Attempt, piece.Offset, piece.Changes),
        TargetStep.Take take => Encode(Take, step.Source, step.Attempt, take.Offset, take.Seal.Revision, take.Seal.ClockMs, take.Seal.Epoch),
        TargetStep.Drop drop => Encode(Drop, step.Source, step.Attempt, drop.Reason),
        TargetStep.Closing => Encode(Closing, step.Source, step.Attempt),
    };

    public static byte[] Encode(TargetAnswer answer) => answer.Traits is { } traits
        ? Encode((long)answer.Status, answer.Offset, HasInventory(answer.Status) ? traits.Inventory : answer.Message, traits.ClockMs, (long)traits.Level, traits.Digest)
        : Encode((long)answer.Status, answer.Offset, answer.IsBusy && HasInventory(answer.Status) ? Busy : answer.Message);

    /// <summary>An array of strings in RESP.</summary>
    public static byte[] Encode(params ReadOnlySpan<object> words)
    {
        var bytes = new byte[words.Length][];
        for (var i = 0; i < words.Length; i++)
        {
            bytes[i] = words[i] as byte[] ?? ShardWords.Of(FormattableString.Invariant($"{words[i]}"));
        }

        return CommandArgs.Encode(bytes);
    }

    public static SourceStep SourceStepOf(byte[][] words) => Text(words[0]) switch
    {
        Begin => new SourceStep.Begin(Number(words[1]), Number(words[2])),
        Seal => new SourceStep.Seal(Number(words[1]), Number(words[2])),
        _ => new SourceStep.End(Number(words[1]), Number(words[2]), (Decision)Number(words[3]), Fails: Number(words[4]) != 0, Text(words[5])),
    };

    /// <param name="words">As many as the step has.</param>
    /// <exception cref="IOException">One is malformed.</exception>
    public static TargetStep TargetStepOf(byte[][] words)
    {
        var (source, attempt) = (ShardWords.NumberOf(words[1]), Number(words[2]));
        return Text(words[0]) switch
        {
            Open => new TargetStep.Open(source, attempt, Number(words[3]), SlotsOf(words[4]), WasAnswered: Number(words[5]) != 0),
            Piece => new TargetStep.Piece(source, attempt, Number(words[3]), words[4]),
            Take => new TargetStep.Take(source, attempt, Number(words[3]), new Counters(Number(words[4]), Number(words[5]), ShardWords.NumberOf(words[6]))),
            Drop => new TargetStep.Drop(source, attempt, Text(words[3])),
            _ => new TargetStep.Closing(source, attempt),
        };
    }

    /// <exception cref="IOException">It is an error, or no answer.</exception>
    public static TargetAnswer AnswerOf(ServerReply reply)
    {
        var words = ShardWords.In(ShardWords.Require(reply)) is { Length: 3 or 6 } all ? all : throw new IOException("the answer to a step of a move is malformed");
        var status = (ImportStatus)Number(words[0]);
        var (message, inventory) = HasInventory(status) ? ("", Text(words[2])) : (Text(words[2]), "");
        return new TargetAnswer(status, Number(words[1]), message)
        {
            Traits = words.Length == 3 ? null : new ShardTraits(Number(words[3]), (int)Number(words[4]), Text(words[5]), inventory),
            IsBusy = words.Length == 3 && inventory == Busy,
        };
    }

    public static long Number(ReadOnlySpan<byte> word) => (long)ShardWords.NumberOf(word);

    public static string Text(ReadOnlySpan<byte> word) => Encoding.UTF8.GetString(word);

    /// <exception cref="IOException">It names no slots.</exception>
    public static SlotSet SlotsOf(ReadOnlySpan<byte> word) =>
        SlotSet.TryParse(Text(word), out var slots) && slots is { IsEmpty: false, HasAnchor: false } ? slots : throw new IOException("the slots of a move are malformed");

    private static bool HasInventory(ImportStatus status) => status is ImportStatus.Open or ImportStatus.Closing;
}
