using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;

namespace KvNode.Server.Admin;

/// <summary>Runs a <see cref="ClientRequest"/> at all members that it may concern. It fails unless each of them answers, but a list
/// leaves out a member that the leader has lost too.</summary>
/// <remarks>ON THE WIRE, little-endian.
/// <code>
/// argument         = i64 caller, i64 first id, the command
/// answer of LIST   = i64 first id of the next page or 0, lines
/// answer of others = i64 changed connections
/// </code></remarks>
internal static class MemberClients
{
    private const int FirstIdOffset = sizeof(long);
    private const int CommandOffset = FirstIdOffset + sizeof(long);

    public static MemberQuestion Question { get; } = new("connections", ArgumentShape.AtLeast(CommandOffset + 1), firstRelease: "1.3.0");

    public static async ValueTask RunAsync(AsyncContext cx)
    {
        // Thousands of connections take too long for a socket loop.
        await Task.Yield();
        var command = CommandArgs.Encode(cx.Args);
        if (Question.Name.Length + CommandOffset + command.Length > IPeerNotes.BytesMax)
        {
            RespError.Because(cx.Reply, $"the filters are longer than {IPeerNotes.BytesMax >> 10} KiB, which is the most at the balancer port");
            return;
        }

        if (ClientRequest.Read(new ClientCall(CommandReader.Parse(command), cx.Reply, cx.Control, cx.Client.Id) { IsClusterWide = true }) is not { } request)
        {
            return;
        }

        var status = cx.Control.Status;
        var others = status.Members.Where(member => member.Id != status.NodeId && request.Filter.Ids?.Any(id => ClientIds.MayBelongTo(id, member.Id)) != false);
        var parts = await Task.WhenAll(others.Select(member => AskAsync(cx, member, command, request.Action)));
        var problems = string.Join("; ", parts.Select(static part => part.Problem).OfType<string>());
        if (request.Action == ClientAction.List)
        {
            AnswerList(cx, request, parts, problems);
            return;
        }

        var changed = request.Change(cx.Control, cx.Connection) + parts.Sum(static part => part.Changed);
        if (problems.Length > 0)
        {
            cx.Reply.Error(Encoding.UTF8.GetBytes($"UNKNOWN {problems}; affected connections at the other members: {changed}"));
        }
        else
        {
            request.Answer(cx.Reply, changed);
        }
    }

    /// <param name="node">Null: it has not begun to take clients.</param>
    public static byte[] Answer(INodeControl? node, ReadOnlySpan<byte> argument)
    {
        if (node is null)
        {
            return Encode(0, []);
        }

        using var refusal = new RespWriter();
        var caller = BinaryPrimitives.ReadInt64LittleEndian(argument);
        var args = CommandReader.Parse(argument[CommandOffset..].ToArray());
        return ClientRequest.Read(new ClientCall(args, refusal, node, caller) { IsClusterWide = true, IsForwarded = true }) switch
        {
            null => [],
            { Action: ClientAction.List } request => PageOf(request.ClientsAt(node), BinaryPrimitives.ReadInt64LittleEndian(argument[FirstIdOffset..])),
            var request => Encode(request.Change(node, caller: null), []),
        };
    }

    private static void AnswerList(AsyncContext cx, ClientRequest request, Part[] parts, string problems)
    {
        if (problems.Length > 0)
        {
            RespError.Because(cx.Reply, $"the list would be incomplete: {problems}");
            return;
        }

        var lines = new ArrayBufferWriter<byte>();
        foreach (var client in request.ClientsAt(cx.Control))
        {
            lines.Write(LineOf(client));
        }

        Array.ForEach(parts, part => lines.Write(part.Lines.Span));
        cx.Reply.VerbatimText(lines.WrittenSpan);
    }

    private static async Task<Part> AskAsync(AsyncContext cx, RaftMember member, byte[] command, ClientAction action)
    {
        var engine = cx.Control.Engine!;
        var lines = new ArrayBufferWriter<byte>();
        var number = 0L;
        do
        {
            cx.Gone.ThrowIfCancellationRequested();
            var question = Question.Encode(Encode(cx.Client.Id, Encode(number, command)));
            var answer = await engine.AskHostAsync(member.Id, question);
            if (answer is null && action == ClientAction.List && await LeaderLinks.IsLostAsync(engine, member.Id))
            {
                return default;
            }

            if (answer is not { Length: >= sizeof(long) })
            {
                var reason = answer is null ? "does not answer" : "is not ready";
                return new Part { Problem = $"member {member.Address} {reason}" };
            }

            number = BinaryPrimitives.ReadInt64LittleEndian(answer);
            lines.Write(answer.AsSpan(sizeof(long)));
        }
        while (action == ClientAction.List && number != 0);
        return new Part { Changed = number, Lines = lines.WrittenMemory };
    }

    private static byte[] PageOf(IEnumerable<ClientInfo> clients, long firstId)
    {
        var lines = new ArrayBufferWriter<byte>();
        foreach (var client in clients.Where(client => client.IdInCluster >= firstId).OrderBy(static client => client.IdInCluster))
        {
            var line = LineOf(client);
            if (sizeof(long) + lines.WrittenCount + line.Length > IPeerNotes.BytesMax)
            {
                return Encode(client.IdInCluster, lines.WrittenSpan);
            }

            lines.Write(line);
        }

        return Encode(0, lines.WrittenSpan);
    }

    private static byte[] LineOf(ClientInfo client) => Encoding.UTF8.GetBytes(client.Describe(client.Ids, Limits.ListedNameLengthMax) + "\n");

    private static byte[] Encode(long number, ReadOnlySpan<byte> rest)
    {
        var bytes = new byte[sizeof(long) + rest.Length];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, number);
        rest.CopyTo(bytes.AsSpan(sizeof(long)));
        return bytes;
    }

    /// <summary>One member's part of the result.</summary>
    private readonly record struct Part(long Changed, ReadOnlyMemory<byte> Lines, string? Problem);
}
