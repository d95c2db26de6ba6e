using System.Text;
using KvNode.Commands.Stats;
using KvNode.Commands.Users;

namespace KvNode.Server.Admin;

/// <summary>The load by user in INFO and in the metrics. Any thread.</summary>
internal static class UserReport
{
    public const string Section = "Users";

    /// <summary>Each user of the cluster with its load on this node, in the order of their names.</summary>
    /// <remarks>With many clients, the traffic of open connections is that of their last sweep. A report must not cost by their number.</remarks>
    public static List<(string Name, LoadFigures Load)> LinesOf(INodeControl node)
    {
        if (node.ClientCounts.Connected <= Limits.MeasuredClientsMax)
        {
            CollectTraffic(node);
        }

        return [.. node.Users.All.Select(static user => (user.Name, user.Load.Read(user.Clients)))];
    }

    /// <param name="elsewhere">Null: the report is about this node alone.</param>
    public static void WriteInfo(InfoFields to, INodeControl node, MemberLoads? elsewhere)
    {
        foreach (var (name, own) in LinesOf(node))
        {
            // A colon would end the name of the field.
            var load = own.Add(elsewhere?.Of(name) ?? default);
            to.Add(
                $"user_{Show(name).Replace(":", "%3A", StringComparison.Ordinal)}",
                $"connections={load.Connections},commands={load.Commands},usec={load.Microseconds},bytes_in={load.BytesIn},bytes_out={load.BytesOut},refused={load.Refused}");
        }

        if (elsewhere is not null)
        {
            to.Add("uncounted_nodes", elsewhere.UncountedNodes);
        }
    }

    public static void WriteMetrics(MetricsText text, INodeControl node)
    {
        var lines = LinesOf(node);
        if (lines.Count > Limits.UsersWithIdleMetricsMax)
        {
            _ = lines.RemoveAll(static line => line.Load == default);
        }

        Write("kvnode_user_connections", "gauge", "Connections of a user at this node.", static load => load.Connections);
        Write("kvnode_user_commands_total", "counter", "Commands of the user's clients at this node.", static load => load.Commands);
        Write("kvnode_user_command_seconds_total", "counter", "Time in which these commands ran, without their waits.", static load => load.Microseconds / 1e6);
        Write("kvnode_user_input_bytes_total", "counter", "Bytes of these commands.", static load => load.BytesIn);
        Write("kvnode_user_output_bytes_total", "counter", "Bytes of their replies, and of messages.", static load => load.BytesOut);
        Write("kvnode_user_refused_total", "counter", "Commands and logins that rights, space, a budget or maxclients have refused.", static load => load.Refused);

        void Write(string name, string type, string meaning, Func<LoadFigures, double> value)
        {
            text.Begin(name, type, meaning);
            lines.ForEach(line => text.Add(MetricsText.Label("user", Show(line.Name)), value(line.Load)));
        }
    }

    /// <summary>For CONFIG RESETSTAT.</summary>
    public static void Clear(INodeControl node)
    {
        CollectTraffic(node);
        foreach (var user in node.Users.All)
        {
            user.Load.Clear();
        }
    }

    private static void CollectTraffic(INodeControl node)
    {
        foreach (var client in node.ListClients(ids: null))
        {
            client.Load?.PassOn();
        }
    }

    private static string Show(string name) => MetricsText.Show(Encoding.Latin1.GetBytes(name));
}
