using System.Text;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;

namespace KvNode.Shards.Records;

/// <summary>Asks the other shards whether a shard runs. They may reach members that the caller does not reach, or does not know.</summary>
/// <remarks>ON THE WIRE. It changes nothing:
/// <code>
/// RUNNING shard  -> cluster address suspended
/// </code></remarks>
internal static class Witnesses
{
    public static ShardCommand Row { get; } = new("RUNNING", 2, AnswerAsync) { Caller = ShardCaller.AnyNode };

    /// <returns>The answers of the shards that are reachable.</returns>
    public static async Task<Sighting[]> AskAsync(IFeatureHost host, ulong shard, CancellationToken cancellation)
    {
        var answers = await Task.WhenAll(host.State.Shards.Others.Values.Where(record => record.Id != shard).Select(async record =>
        {
            try
            {
                using var other = await ShardConnection.OpenAsync(host, record, cancellation);
                return await AskAsync(other, shard, cancellation);
            }
            catch (IOException)
            {
                return null;
            }
        }));
        return [.. answers.OfType<Sighting>()];
    }

    /// <exception cref="IOException">It does not answer.</exception>
    public static async Task<Sighting?> AskAsync(ShardConnection other, ulong shard, CancellationToken cancellation) =>
        ShardWords.In(await other.RequireAsync([ShardWords.Of(Row.Name), ShardWords.Of(shard)], cancellation)) is [var cluster, var address, var suspended]
            ? new Sighting(ShardWords.NumberOf(cluster), address.Length > 0 ? Encoding.UTF8.GetString(address) : null, ShardWords.NumberOf(suspended) != 0)
            : null;

    private static async Task<byte[]> AnswerAsync(ShardRequest request)
    {
        var record = request.Host.State.Shards.Find(request.Number(1));
        var address = record is null ? null : await ShardConnection.FindRunningAsync(request.Host, record, request.Gone);
        var isSuspended = request.Host.State.Shards.Own is { IsSuspended: true };
        return CommandArgs.Encode([ShardWords.Of(record?.Cluster ?? 0), ShardWords.Of(address ?? ""), ShardWords.Of(isSuspended ? 1UL : 0)]);
    }
}

/// <param name="Cluster">The cluster that the witness knows as that shard; 0: none.</param>
/// <param name="Address">A running member of it; null: none answers.</param>
/// <param name="IsWitnessSuspended">The witness may be a copy itself.</param>
internal sealed record Sighting(ulong Cluster, string? Address, bool IsWitnessSuspended);
