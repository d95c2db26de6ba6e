using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Search.Aggregates;
using KvNode.Search.Schemas;

namespace KvNode.Search.Indexes;

/// <summary>One FT.CURSOR, for a cursor of this node or of another member.</summary>
/// <param name="Count">Null: as many rows as the last page had.</param>
internal sealed record CursorCall(bool Reads, byte[] Index, long Id, int? Count)
{
    public static void Run(ref LocalContext cx)
    {
        var cursors = cx.Node.State.Feature<SearchFeature>().Cursors;
        var client = cx.Client.Info;
        try
        {
            var call = Parse(cx.Args.CopyFrom(0));
            if (call.Reads)
            {
                cursors.Read(cx.Reply, client.User, call.Id, call.Count, call.RightsCheck(cx.Node, client));
            }
            else
            {
                cursors.Delete(cx.Reply, client.User, call.Id);
            }
        }
        catch (SearchException e)
        {
            e.WriteTo(cx.Reply);
        }
    }

    public static bool IsElsewhere(IFeatureHost node, ClientInfo client, CommandArgs args) =>
        CommandNumbers.TryParse(args[3], out var id) && id > 0 && node.OtherMembers.Any() && client.User.Length <= SearchLimits.RelayedPartBytes
        && !node.State.Feature<SearchFeature>().Cursors.Has(client.User, id);

    public static async ValueTask RelayAsync(AsyncContext cx)
    {
        try
        {
            var call = Parse(cx.Args);
            var relay = new CursorRelay(cx.Node, cx.Client.User, call.Id);
            await (call.Reads ? relay.ReadAsync(cx.Reply, call.Count, call.RightsCheck(cx.Node, cx.Client)) : relay.DeleteAsync(cx.Reply));
        }
        catch (SearchException e)
        {
            e.WriteTo(cx.Reply);
        }
    }

    private static CursorCall Parse(byte[][] words)
    {
        var args = new SearchArgs(words, 1);
        var verb = args.Option();
        if (verb is not ("READ" or "DEL"))
        {
            throw args.Unknown();
        }

        var index = args.Bytes();
        var id = args.Integer(0, long.MaxValue);
        int? count = verb == "READ" && args.Take("COUNT") ? (int)args.Integer(1, int.MaxValue) : null;
        return args.HasMore ? throw args.Bad("Too many arguments") : new CursorCall(verb == "READ", index, id, count);
    }

    private Action<Schema> RightsCheck(IFeatureHost node, ClientInfo client) =>
        schema => new IndexRights(node.State, client.User, Writes: false).Require(QueryCommands.QueryOfCursor(Index), schema, client, client.QueuedCommands >= 0);
}
