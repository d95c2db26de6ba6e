using System.Text;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Mirrors;

/// <summary>The server that answers at the address of a mirror that is being added.</summary>
/// <param name="Name">A cluster's name among the sites, or the run_id of a plain Redis.</param>
/// <param name="Facts">Null: it does not tell them.</param>
internal sealed record OtherSite(string Name, bool IsRedis, SiteFacts? Facts)
{
    // Somebody waits for each answer at a terminal.
    private const int QuestionMilliseconds = 3_000;

    private const string KeysOfPage = "10000";

    /// <summary>Tries each node of the address once.</summary>
    /// <param name="needsKeys">False: <see cref="SiteFacts.HasKeys"/> may be wrong, which spares a plain Redis a walk over all its keys.</param>
    /// <returns>Null: no node answers now.</returns>
    /// <exception cref="MirrorRefusedException">Nobody can mirror with it.</exception>
    public static async Task<OtherSite?> AskAsync(IFeatureHost host, MirrorAddress address, byte[] prefix, bool needsKeys, CancellationToken cancellation)
    {
        using var client = new MirrorHttpClient(address, host.Tls, valueBytesMax: 0);
        for (var tries = 0; tries < address.Targets.Count; tries++, client.TakeNextTarget())
        {
            using var time = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            time.CancelAfter(QuestionMilliseconds);
            try
            {
                return await AskClusterAsync(client, prefix, time.Token) ?? await AskRedisAsync(client, needsKeys ? prefix : null, time);
            }
            catch (Exception e) when (e is IOException or OperationCanceledException)
            {
                // Links break. The next node may answer.
            }
        }

        return null;
    }

    /// <summary>Whether this is the site with which the mirror shares its keys already.</summary>
    public bool IsPartnerOf(Mirror mirror) => Name == (mirror.IsRedis ? mirror.Pair : mirror.OtherSite);

    /// <returns>Null: it is a plain Redis.</returns>
    private static async Task<OtherSite?> AskClusterAsync(MirrorHttpClient client, byte[] prefix, CancellationToken cancellation)
    {
        try
        {
            var words = await client.SendAsync(CommandArgs.Encode([prefix]), cancellation);
            var header = (words.Length > 1 ? MirrorHeader.Parse(words[1]) : null) ?? throw new MirrorRefusedException("its answer makes no sense: it is no KvNode");
            return new OtherSite(header.Site, IsRedis: false, SiteFacts.In(words));
        }
        catch (MirrorRefusedException e) when (e.IsOfRedis)
        {
            return null;
        }
    }

    /// <param name="prefix">Null: its keys do not matter.</param>
    private static async Task<OtherSite> AskRedisAsync(MirrorHttpClient client, byte[]? prefix, CancellationTokenSource time)
    {
        var answer = await client.RunScriptAsync(RedisScripts.Evicts, [], time.Token);
        var hasKeys = false;
        for (byte[]? cursor = null; prefix is not null && !hasKeys && cursor is not [(byte)'0'];)
        {
            time.CancelAfter(QuestionMilliseconds);
            var page = await client.RunScriptAsync(RedisScripts.FindAny, [cursor ?? [(byte)'0'], RedisScripts.PatternOf(prefix), Encoding.ASCII.GetBytes(KeysOfPage)], time.Token);
            (cursor, hasKeys) = (page[1], page[2] is not [(byte)'0']);
        }

        return new OtherSite(Encoding.ASCII.GetString(answer[0]), IsRedis: true, new SiteFacts(hasKeys, Evicts: answer is [_, [(byte)'1']]));
    }
}
