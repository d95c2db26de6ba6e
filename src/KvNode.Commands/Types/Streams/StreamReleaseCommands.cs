using System.Text;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Observers;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>XNACK: a consumer gives pending entries back to its group.</summary>
internal static class StreamReleaseCommands
{
    public static CommandSpec[] Table { get; } =
    [
        new WriteCommand("XNACK", -7, KeySpec.At(1), CommandFlags.Fast, "stream",
            "Takes pending entries from their consumers, so that any consumer can claim them at once. Returns how many.", Release)
        {
            Syntax = "key group <SILENT | FAIL | FATAL> <IDS numids id [id ...]> [RETRYCOUNT count] [FORCE]",
            Complexity = "O(1) for each entry.",
            Since = "8.8.0",
            Level = Since.Redis8Commands,
            KeyAccess = KeyAccess.ReadWrite | KeyAccess.Update,
            Budget = BudgetRule.Never,
            Cost = new() { Records = GroupRecords.OfClaim(hasConsumer: false) },
            Event = KeyEvent.None,
            Space = SpaceUse.Frees,
        },
    ];

    private static void Release(ref WriteContext cx)
    {
        using var stream = cx.Stream(cx.Args[1]);
        if (stream.IsWrongType || !StreamClaimCommands.TryFindGroup(stream, ref cx, out var group)
            || !ReleaseRequest.TryRead(cx.Args, cx.Reply, out var request))
        {
            return;
        }

        var nobody = stream.ConsumerAt(group, StreamConsumer.Nobody);
        var released = 0;
        for (var i = 0; i < request.Ids.Count; i++)
        {
            var id = request.Ids.At(cx.Args, i);
            if (stream.TryGetPending(group, id, out var before) || (request.Forces && stream.TryGet(id, out _)))
            {
                stream.SetPending(ref group, ref nobody, id, before.Consumer, timeMs: 0, request.DeliveriesAfter(before.Count));
                released++;
            }
        }

        if (released > 0)
        {
            stream.Save(group, ref nobody);
            stream.Save(ref group);
        }

        cx.Reply.Integer(released);
    }

    /// <summary>The arguments of XNACK behind the group.</summary>
    private struct ReleaseRequest
    {
        private bool _isSilent;
        private long? _deliveries;
        private IdList _ids;

        public readonly IdList Ids => _ids;

        /// <summary>Releases entries that are not pending too.</summary>
        public bool Forces { get; private set; }

        public static bool TryRead(CommandArgs args, RespWriter reply, out ReleaseRequest request)
        {
            request = new ReleaseRequest { _isSilent = Is(args[3], "SILENT"u8), _deliveries = Is(args[3], "FATAL"u8) ? long.MaxValue : null };
            if (!request._isSilent && request._deliveries is null && !Is(args[3], "FAIL"u8))
            {
                return reply.Refuse("ERR mode must be SILENT, FAIL, or FATAL"u8);
            }

            for (var i = 4; i < args.Count; i++)
            {
                if (!request.TryReadOption(args, ref i, reply))
                {
                    return false;
                }
            }

            return request._ids.Count > 0 ? request._ids.AreRight(args, reply) : reply.Refuse("ERR syntax error, expected IDS keyword"u8);
        }

        public readonly long DeliveriesAfter(long before) => _deliveries ?? (_isSilent ? Math.Max(before - 1, 0) : before);

        private static bool Is(ReadOnlySpan<byte> word, ReadOnlySpan<byte> option) => Ascii.EqualsIgnoreCase(word, option);

        private bool TryReadOption(CommandArgs args, ref int at, RespWriter reply)
        {
            var hasMore = at + 1 < args.Count;
            if (hasMore && Is(args[at], "IDS"u8))
            {
                return IdList.TryRead(args, ref at, reply, "ERR numids must be a positive integer"u8, "ERR number of IDs doesn't match numids"u8, out _ids);
            }

            if (hasMore && Is(args[at], "RETRYCOUNT"u8))
            {
                var isNumber = CommandNumbers.TryParse(args[++at], out var count);
                _deliveries = count;
                return (isNumber && count >= 0) || reply.Refuse(isNumber ? "ERR Invalid RETRYCOUNT value, must be >= 0"u8 : RespError.NotInteger);
            }

            if (Is(args[at], "FORCE"u8))
            {
                Forces = true;
                return true;
            }

            RespError.Naming(reply, "ERR Unrecognized XNACK option '"u8, args[at], "'"u8, default, default);
            return false;
        }
    }
}
